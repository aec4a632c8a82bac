/*
 * plans.c - see plans.h. Applying goes:
 *
 *   loop     right user, role and confirmation? --> take the plan off the shelf
 *   worker   preview again --> does the plan hold? --> audit log --> write, read back --> audit log
 *                                  '-- no: 409 with a new plan
 *   loop     shelve the new plan; or the old one again, if no broker was told anything
 */
#include "console/api/plans.h"

#include <stdio.h>

#include "client/admin/plans/messages.h"
#include "client/admin/plans/undo.h"
#include "common/clock.h"
#include "common/log.h"
#include "common/mem.h"
#include "console/console.h"
#include "console/plans/audit.h"
#include "console/plans/shelf.h"

/* What a request carries from step to step. */
struct errand {
    struct audit *audit;
    struct wish wish;    /* of POST /plans */
    struct shelved held; /* goes onto the shelf at the end */
    struct claim claim;
};

static void release_errand(void *carried)
{
    struct errand *e = carried;
    buf_unref(e->wish.args);
    buf_unref(e->wish.input);
    proposal_free(e->held.proposal);
    free(e);
}

static struct errand *begin_errand(struct api_request *rq)
{
    struct errand *e = rq->carried = mem_new(1, sizeof *e);
    rq->release = release_errand;
    e->audit = rq->console->audit;
    return e;
}

/* In the place of the one before. `p` may be NULL. */
static void hold(struct api_request *rq, struct proposal *p)
{
    struct errand *e = rq->carried;
    proposal_free(e->held.proposal);
    e->held =
        (struct shelved){.proposal = p, .end_ms = clock_mono_ms() + (uint64_t)rq->settings->plan_life_ms};
}

static struct shelf *shelf_of(struct api_request *rq)
{
    shelf_expire(rq->console->shelf, clock_mono_ms());
    return rq->console->shelf;
}

void plans_shelve(struct api_request *rq)
{
    struct errand *e = rq->carried;
    shelf_end_claim(rq->console->shelf, &e->claim);
    if (e->held.proposal)
        shelf_put(shelf_of(rq), e->held.proposal, e->held.end_ms);
    e->held.proposal = NULL;
}

/* ---- looking ---- */

void plans_actions(struct api_request *rq)
{
    struct jw *w = reply_json(rq);
    jw_object(w);
    jw_key(w, "rows");
    jw_array(w);
    for (const struct action *a = actions; a->name; a++) {
        jw_object(w);
        jw_put_cstr(w, "name", a->name);
        risk_put(w, a->risk);
        jw_end_object(w);
    }
    jw_end_array(w);
    jw_end_object(w);
}

void plans_list(struct api_request *rq)
{
    const struct shelf *shelf = shelf_of(rq);
    struct jw *w = reply_json(rq);
    jw_object(w);
    jw_key(w, "rows");
    jw_array(w);
    for (uint32_t i = shelf->count; i-- > 0;)
        if (strcmp(shelf->at[i].proposal->wish.user, rq->user) == 0)
            proposal_write_summary(w, shelf->at[i].proposal);
    jw_end_array(w);
    jw_end_object(w);
}

/* NULL: the request has its reply. */
static struct shelved *find_own(struct api_request *rq)
{
    const char *id = rq->part[0];
    struct shelved *found = shelf_find(shelf_of(rq), id);
    if (found && strcmp(found->proposal->wish.user, rq->user) == 0)
        return found;
    if (found)
        reply_problem(rq, 403, "notYourPlan", "plan %s was made by another user", id);
    else if (shelf_has_claim(rq->console->shelf, id) || audit_has(rq->console->audit, id))
        reply_problem(rq, 409, "alreadyApplied", "plan %s was or is being applied: see /changes/%s", id, id);
    else
        reply_problem(rq, 404, "noSuchPlan", "plan %s has expired, or was never made", id);
    return NULL;
}

void plans_get(struct api_request *rq)
{
    const struct shelved *found = find_own(rq);
    if (found)
        proposal_write(reply_json(rq), found->proposal);
}

/* ---- making ---- */

/* NULL: the request has its reply. */
static struct proposal *propose(struct api_request *rq, const struct wish *wish)
{
    struct proposal *p;
    struct err err;
    if (proposal_make((struct site){rq->asker, &rq->settings->namesrv}, wish, &p, &err) != 0)
        reply_error(rq, &err);
    return p;
}

