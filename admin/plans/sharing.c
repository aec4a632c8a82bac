/* sharing.c - groups steps by their object, chooses the fields to share and their source, and sends them. */
#include "admin/plans/sharing.h"

#include "admin/plans/fields.h"
#include "admin/plans/named.h"
#include "admin/plans/topics.h"
#include "common/base/mem.h"

struct entry {
    struct plan *plan;
    struct step *step;
    const struct cluster_member *member;
};

/* One topic, consumer group or quota in one catalogue. */
struct object {
    const struct entry *first, *end;
    struct share_names fields;           /* A field is dropped when two members differ in it. */
    const struct cluster_member *source; /* NULL if nothing is shared */
    char *value;                         /* the first that a member is to have, or NULL */
    bool is_lacking;                     /* Some member is not to have it. */
    bool is_unknown;                     /* Some member's value could not be read. */
};

struct sharing {
    struct site site;
    const struct cluster_members *members;
    struct entry *entries;
    struct object *objects;
    uint32_t entry_count, entry_cap, count, cap;
};

/* ---- the objects ---- */

static int compare_objects(const struct entry *a, const struct entry *b)
{
    int order = (int)a->member->catalogue - (int)b->member->catalogue;
    order = order != 0 ? order : strcmp(a->step->kind->name, b->step->kind->name);
    return order != 0 ? order : strcmp(named_name(a->step), named_name(b->step));
}

/* The steps of one member are in one plan, and keep their order. */
static int compare_entries(const void *x, const void *y)
{
    const struct entry *a = x, *b = y;
    int order = compare_objects(a, b);
    order = order != 0 ? order : (int)(a->member - b->member);
    return order != 0 ? order : (int)(a->step - b->step);
}

static void add_entries(struct sharing *sh, struct plan *p)
{
    ENSURE(p->context.members == sh->members);
    for (uint32_t i = 0; i < p->count; i++) {
        struct step *s = &p->steps[i];
        const struct cluster_member *member = members_find(sh->members, str_of(s->broker));
        if (!member || !s->kind->prefix)
            continue;
        sh->entries = mem_grow(sh->entries, sh->entry_count, &sh->entry_cap, sizeof *sh->entries);
        sh->entries[sh->entry_count++] = (struct entry){p, s, member};
    }
}

static void list_objects(struct sharing *sh)
{
    if (sh->entry_count > 0)
        qsort(sh->entries, sh->entry_count, sizeof *sh->entries, compare_entries);
    for (uint32_t i = 0; i < sh->entry_count; i++) {
        const struct entry *e = &sh->entries[i];
        if (i == 0 || compare_objects(e - 1, e) != 0) {
            sh->objects = mem_grow(sh->objects, sh->count, &sh->cap, sizeof *sh->objects);
            sh->objects[sh->count++] = (struct object){.first = e};
        }
        struct object *o = &sh->objects[sh->count - 1];
        o->end = e + 1;
        o->is_unknown |= plan_warns(e->plan, "groupUnread");
        fields_add_changed(&o->fields, e->step);
        for (uint32_t k = 0; e->step->after && k < e->step->named.count; k++)
            share_names_add(&o->fields, e->step->named.at[k], STR(""));
    }
}

/* ---- what all members agree on ---- */

static void keep_agreed(struct object *o, const char *value)
{
    uint32_t kept = 0;
    for (uint32_t i = 0; i < o->fields.count; i++) {
        if (fields_agree(o->first->step->kind, o->fields.at[i], o->value, value))
            o->fields.at[kept++] = o->fields.at[i];
        else
            free(o->fields.at[i]);
    }
    o->fields.count = kept;
}

static void compare_value(struct object *o, const struct cluster_member *member, const char *value)
{
    o->is_lacking |= !value;
    if (!value)
        return;
    if (!o->value)
        value_set(&o->value, value);
    if (!o->source && !member->is_absent)
        o->source = member;
    keep_agreed(o, value);
}

static const struct step *last_step_at(const struct object *o, const struct cluster_member *member)
{
    const struct step *last = NULL;
    for (const struct entry *e = o->first; e < o->end; e++)
        if (e->member == member)
            last = e->step;
    return last;
}

