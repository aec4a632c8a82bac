/* group_filters.c - loads, renews and saves a group's filters. docs/internals/formats/state.md has the record F. */
#include "broker/messaging/groups/group_filters.h"

#include <stdio.h>

#include "broker/messaging/groups/filter_recorder.h"
#include "broker/pipeline/clients/clients.h"
#include "broker/pipeline/clients/member_copies.h"
#include "broker/pipeline/filter/filters.h"
#include "broker/pipeline/request/gate.h"
#include "broker/state/leases/pop_filters.h"
#include "broker/state/tables/request_modes.h"
#include "common/base/log.h"
#include "common/base/mem.h"
#include "proto/command.pb-c.h"

#define CHECK_PERIOD_MS 1000u
#define RENEW_AFTER_MS  5000u /* A member that has not popped for so long is looked up among the connected. */
/* A new leader waits so long for a sign of each member. One that has just started may get no heartbeat for a minute. */
#define GRACE_MS         120000u
#define RECORD_BYTES_MAX (4u << 20) /* It holds the largest set. */

_Static_assert(CLIENT_ID_MAX <= UINT8_MAX && FILTER_SET_MAX < UINT8_MAX, "a record has one byte for each");

bool group_filters_are_recorded(const struct front *f)
{
    return !f->stopped && gate_role(f->gate)->serving;
}

/* A filter that this replica cannot compile passes every message. */
static uint64_t load_filter(struct group_filters *g, struct rd *record, uint64_t until_ms)
{
    struct str type = rd_u8(record) ? STR("SQL92") : STR("TAG"), expression = rd_str(record, rd_le32(record));
    struct filter *filter = NULL;
    struct err err;
    if (expression.len > 0)
        (void)!filters_get(g->sets->filters, type, expression, &filter, &err);
    uint64_t id = filter_set_add(&g->set, filter, expression, until_ms, &g->sets->bytes);
    filter_free(filter);
    return id;
}

static void load(struct group_filters *g, uint64_t now_ms)
{
    if (g->loaded_term == gate_role(g->sets->f->gate)->term)
        return;
    g->loaded_term = gate_role(g->sets->f->gate)->term;
    filter_set_expire(&g->set, UINT64_MAX, &g->sets->bytes);
    struct str stored = state_pop_filters(g->sets->f->state, str_of(g->group), g->topic_uid);
    struct rd record = rd_of(stored.p, stored.len);
    uint64_t ids[UINT8_MAX];
    uint32_t count = rd_u8(&record);
    for (uint32_t i = 0; i < count; i++)
        ids[i] = load_filter(g, &record, now_ms + GRACE_MS);
    while (!record.bad && rd_left(&record) > 0) {
        uint32_t place = rd_u8(&record);
        struct str client_id = rd_str(&record, rd_u8(&record));
        if (place < count && client_id.len > 0)
            filter_set_assign(&g->set, client_id, ids[place], now_ms + GRACE_MS, &g->sets->bytes);
    }
    g->set.has_changed = false;
    g->has_differed_before = count > 1;
}

static void encode(const struct filter_set *set, struct bld *record)
{
    if (set->count == 0)
        return;
    bld_bytes(record, &(uint8_t){(uint8_t)set->count}, 1);
    for (const struct filter_use *use = set->uses; use < set->uses + set->count; use++) {
        uint8_t head[1 + sizeof(uint32_t)] = {filter_sql(use->filter) != NULL};
        put_le32(head + 1, (uint32_t)use->expression.len);
        bld_bytes(record, head, sizeof head);
        if (use->filter)
            bld_str(record, use->expression);
    }
    for (const struct filter_member *m = set->members; m; m = m->hh.next) {
        uint8_t head[] = {(uint8_t)(filter_set_find(set, m->filter_id) - set->uses), (uint8_t)m->hh.keylen};
        bld_bytes(record, head, sizeof head);
        bld_bytes(record, m->client_id, m->hh.keylen);
    }
}

static void on_saved(void *arg, int err, const struct dl_entry *e, const struct state_result *result)
{
    struct group_filters *g = arg;
    (void)e;
    g->saves--;
    g->set.has_changed |= err != 0 || result->code != 0;
}

