/* change.c - makes, announces and applies the plans of one command at several broker groups. */
#include "tools/mqadmin/cli/change.h"

#include "admin/plans/sharing.h"
#include "common/base/mem.h"
#include "tools/mqadmin/cli/each.h"
#include "tools/mqadmin/cli/effects.h"
#include "tools/mqadmin/cli/following.h"

struct planned {
    struct plan *plan;
    struct err failure; /* It says why `plan` is NULL. */
    bool is_silent;     /* The group is listed, but is treated as an absent member. */
};

static struct planned *planned_for(const struct change *c, const struct route_broker *b)
{
    ENSURE(b >= c->groups->brokers && b < c->groups->brokers + c->groups->broker_count);
    return &c->planned[b - c->groups->brokers];
}

static uint32_t count_planned(const struct change *c)
{
    return c->planned ? c->groups->broker_count + c->members.count : 0;
}

static int make_plan(struct admin *a, struct change *c, const struct route_broker *b, struct planned *at)
{
    struct plan_context context = {
        .site = admin_site(a), .steps_max = PLANNING_STEPS_MAX, .target = b, .members = &c->members};
    return plan_make(&context, c->preview, admin_out_text(&c->args), &at->plan, &at->failure);
}

/* ---- the running groups ---- */

static int make_at(struct admin *a, const struct route_broker *b, void *arg, struct err *err)
{
    struct change *c = arg;
    struct planned *at = planned_for(c, b);
    int rc = make_plan(a, c, b, at);
    at->is_silent = members_note_silence(&c->members, admin_site(a), b->name, rc);
    if (rc == ERR_INVALID || (rc != 0 && c->needs_all && !at->is_silent))
        return err_set(err, rc == ERR_INVALID ? rc : ERR_IO, "%s", at->failure.text);
    return 0;
}

static int apply_at(struct admin *a, const struct route_broker *b, void *arg, struct err *err)
{
    struct change *c = arg;
    struct planned *at = planned_for(c, b);
    const char *address = b->replicas[0].address;
    if (!at->plan)
        return err_set(err, at->is_silent ? ERR_NOT_FOUND : ERR_IO, "%s", at->failure.text);
    struct str topic = json_get_str(at->plan->args, "topic");
    if (at->plan->count == 0 && topic.p)
        return err_set(err, ERR_NO_ROUTE, "topic %.*s does not exist at %s", (int)topic.len, topic.p,
                       address);
    effects_print_changes(a, at->plan);
    effects_print_deletions(a, at->plan);
    int rc = plan_apply(at->plan, err);
    at->is_silent = members_note_silence(&c->members, admin_site(a), b->name, rc);
    if (at->is_silent)
        return ERR_NOT_FOUND;
    if (rc != 0)
        return err->code = ERR_IO; /* A change that was not made is never passed over. */
    if (!c->first && at->plan->count > 0)
        c->first = at->plan;
    if (c->report)
        c->report(a, at->plan, address);
    else if (c->before)
        report_done(a, address, "%s%s%s", c->before, address, c->after);
    return 0;
}

/* ---- the absent members ---- */

static struct planned *planned_for_absent(const struct change *c, uint32_t member)
{
    return &c->planned[c->groups->broker_count + member];
}

/* Makes the plans that are not there yet. */
static int make_for_absent(struct admin *a, struct change *c, struct err *err)
{
    for (uint32_t i = 0; i < c->members.count; i++) {
        struct planned *at = planned_for_absent(c, i);
        if (c->members.at[i].is_absent && !at->plan && make_plan(a, c, &c->members.at[i].group, at) != 0)
            return err_set(err, at->failure.code, "%s", at->failure.text);
    }
    return 0;
}

static int share(struct admin *a, struct change *c, struct err *err)
{
    struct plan **plans = mem_new(count_planned(c), sizeof(struct plan *));
    uint32_t count = 0;
    for (uint32_t i = 0; i < count_planned(c); i++)
        if (c->planned[i].plan && !c->planned[i].is_silent)
            plans[count++] = c->planned[i].plan;
    struct sharing *sharing = sharing_prepare(plans, count);
    for (uint32_t i = 0; i < c->members.count; i++) {
        const struct plan *p = planned_for_absent(c, i)->plan;
        if (p) {
            effects_print_changes(a, p);
            effects_print_deletions(a, p);
        }
    }
    int rc = sharing_send(sharing, err);
    sharing_free(sharing);
    free(plans);
    return rc;
}

/* If a running group refuses, nothing is shared, or it would get the change that way. */
static int apply_all(struct admin *a, struct change *c, struct err *err)
{
    int rc = each_group(a, c->groups, apply_at, c, err);
    rc = rc != 0 ? rc : make_for_absent(a, c, err);
    rc = rc != 0 ? rc : share(a, c, err);
    for (uint32_t i = 0; i < c->members.count; i++) {
        if (c->members.at[i].is_absent && rc == 0)
            following_print_plan(a, planned_for_absent(c, i)->plan);
        else if (c->members.at[i].is_absent)
            following_print_missed(a, c->members.at[i].group.name);
    }
    return rc;
}

/* ---- the whole change ---- */

int change_run(struct admin *a, struct change *c, struct err *err)
{
    static const char *const printed[] = {"queuesUnread",     "keysMove",     "keysChangeGroup",
                                          "retentionShorter", "orderNotTold", "topicNotThere",
                                          "groupUnread",      "batchQueue"};
    jw_end_object(&c->args.w);
    int rc = admin_targets(a, &c->groups, err);
    if (rc != 0)
        return rc;
    c->members = members_load(admin_site(a), c->groups, STR(""), MEMBERS_FOR_SETTINGS);
    c->planned = mem_new(c->groups->broker_count + c->members.count, sizeof *c->planned);
    rc = each_group(a, c->groups, make_at, c, err);
    rc = rc != 0 ? rc : make_for_absent(a, c, err);
    rc = rc != 0 ? rc : apply_all(a, c, err);
    for (size_t i = 0; i < sizeof printed / sizeof printed[0] && c->first; i++)
        if (change_warns(c, printed[i]))
            planning_print_warning(printed[i]);
    return rc;
}

bool change_warns(const struct change *c, const char *code)
{
    for (uint32_t i = 0; i < count_planned(c); i++)
        if (c->planned[i].plan && plan_warns(c->planned[i].plan, code))
            return true;
    return false;
}

struct route *change_all_groups(const struct change *c)
{
    struct route *absent = mem_new(1, sizeof *absent + c->members.count * sizeof absent->brokers[0]);
    for (uint32_t i = 0; i < c->members.count; i++)
        if (c->members.at[i].is_absent && !c->members.at[i].is_retiring)
            absent->brokers[absent->broker_count++] = c->members.at[i].group;
    struct route *running = route_copy(c->groups);
    running->broker_count = 0;
    for (uint32_t i = 0; i < c->groups->broker_count; i++) {
        const struct cluster_member *member = members_find(&c->members, str_of(c->groups->brokers[i].name));
        if (!member || !member->is_retiring || !c->planned[i].plan || c->planned[i].plan->count > 0)
            running->brokers[running->broker_count++] = c->groups->brokers[i];
    }
    return route_join(running, absent);
}

void change_release(struct change *c)
{
    for (uint32_t i = 0; i < count_planned(c); i++)
        plan_free(c->planned[i].plan);
    free(c->planned);
    members_release(&c->members);
    free(c->groups);
    bld_drop(&c->args.text);
}
