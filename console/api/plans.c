/*
 * plans.c - see plans.h. Applying goes:
 *
 *   loop     right user, role and confirmation? --> take the plan out of the store
 *   worker   preview again --> does the plan hold? --> audit log --> write, read back --> audit log
 *                                  '-- no: 409 with a new plan
 *   loop     store the new plan; or the old one again, if no broker was told anything
 */
#include "console/api/plans.h"

#include <stdio.h>

#include "admin/plans/runner.h"
#include "admin/plans/undo.h"
#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/base/mem.h"
#include "console/api/accounts.h"
#include "console/console.h"
#include "console/plans/audit.h"
#include "console/plans/plan_store.h"

/* What a request carries from step to step. */
struct plan_call {
    struct audit *audit;
    struct wish wish;        /* of POST /plans */
    struct stored_plan held; /* goes into the store at the end */
    struct claim claim;
};

static void release_call(void *carried)
{
    struct plan_call *c = carried;
    buf_unref(c->wish.args);
    buf_unref(c->wish.input);
    proposal_free(c->held.proposal);
    free(c);
}

static struct plan_call *begin_call(struct api_request *rq)
{
    struct plan_call *c = rq->carried = mem_new(1, sizeof *c);
    rq->release = release_call;
    c->audit = rq->console->audit;
    return c;
}

/* `p` replaces the plan that goes into the store when this request ends. NULL: none does. */
static void hold(struct api_request *rq, struct proposal *p)
{
    struct plan_call *c = rq->carried;
    proposal_free(c->held.proposal);
    c->held =
        (struct stored_plan){.proposal = p, .end_ms = clock_mono_ms() + (uint64_t)rq->settings->plan_life_ms};
}

static struct plan_store *store_of(struct api_request *rq)
{
    plan_store_expire(rq->console->plans, clock_mono_ms());
    return rq->console->plans;
}

void plans_shelve(struct api_request *rq)
{
    struct plan_call *c = rq->carried;
    plan_store_end_claim(rq->console->plans, &c->claim);
    if (c->held.proposal)
        plan_store_put(store_of(rq), c->held.proposal, c->held.end_ms);
    c->held.proposal = NULL;
}

/* ---- looking ---- */

void plans_actions(struct api_request *rq)
{
    struct jw *w = reply_rows(rq);
    for (const struct action *a = actions; a->name; a++) {
        jw_object(w);
        jw_put_cstr(w, "name", a->name);
        risk_put(w, a, a->risk);
        jw_end_object(w);
    }
    jw_end_array(w);
    jw_end_object(w);
}

void plans_list(struct api_request *rq)
{
    const struct plan_store *plans = store_of(rq);
    struct jw *w = reply_rows(rq);
    for (uint32_t i = plans->count; i-- > 0;)
        if (strcmp(plans->at[i].proposal->wish.user, rq->user) == 0)
            proposal_write_summary(w, plans->at[i].proposal);
    jw_end_array(w);
    jw_end_object(w);
}

/* NULL: the request has its reply. */
static struct stored_plan *find_own(struct api_request *rq)
{
    const char *id = rq->part[0];
    struct stored_plan *found = plan_store_find(store_of(rq), id);
    if (found && strcmp(found->proposal->wish.user, rq->user) == 0)
        return found;
    if (found)
        reply_problem(rq, 403, "notYourPlan", "plan %s was made by another user", id);
    else if (plan_store_has_claim(rq->console->plans, id) || audit_has(rq->console->audit, id))
        reply_problem(rq, 409, "alreadyApplied", "plan %s was or is being applied: see /changes/%s", id, id);
    else
        reply_problem(rq, 404, "noSuchPlan", "plan %s has expired, or was never made", id);
    return NULL;
}

void plans_get(struct api_request *rq)
{
    const struct stored_plan *found = find_own(rq);
    if (found)
        proposal_write(reply_json(rq), found->proposal);
}

/* ---- making ---- */

/* NULL: the request has its reply. */
static struct proposal *propose(struct api_request *rq, const struct wish *wish)
{
    struct proposal *p;
    struct err err;
    int rc = proposal_make(request_site(rq), wish, &p, &err);
    if (rc == 0 && action_changes_access(wish->action))
        rc = accounts_protect_own(rq->settings, p->plan, &err);
    if (rc == 0)
        return p;
    reply_error(rq, &err);
    proposal_free(p);
    return NULL;
}

void plans_read_wish(struct api_request *rq)
{
    struct wish *wish = &begin_call(rq)->wish;
    const struct json *args = json_get(rq->body, "args");
    wish->action = action_named(json_get_str(rq->body, "action"));
    snprintf(wish->user, sizeof wish->user, "%s", rq->user);
    if (!wish->action)
        reply_problem(rq, 400, "invalid", "action: one of those in /actions is wanted");
    else if (!args || args->type != JSON_OBJECT)
        reply_problem(rq, 400, "invalid", "args: an object is wanted");
    else if (action_changes_access(wish->action))
        (void)!request_needs(rq, ROLE_ADMIN);
}

/* Returns NULL if they are too long. */
static struct buf *copy_args(const struct json *args, bool with_password)
{
    struct bld text = bld_of(PLAN_TEXT_MAX_BYTES / 4);
    struct jw w = jw_of(&text);
    jw_object(&w);
    for (const struct json *arg = args->first; arg; arg = arg->next) {
        if (!with_password && str_is(arg->key, "password"))
            continue;
        jw_key_str(&w, arg->key);
        jw_node(&w, arg);
    }
    jw_end_object(&w);
    return bld_take(&text);
}