static void save(struct group_filters *g)
{
    const struct front *f = g->sets->f;
    struct bld record = bld_of(RECORD_BYTES_MAX);
    encode(&g->set, &record);
    Ledgermq__Command__PopFiltersPut put = LEDGERMQ__COMMAND__POP_FILTERS_PUT__INIT;
    put.group = g->group;
    put.topic_uid = g->topic_uid;
    put.filters = (ProtobufCBinaryData){buf_str(record.b).len, (uint8_t *)buf_str(record.b).p};
    if (state_pop_filters_fit(f->state, state_pop_filters(f->state, str_of(g->group), g->topic_uid).len,
                              put.filters.len)) {
        g->set.has_changed = false;
        g->saves++;
        propose_command(f->proposals, CMD_POP_FILTERS_PUT, &put.base, on_saved, g);
    } else {
        LOG_WARN_EVERY(10000, "there is no room to replicate a POP group's filters; delete unused groups",
                       "group=%s", g->group);
    }
    bld_drop(&record);
}

/* ---- members that pull ---- */

/* A group's subscriptions to a topic, by the connections here and by the copies of heartbeats. Each may be NULL. */
struct subscribed {
    const struct subscription *here, *copied;
};

static struct subscribed find_subscribed(const struct filter_sets *sets, struct str group,
                                         const struct topic *t)
{
    struct str topic = {t->name, t->name_len};
    const struct client_group *members = clients_group(sets->f->clients, CLIENT_CONSUMER, group);
    const struct subscription *here = members ? clients_subscription(members, topic) : NULL;
    return (struct subscribed){here, member_copies_differing(sets->member_copies, group, topic, here)};
}

/* Returns true if the subscriptions differ, and a clustering member pulls with one of them. */
static bool pullers_differ(const struct filter_sets *sets, struct str group, const struct topic *t)
{
    struct subscribed s = find_subscribed(sets, group, t);
    if (!s.copied && (!s.here || s.here->filter_count == 1))
        return false;
    const struct request_mode *mode = state_request_mode(sets->f->state, group, t);
    return !(mode && mode->pop) && ((s.here && s.here->pullers > 0) || (s.copied && s.copied->pullers > 0));
}

/* The only filter of a set is not renewed, so that a group which agrees ends up without a set. */
static void add_pulled_filter(struct group_filters *g, const struct subscription *s, uint64_t now_ms)
{
    struct filter *filter;
    struct err err;
    if (s->pullers == 0 ||
        filters_get(g->sets->filters, str_of(s->type), str_of(s->expression), &filter, &err) != 0)
        return;
    if (g->set.count != 1 || !filter_equals(filter, g->set.uses[0].filter))
        filter_set_add(&g->set, filter, str_of(s->expression), now_ms + FILTER_SET_KEEP_MS, &g->sets->bytes);
    filter_free(filter);
}

/* The table of clients lists the newest filter first, and the set must get it last. */
static void add_pulled_filters(struct group_filters *g, const struct subscription *of_group, uint64_t now_ms)
{
    const struct subscription *newest = of_group ? clients_next_filter(of_group, NULL) : NULL;
    if (!newest)
        return;
    for (const struct subscription *s = newest; (s = clients_next_filter(of_group, s));)
        add_pulled_filter(g, s, now_ms);
    add_pulled_filter(g, newest, now_ms);
}

/* Members that pull tell their filters only by heartbeat, so those are taken from the tables of clients. */
static void add_pullers(struct group_filters *g, const struct topic *t, uint64_t now_ms)
{
    struct str group = str_of(g->group);
    const struct request_mode *mode = state_request_mode(g->sets->f->state, group, t);
    if ((mode && mode->pop) || (g->set.count == 0 && !pullers_differ(g->sets, group, t)))
        return;
    struct subscribed s = find_subscribed(g->sets, group, t);
    add_pulled_filters(g, s.here, now_ms);
    add_pulled_filters(g, s.copied, now_ms);
}

bool group_filters_differ(const struct filter_sets *sets, struct str group, const struct topic *t)
{
    const struct group_filters *g = group_filters_find(sets, group, t->uid);
    const struct gate_role *role = gate_role(sets->f->gate);
    if (g && role->serving && g->loaded_term == role->term)
        return g->set.count > 1 || pullers_differ(sets, group, t);
    struct str stored = state_pop_filters(sets->f->state, group, t->uid);
    return (stored.len > 0 && (uint8_t)stored.p[0] > 1) || pullers_differ(sets, group, t);
}