void plans_read_wish(struct api_request *rq)
{
    struct wish *wish = &begin_errand(rq)->wish;
    const struct json *args = json_get(rq->body, "args");
    wish->action = action_named(json_get_str(rq->body, "action"));
    snprintf(wish->user, sizeof wish->user, "%s", rq->user);
    if (!wish->action)
        reply_problem(rq, 400, "invalid", "action: one of those in /actions is wanted");
    else if (!args || args->type != JSON_OBJECT)
        reply_problem(rq, 400, "invalid", "args: an object is wanted");
}

/* An undo is made of what the audit log says, never of steps that a client sends. */
static int complete_wish(struct errand *e, const struct json *args, struct err *err)
{
    struct bld text = bld_of(PLAN_TEXT_MAX_BYTES / 4);
    struct jw w = jw_of(&text);
    jw_node(&w, args);
    if (!(e->wish.args = bld_take(&text)))
        return err_set(err, ERR_TOO_LARGE, "args: at most %u bytes; mqadmin takes more",
                       PLAN_TEXT_MAX_BYTES / 4);
    if (e->wish.action->preview != preview_undo) {
        e->wish.input = buf_ref(e->wish.args);
        return 0;
    }
    if (!str_copy(json_get_str(args, "change"), e->wish.undoes, sizeof e->wish.undoes) || !e->wish.undoes[0])
        return err_set(err, ERR_INVALID, "change: the id of a change is wanted");
    return audit_read(e->audit, e->wish.undoes, &e->wish.input, err);
}

void plans_preview(struct api_request *rq)
{
    struct errand *e = rq->carried;
    struct err err;
    if (complete_wish(e, json_get(rq->body, "args"), &err) != 0)
        reply_error(rq, &err);
    else
        hold(rq, propose(rq, &e->wish));
    if (e->held.proposal)
        proposal_write(reply_json(rq), e->held.proposal);
}

/* ---- applying ---- */

static void take(struct api_request *rq, struct shelved *found)
{
    struct errand *e = begin_errand(rq);
    if (shelf_claim(rq->console->shelf, found->proposal, &e->claim))
        e->held = shelf_take(rq->console->shelf, found);
    else
        reply_problem(rq, 503, "busy", "another plan is being applied just now; nothing was done, try again");
}

void plans_take(struct api_request *rq)
{
    struct shelved *found = find_own(rq);
    if (!found || !request_needs(rq, role_named(str_of(risk_role(found->proposal->risk)))))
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
    struct jw *w = reply_json(rq);
    rq->status = 409;
    rq->type = "application/problem+json";
    jw_object(w);
    jw_put_cstr(w, "type", "outdated");
    jw_put_cstr(w, "title", "Conflict");
    jw_put_i64(w, "status", rq->status);
    jw_put_cstr(w, "detail", "the cluster has changed since the preview; nothing was done");
    jw_key(w, "plan");
    proposal_write(w, next);
    jw_end_object(w);
}

static void record_and_apply(struct api_request *rq, struct proposal *p)
{
    struct errand *e = rq->carried;
    p->stage = PROPOSAL_BEGUN;
    struct err err;
    if (audit_append(e->audit, p, &err) != 0) {
        reply_problem(rq, 503, "notRecorded", "nothing was done: %s", err.text);
        return;
    }
    hold(rq, NULL);
    p->failure.code = plan_apply(p->plan, &p->failure);
    p->stage = PROPOSAL_ENDED;
    LOG_INFO("plan applied", "id=%s user=%s action=%s result=%s", p->id, rq->user, p->wish.action->name,
             proposal_result(p));
    if (audit_append(e->audit, p, &err) != 0) {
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
    const struct errand *e = rq->carried;
    const struct proposal *shown = e->held.proposal;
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
    struct wish *wish = &begin_errand(rq)->wish;
    wish->action = action_named(STR("sendMessage"));
    snprintf(wish->user, sizeof wish->user, "%s", rq->user);
    if (rq->settings->read_only)
        reply_problem(rq, 403, "readOnly", "this console is readOnly: it sends no messages");
}

void plans_apply_at_once(struct api_request *rq)
{
    struct errand *e = rq->carried;
    struct proposal *p = NULL;
    struct err err;
    if (complete_wish(e, rq->body, &err) != 0)
        reply_error(rq, &err);
    else if ((p = propose(rq, &e->wish)))
        record_and_apply(rq, p);
    proposal_free(p);
}