/* An undo is made of what the audit log says, never of steps that a client sends. */
static int complete_wish(struct plan_call *c, const struct json *args, struct err *err)
{
    struct buf *all = copy_args(args, true);
    if (!all)
        return err_set(err, ERR_TOO_LARGE, "args: at most %u bytes; mqadmin takes more",
                       PLAN_TEXT_MAX_BYTES / 4);
    c->wish.args = json_get(args, "password") ? copy_args(args, false) : buf_ref(all);
    if (c->wish.action->preview != preview_undo) {
        c->wish.input = all;
        return 0;
    }
    buf_unref(all);
    if (!str_copy(json_get_str(args, "change"), c->wish.undoes, sizeof c->wish.undoes) || !c->wish.undoes[0])
        return err_set(err, ERR_INVALID, "change: the id of a change is wanted");
    return audit_read(c->audit, c->wish.undoes, &c->wish.input, err);
}

void plans_preview(struct api_request *rq)
{
    struct plan_call *c = rq->carried;
    struct err err;
    if (complete_wish(c, json_get(rq->body, "args"), &err) != 0)
        reply_error(rq, &err);
    else
        hold(rq, propose(rq, &c->wish));
    if (c->held.proposal)
        proposal_write(reply_json(rq), c->held.proposal);
}

/* ---- applying ---- */

static void take(struct api_request *rq, struct stored_plan *found)
{
    struct plan_call *c = begin_call(rq);
    if (plan_store_claim(rq->console->plans, found->proposal, &c->claim))
        c->held = plan_store_take(rq->console->plans, found);
    else
        reply_problem(rq, 503, "busy", "another plan is being applied just now; nothing was done, try again");
}

void plans_take(struct api_request *rq)
{
    struct stored_plan *found = find_own(rq);
    if (!found || !request_needs(
                      rq, role_named(str_of(risk_role(found->proposal->wish.action, found->proposal->risk)))))
        return;
    const char *confirm = found->proposal->confirm;
    if (rq->settings->read_only)
        reply_problem(rq, 403, "readOnly", "this console is readOnly: it makes plans, and applies none");
    else if (confirm[0] && !str_is(json_get_str(rq->body, "confirm"), confirm))
        reply_problem(rq, 400, "notConfirmed", "confirm: \"%s\" is wanted", confirm);
    else
        take(rq, found);
}

static void offer_new_plan(struct api_request *rq, const struct proposal *shown)
{
    struct proposal *next = propose(rq, &shown->wish);
    hold(rq, next);
    if (!next)
        return;
    struct jw *w = reply_begin_problem(rq, 409, "outdated",
                                       "the cluster has changed since the preview; nothing was done");
    jw_key(w, "plan");
    proposal_write(w, next);
    jw_end_object(w);
}

static void record_and_apply(struct api_request *rq, struct proposal *p)
{
    struct plan_call *c = rq->carried;
    p->stage = PROPOSAL_BEGUN;
    struct err err;
    if (audit_append(c->audit, p, &err) != 0) {
        reply_problem(rq, 503, "notRecorded", "nothing was done: %s", err.text);
        return;
    }
    hold(rq, NULL);
    p->failure.code = runner_apply(&(struct runner){.plan = p->plan}, &p->failure);
    p->stage = PROPOSAL_ENDED;
    LOG_INFO("plan applied", "id=%s user=%s action=%s result=%s", p->id, rq->user, p->wish.action->name,
             proposal_result(p));
    if (audit_append(c->audit, p, &err) != 0) {
        LOG_ERROR("the result of a plan is not recorded", "id=%s error=\"%s\"", p->id, err.text);
        plan_warn(p->plan, "notRecorded");
    }
    proposal_write(reply_json(rq), p);
}

/* `p` holds what `shown` has promised, and is recorded under its id. */
static void carry_out(struct api_request *rq, const struct proposal *shown, struct proposal *p)
{
    memcpy(p->id, shown->id, sizeof p->id);
    memcpy(p->confirm, shown->confirm, sizeof p->confirm);
    p->risk = shown->risk;
    record_and_apply(rq, p);
}

void plans_apply(struct api_request *rq)
{
    const struct plan_call *c = rq->carried;
    const struct proposal *shown = c->held.proposal;
    struct proposal *fresh = propose(rq, &shown->wish);
    if (fresh && plan_holds(shown->plan, fresh->plan))
        carry_out(rq, shown, fresh);
    else if (fresh)
        offer_new_plan(rq, shown);
    proposal_free(fresh);
}

/* ---- both in one call, for a test message ---- */

void plans_wish_to_send(struct api_request *rq)
{
    struct wish *wish = &begin_call(rq)->wish;
    wish->action = action_named(STR("sendMessage"));
    snprintf(wish->user, sizeof wish->user, "%s", rq->user);
    if (rq->settings->read_only)
        reply_problem(rq, 403, "readOnly", "this console is readOnly: it sends no messages");
}

void plans_apply_at_once(struct api_request *rq)
{
    struct plan_call *c = rq->carried;
    struct proposal *p = NULL;
    struct err err;
    if (complete_wish(c, rq->body, &err) != 0)
        reply_error(rq, &err);
    else if ((p = propose(rq, &c->wish)))
        record_and_apply(rq, p);
    proposal_free(p);
}