/* Where it has no step, the member is to keep what it has. */
static void compare_member(struct sharing *sh, struct cluster_member *member)
{
    struct step *kept = mem_new(sh->count, sizeof *kept);
    uint32_t *places = mem_new(sh->count, sizeof *places), count = 0;
    for (uint32_t i = 0; i < sh->count; i++) {
        struct object *o = &sh->objects[i];
        const struct step *own = last_step_at(o, member), *any = o->first->step;
        ENSURE(any);
        if (own) {
            compare_value(o, member, own->after);
        } else if (o->first->member->catalogue == member->catalogue) {
            kept[count] = (struct step){.kind = any->kind,
                                        .broker = member->group.name,
                                        .topic = any->topic,
                                        .group = any->group,
                                        .subject = any->subject};
            places[count++] = i;
        }
    }
    struct err ignored;
    bool is_unknown = count > 0 && fields_read(sh->site, sh->members, kept, count, &ignored) != 0;
    for (uint32_t i = 0; i < count; i++) {
        sh->objects[places[i]].is_unknown |= is_unknown;
        compare_value(&sh->objects[places[i]], member, kept[i].now);
        free(kept[i].now);
    }
    free(places);
    free(kept);
}

static bool is_waiting(const struct step *s)
{
    return s->is_absent && s->result == STEP_PLANNED;
}

/* The catalogue places no new topic on a member that is being retired. */
static bool adds_topic_to_retiring(const struct entry *e)
{
    return e->member->is_retiring && e->step->topic[0] && !e->step->before;
}

/* Returns false if the share would leave out a part of an absent member's step. */
static bool check_absent_steps(const struct object *o)
{
    bool is_whole = true;
    for (const struct entry *e = o->first; e < o->end; e++) {
        is_whole &= e->step->result != STEP_NOT_TRIED; /* The preview has said so. */
        if (!is_waiting(e->step))
            continue;
        struct share_names changed = {0};
        if (!adds_topic_to_retiring(e))
            fields_add_changed(&changed, e->step);
        if (changed.count == 0)
            e->step->result = STEP_UNCHANGED;
        for (uint32_t i = 0; i < changed.count; i++)
            is_whole &= share_names_has(&o->fields, changed.at[i]);
        share_names_clear(&changed);
    }
    return is_whole;
}

static void decide(const struct sharing *sh, struct object *o)
{
    if (o->is_lacking)
        keep_agreed(o, NULL);
    const struct route_broker *running = members_running_for(sh->members, o->first->member);
    if (!o->value && running)
        o->source = members_find(sh->members, str_of(running->name));
    if (!check_absent_steps(o) || o->is_unknown || o->fields.count == 0)
        o->source = NULL;
    if (!o->value)
        share_names_clear(&o->fields); /* It is a deletion. */
    for (const struct entry *e = o->first; e < o->end; e++) {
        if (!is_waiting(e->step))
            continue;
        plan_warn(e->plan, o->source ? "groupFollows" : "groupDown");
        if (!o->source) {
            e->step->result = STEP_NOT_TRIED;
            value_set(&e->step->deletions, NULL);
        }
    }
}

struct sharing *sharing_prepare(struct plan *const *plans, uint32_t count)
{
    ENSURE(count > 0 && plans[0]->context.members);
    struct sharing *sh = mem_new(1, sizeof *sh);
    sh->site = plans[0]->context.site;
    sh->members = plans[0]->context.members;
    for (uint32_t i = 0; i < count; i++)
        add_entries(sh, plans[i]);
    list_objects(sh);
    for (uint32_t i = 0; i < sh->members->count; i++)
        compare_member(sh, &sh->members->at[i]);
    for (uint32_t i = 0; i < sh->count; i++)
        decide(sh, &sh->objects[i]);
    return sh;
}

/* ---- sending ---- */

/* Returns true if an absent member waited for this object. A failed share may have been made in part. */
static bool set_results(const struct object *o, int rc, const struct share_names *following)
{
    bool has_waited = false;
    for (const struct entry *e = o->first; e < o->end; e++) {
        struct step *s = e->step;
        if (!is_waiting(s))
            continue;
        has_waited = true;
        s->result = share_names_has(following, s->broker) ? STEP_FOLLOWING : STEP_DONE;
        if (rc != 0)
            s->result = STEP_UNKNOWN;
        else if (s->topic[0] && s->after)
            topics_follow_order(e->plan, s);
    }
    return has_waited;
}

