/* carry_out.c - hands the steps of a comparison to admin/plans, and shares the result through the catalogue. */
#include "tools/mqadmin/definitions/carry_out.h"

#include "admin/plans/accounts.h"
#include "admin/plans/sharing.h"
#include "admin/plans/topics.h"
#include "admin/queue_order.h"
#include "common/text/secret.h"
#include "tools/mqadmin/cli/planning.h"
#include "tools/mqadmin/definitions/guards.h"
#include "tools/mqadmin/definitions/present.h"

static bool is_of_account(const struct step *s)
{
    return s->kind == &user_kind || s->kind == &rule_kind;
}

static bool is_needed(const struct step *s)
{
    return s->result != STEP_NOT_TRIED;
}

/* Nobody can tell which accounts an absent member has, so then all of the file's are written and shared again. */
static void drop_idle_steps(struct comparison *c)
{
    bool repeats_accounts = present_absent_member(c->plan) != NULL;
    for (uint32_t i = 0; i < c->plan->count; i++) {
        struct step *s = &c->plan->steps[i];
        bool is_repeated = repeats_accounts && is_of_account(s) && steps_definition(&c->file, s);
        if (!compare_differs(s) && !s->password && !is_repeated)
            s->result = STEP_NOT_TRIED;
    }
    plan_keep(c->plan, is_needed);
}

int carry_out_prepare(struct comparison *c, const struct static_changes *statics, struct err *err)
{
    int rc = guards_check(c, statics, err);
    if (rc != 0)
        return rc;
    drop_idle_steps(c);
    rc = topics_examine(c->plan, err);
    if (rc != 0)
        return rc;
    sharing_free(sharing_prepare(&c->plan, 1));
    return planning_check_reach(c->plan, err);
}

/* The step names all fields of the user, so that the catalogue gets the whole entry. */
static int complete_user(struct step *s, const struct definition *d, struct err *err)
{
    secret_free(s->password);
    s->password = NULL;
    s->result = STEP_PLANNED;
    if (d->password)
        share_names_add(&s->named, FIELD_DEFINITION, STR(""));
    struct json_doc *settings = value_parse(s->after);
    int rc = accounts_change_user(s, json_root(settings), str_of(d->password), err);
    json_free(settings);
    return rc;
}

/* An account whose entry names broker groups must not reach the others. */
static bool is_local(const struct comparison *c, const struct step *s)
{
    struct step_key key = steps_key(s);
    const struct definition *d = file_find(&c->file, key.section, key.name, NULL);
    return d && json_get(d->node, "brokers");
}

/* If a topic has an orderTopicConf, Java's producers send to exactly the groups in it. */
static void follow_order(struct plan *p, const struct step *s)
{
    const struct route_broker *group = route_find(p->cluster, s->broker);
    struct err ignored;
    int rc = 0;
    if (!s->after && value_member(s->before, "order"))
        rc = queue_order_follow(p->context.site, s->topic, s->broker, 0, &ignored);
    else if (group && !s->before && value_member(s->after, "order") &&
             value_member(s->after, "perm") & PERM_WRITE)
        rc = queue_order_extend(p->context.site, s->topic, group, value_member(s->after, "writeQueueNums"),
                                &ignored);
    if (rc != 0)
        plan_warn(p, "orderNotTold");
}

int carry_out(struct comparison *c, const struct static_changes *statics, struct err *err)
{
    struct plan *p = c->plan;
    int rc = 0;
    for (uint32_t i = 0; i < p->count && rc == 0; i++)
        if (p->steps[i].kind == &user_kind && p->steps[i].after)
            rc = complete_user(&p->steps[i], steps_definition(&c->file, &p->steps[i]), err);
    for (uint32_t i = 0; i < p->count; i++)
        p->steps[i].is_local = is_local(c, &p->steps[i]);
    compare_order(p);
    rc = rc != 0 ? rc : runner_apply(&(struct runner){.plan = p}, err);
    for (uint32_t i = 0; i < p->count; i++)
        if (p->steps[i].kind == &topic_kind && p->steps[i].result == STEP_DONE)
            follow_order(p, &p->steps[i]);
    for (uint32_t i = 0; i < statics->count && rc == 0; i++)
        rc = static_queues_create(c, statics->at[i].topic, err);
    return rc;
}