/* Each term of the sum only grows. A record can be new to a leader only in a new term. */
uint64_t group_filters_edition(const struct filter_sets *sets)
{
    return 1 + clients_edition(sets->f->clients) + member_copies_edition(sets->member_copies) +
           sets->created + gate_role(sets->f->gate)->term;
}

bool group_filters_have_only(const struct filter_sets *sets, struct str group, const struct subscription *s)
{
    uint64_t edition = group_filters_edition(sets);
    if (s->alone_at == edition)
        return true;
    const struct topic *t = state_topic(sets->f->state, str_of(s->topic));
    if (!t || s->filter_count != 1 || !group_filters_are_recorded(sets->f) ||
        group_filters_find(sets, group, t->uid) || state_pop_filters(sets->f->state, group, t->uid).len > 0 ||
        find_subscribed(sets, group, t).copied)
        return false;
    ((struct subscription *)s)->alone_at = edition;
    return true;
}

struct group_filters *group_filters_updated(struct filter_sets *sets, struct str group, const struct topic *t)
{
    if (!group_filters_are_recorded(sets->f))
        return NULL;
    struct group_filters *g = group_filters_get(sets, group, t->uid);
    uint64_t now_ms = loop_now_ms(sets->f->loop);
    load(g, now_ms);
    uint32_t count = g->set.count;
    add_pullers(g, t, now_ms);
    if (g->set.count > count)
        save(g);
    return g;
}

struct group_filters *group_filters_if_differing(struct filter_sets *sets, struct str group,
                                                 const struct topic *t)
{
    /* A set with one filter may be that of a member which has just gone. */
    bool may_differ = group_filters_find(sets, group, t->uid) ||
                      state_pop_filters(sets->f->state, group, t->uid).len > 0 ||
                      pullers_differ(sets, group, t);
    struct group_filters *g = may_differ ? group_filters_updated(sets, group, t) : NULL;
    return g && g->set.count > 1 ? g : NULL;
}

/* ---- members that pop ---- */

uint64_t group_filters_note(struct group_filters *g, struct filter *filter, struct str expression,
                            struct str client_id, bool is_heartbeat)
{
    if (!group_filters_are_recorded(g->sets->f))
        return 0;
    uint64_t now_ms = loop_now_ms(g->sets->f->loop);
    load(g, now_ms);
    uint32_t count = g->set.count;
    uint64_t id = filter_set_add(&g->set, filter, expression, now_ms + FILTER_SET_KEEP_MS, &g->sets->bytes);
    bool is_new = g->set.count > count;
    if (is_new || !is_heartbeat)
        filter_set_find(&g->set, id)->is_only_announced = is_heartbeat;
    if (client_id.len > 0 && client_id.len <= CLIENT_ID_MAX)
        filter_set_assign(&g->set, client_id, id, now_ms + FILTER_SET_KEEP_MS, &g->sets->bytes);
    const struct topic *t = state_topic_by_uid(g->sets->f->state, g->topic_uid);
    if (t)
        add_pullers(g, t, now_ms);
    if (t && !is_heartbeat)
        filter_recorder_note(g->sets->f, str_of(g->group), str_of(t->name), filter, expression);
    if (g->set.count > count || is_new)
        save(g);
    return id;
}

bool group_filters_have_member(struct group_filters *g, struct str client_id)
{
    load(g, loop_now_ms(g->sets->f->loop));
    const struct filter_member *member;
    HASH_FIND(hh, g->set.members, client_id.p, client_id.len, member);
    return member != NULL;
}

/* Returns false only if the client's heartbeats show that it has given up the topic. */
static bool may_subscribe(const struct client *client, const struct topic *t)
{
    char key[TOPIC_NAME_MAX + sizeof "\"\":"];
    snprintf(key, sizeof key, "\"%s\":", t->name);
    return !client->wishes || strstr(client->wishes, key);
}

static void renew_members(struct group_filters *g, const struct topic *t, uint64_t now_ms)
{
    const struct client_group *group = clients_group(g->sets->f->clients, CLIENT_CONSUMER, str_of(g->group));
    uint64_t until_ms = now_ms + FILTER_SET_KEEP_MS;
    for (struct filter_member *m = group ? g->set.members : NULL; m; m = m->hh.next) {
        struct str id = {m->client_id, m->hh.keylen};
        const struct client *client =
            m->until_ms + RENEW_AFTER_MS <= until_ms ? clients_member(group, id) : NULL;
        if (client && may_subscribe(client, t))
            filter_set_assign(&g->set, id, m->filter_id, until_ms, &g->sets->bytes);
    }
}