static int send_from(struct sharing *sh, const struct cluster_member *source, struct err *err)
{
    struct share_object *list = mem_new(sh->count, sizeof *list);
    uint32_t count = 0;
    for (uint32_t i = 0; i < sh->count; i++) {
        const struct step *s = sh->objects[i].first->step;
        if (sh->objects[i].source == source)
            list[count++] = (struct share_object){s->kind->prefix, named_name(s), sh->objects[i].fields};
    }
    struct share_names following = {0};
    int rc = share_send(sh->site, &source->group, list, count, &following, err);
    bool has_waited = false;
    for (uint32_t i = 0; i < sh->count; i++)
        if (sh->objects[i].source == source)
            has_waited |= set_results(&sh->objects[i], rc, &following);
    share_names_clear(&following);
    free(list);
    return has_waited ? rc : 0;
}

int sharing_send(struct sharing *sharing, struct err *err)
{
    struct err why;
    int rc = 0;
    for (uint32_t i = 0; i < sharing->members->count; i++)
        if (send_from(sharing, &sharing->members->at[i], &why) != 0)
            rc = err_set(err, ERR_IO, "the groups that are down may not get this change: %s", why.text);
    return rc;
}

void sharing_free(struct sharing *sharing)
{
    if (!sharing)
        return;
    for (uint32_t i = 0; i < sharing->count; i++) {
        share_names_clear(&sharing->objects[i].fields);
        free(sharing->objects[i].value);
    }
    free(sharing->objects);
    free(sharing->entries);
    free(sharing);
}

/* ---- hidden steps ---- */

static bool is_hidden_change(const struct step *s)
{
    return s->kind->is_hidden && !s->is_local && (s->named.count > 0 || !s->after);
}

/* The named fields now have the same values in all groups with a step, so each of those may be the source. */
static int send_hidden_from(struct plan *p, const struct route_broker *source, struct err *err)
{
    struct share_object *objects = mem_new(p->count, sizeof *objects);
    uint32_t count = 0;
    for (const struct step *s = p->steps; s < p->steps + p->count; s++)
        if (is_hidden_change(s) && (p->context.target || strcmp(s->broker, source->name) == 0))
            objects[count++] = (struct share_object){"", s->subject, s->named};
    int rc = share_send(p->context.site, source, objects, count, &p->following, err);
    free(objects);
    return rc;
}

static int send_hidden_in(struct plan *p, const struct cluster_members *members, uint32_t catalogue,
                          struct err *err)
{
    int rc = err_set(err, ERR_IO, "no member of its catalogue has answered");
    bool is_awaited = false, has_ended = false;
    for (const struct cluster_member *m = members->at; m < members->at + members->count; m++) {
        is_awaited |= m->catalogue == catalogue && m->is_absent;
        if (m->catalogue != catalogue || m->is_absent || has_ended)
            continue;
        rc = send_hidden_from(p, &m->group, err);
        has_ended = rc != 0 || p->context.target;
    }
    return is_awaited ? rc : 0;
}

int sharing_send_hidden(struct plan *p, struct err *err)
{
    bool has_any = false;
    for (uint32_t i = 0; i < p->count; i++)
        has_any |= is_hidden_change(&p->steps[i]);
    if (!has_any)
        return 0;
    struct cluster_members loaded = {0};
    if (!p->context.target)
        loaded =
            members_load(p->context.site, p->cluster, json_get_str(p->args, "cluster"), MEMBERS_FOR_ACCOUNTS);
    const struct cluster_members *members = p->context.target ? p->context.members : &loaded;
    struct err why = {ERR_IO, "no catalogue carries users and rules"};
    int rc = members->count == 0 && members_first_absent(&p->members) ? why.code : 0;
    for (uint32_t i = 0; i < members->catalogue_count && rc == 0; i++)
        rc = send_hidden_in(p, members, i, &why);
    members_release(&loaded);
    if (rc == 0)
        return 0;
    for (uint32_t i = 0; i < p->count; i++)
        if (is_hidden_change(&p->steps[i]))
            p->steps[i].result = STEP_UNKNOWN;
    if (p->context.target && !str_starts(str_of(p->steps->subject), OBJECT_TOPIC))
        return err_set(err, ERR_IO, "repeat this, with another Super user's key if it has revoked yours: %s",
                       why.text);
    return err_set(err, ERR_IO, "the groups that are down may not get this change: %s", why.text);
}
