/* transactions.c - resumes, commits and rolls back a transaction; see transactions.h. */
#include "admin/plans/transactions.h"

#include <stdio.h>

#include "admin/messages/transactions.h"

/* Each decision has a kind of its own, which tells write_decision what to ask for. */
struct decision_kind {
    struct step_kind kind;
    const char *decision, *state;
};

/* A given-up transaction is named by its copy, which outlives the half message. */
static int write_decision(struct plan *p, struct step *s, uint32_t, struct err *err)
{
    struct json_doc *doc = value_parse(s->before);
    const struct json *facts = json_root(doc);
    struct remoting_out q = request_with(TRANSACTION_DECIDE, "topic", str_of(s->topic));
    remoting_put_str(&q, "decision", str_of(((const struct decision_kind *)s->kind)->decision));
    remoting_put_str(&q, "msgId", json_get_str(facts, "msgId"));
    remoting_put_i64(&q, "commitLogOffset",
                     json_get_i64(facts, "copyPosition", json_get_i64(facts, "commitLogOffset", -1)));
    remoting_put_i64(&q, "tranStateTableOffset", json_get_i64(facts, "tranStateTableOffset", -1));
    int rc = plan_tell_repeatable(p, s->broker, &q, err);
    json_free(doc);
    return rc;
}

static bool has_ended(const struct step *s)
{
    return !value_member_is(s->before, "state", "UNDECIDED") &&
           !value_member_is(s->before, "state", "GIVEN_UP");
}

static void weigh(struct plan *, struct step *s)
{
    s->messages = has_ended(s) ? 0 : 1;
    if (has_ended(s))
        s->result = STEP_UNCHANGED;
}

/* Check-backs go on, and may end, between a preview and its consent. */
static bool holds(const struct step *shown, struct step *fresh)
{
    return has_ended(shown) == has_ended(fresh);
}

#define TRANSACTION {.name = "transaction", .write = write_decision, .weigh = weigh, .holds = holds}
static const struct decision_kind resuming = {TRANSACTION, "resume", "UNDECIDED"},
                                  committing = {TRANSACTION, "commit", "COMMITTED"},
                                  rolling_back = {TRANSACTION, "rollback", "ROLLED_BACK"};

static int add_step(struct plan *p, const struct decision_kind *k, const struct transaction *t,
                    struct err *err)
{
    const struct json *facts = json_root(t->facts);
    struct str state = json_get_str(facts, "state");
    struct step *s = plan_add(p, &k->kind, t->broker.name, json_get_str(facts, "topic"),
                              json_get_str(facts, "producerGroup"));
    step_set_subject(s, json_get_str(facts, "offsetMsgId"));
    if (!value_set_node(&s->before, facts))
        return err_set(err, ERR_TOO_LARGE, "the keys of %s are too long", s->subject);
    char after[64];
    snprintf(after, sizeof after, "{\"state\":\"%s\"}", k->state);
    value_set(&s->after, after);
    if (!has_ended(s) || str_is(state, k->state))
        return 0;
    return err_set(err, ERR_INVALID, "too late: the transaction was %s",
                   str_is(state, "COMMITTED")     ? "committed before"
                   : str_is(state, "ROLLED_BACK") ? "rolled back before"
                                                  : "decided so long ago that its outcome is forgotten");
}

static int preview(struct plan *p, const struct decision_kind *k, struct err *err)
{
    char id[PLAN_NAME_MAX + 1], topic[PLAN_NAME_MAX + 1];
    bool has_topic = json_get(p->args, "topic");
    if (plan_copy_name(p, "id", id, err) != 0 || (has_topic && plan_copy_name(p, "topic", topic, err) != 0) ||
        plan_narrow_cluster(p, err) != 0)
        return err->code;
    struct transaction t;
    int rc = transactions_find(p->context.site, p->cluster, has_topic ? topic : NULL, id, &t, err);
    if (rc != 0)
        return rc;
    rc = add_step(p, k, &t, err);
    json_free(t.facts);
    return rc;
}

int preview_resume_transaction(struct plan *p, struct err *err)
{
    return preview(p, &resuming, err);
}

int preview_commit_transaction(struct plan *p, struct err *err)
{
    return preview(p, &committing, err);
}

int preview_rollback_transaction(struct plan *p, struct err *err)
{
    return preview(p, &rolling_back, err);
}