/* ---- the table ---- */

/* Filters must not age while no member runs, or the first to start would drop what was kept for the others. */
static bool is_paused(const struct group_filters *g)
{
    return g->set.count > 1 && g->holders == 0 &&
           !clients_group(g->sets->f->clients, CLIENT_CONSUMER, str_of(g->group)) &&
           !member_copies_have_more(g->sets->member_copies, str_of(g->group));
}

void group_filters_check(struct group_filters *g, uint64_t now_ms)
{
    const struct front *f = g->sets->f;
    struct str group = str_of(g->group);
    const struct topic *t = group_filters_are_recorded(f) && state_group(f->state, group)
                                ? state_topic_by_uid(f->state, g->topic_uid)
                                : NULL;
    if (t) {
        load(g, now_ms);
        renew_members(g, t, now_ms);
        add_pullers(g, t, now_ms);
    }
    if (t && is_paused(g) && now_ms > g->checked_ms)
        filter_set_extend(&g->set, now_ms - g->checked_ms);
    g->checked_ms = now_ms;
    filter_set_expire(&g->set, now_ms, &g->sets->bytes);
    g->has_differed_before &= g->set.count > 1;
    if (!t || g->saves > 0)
        return;
    /* The record is missing if the group was deleted and created again. */
    if (g->set.has_changed || (g->set.count > 0 && state_pop_filters(f->state, group, g->topic_uid).len == 0))
        save(g);
}

void group_filters_free(struct group_filters *g)
{
    ENSURE(g->holders == 0 && g->saves == 0 && g->sets->all);
    HASH_DELETE(hh, g->sets->all, g);
    filter_set_expire(&g->set, UINT64_MAX, &g->sets->bytes);
    timer_release(&g->timer);
    free(g);
}

static void on_timer(void *arg)
{
    struct group_filters *g = arg;
    group_filters_check(g, loop_now_ms(g->sets->f->loop));
    if (g->holders == 0 && g->set.count == 0 && g->saves == 0)
        group_filters_free(g);
    else
        timer_start(&g->timer, CHECK_PERIOD_MS);
}

struct group_filters *group_filters_find(const struct filter_sets *sets, struct str group, uint32_t topic_uid)
{
    if (!sets->all || group.len > GROUP_NAME_MAX)
        return NULL;
    char key[sizeof topic_uid + GROUP_NAME_MAX];
    memcpy(key, &topic_uid, sizeof topic_uid);
    memcpy(key + sizeof topic_uid, group.p, group.len);
    struct group_filters *g;
    HASH_FIND(hh, sets->all, key, sizeof topic_uid + group.len, g);
    return g;
}

struct group_filters *group_filters_get(struct filter_sets *sets, struct str group, uint32_t topic_uid)
{
    static_assert(offsetof(struct group_filters, group) ==
                  offsetof(struct group_filters, topic_uid) + sizeof topic_uid);
    struct group_filters *g = group_filters_find(sets, group, topic_uid);
    if (g)
        return g;
    g = mem_new(1, sizeof *g);
    g->sets = sets;
    sets->created++;
    g->topic_uid = topic_uid;
    g->checked_ms = loop_now_ms(sets->f->loop);
    ENSURE(str_copy(group, g->group, sizeof g->group));
    HASH_ADD_KEYPTR(hh, sets->all, (char *)g + offsetof(struct group_filters, topic_uid),
                    sizeof topic_uid + group.len, g);
    timer_init(&g->timer, sets->f->loop, on_timer, g);
    timer_start(&g->timer, CHECK_PERIOD_MS);
    return g;
}

/* The proposals have ended, and all holders have gone. */
static void filter_sets_free(void *self, const struct front_event *)
{
    struct filter_sets *sets = self;
    while (sets->all)
        group_filters_free(sets->all); /* NOLINT(clang-analyzer-unix.Malloc): HASH_DELETE moves the head. */
    free(sets);
}

const struct module filter_sets_module = {{
    [EVENT_FREE] = filter_sets_free,
}};
