/*
 * request.c - questions for whose answer an application's thread waits: of the puller, and any request that a program
 * wants to make (lmq_client_request).
 *
 *   to a broker group   over the group's line, which finds the replica that answers
 *   to an address       over a connection of its own (struct contact), kept for the next request
 *   to a nameserver     the same, one after the other until one answers
 */
#include <stdio.h>
#include <stdlib.h>

#include "client/base/handover.h"
#include "client/message/message.h"
#include "client/route/groups.h"
#include "client/route/request.h"
#include "client/route/sources.h"
#include "client/rpc/contacts.h"
#include "common/base/mem.h"
#include "common/protocol/codes.h"

#define LEARN_TIMEOUT_MS 3000u

/* ---- answers ---- */

struct answer_field {
    const char *name, *value;
};

/* With its texts behind it in one piece of memory. */
struct lmq_answer {
    int32_t code;
    const char *remark;
    struct buf *body;
    uint32_t field_count;
    struct answer_field fields[];
};

static lmq_answer *answer_new(const struct remoting_cmd *cmd)
{
    lmq_answer *a;
    size_t size = sizeof *a + cmd->field_count * sizeof a->fields[0] + cmd->remark.len + 1;
    for (uint32_t i = 0; i < cmd->field_count; i++)
        size += cmd->fields[i].key.len + cmd->fields[i].value.len + 2;
    a = mem_resize(NULL, size, 1);
    char *tail = (char *)(a->fields + cmd->field_count);
    a->code = cmd->code;
    a->remark = text_put(&tail, cmd->remark);
    a->body = buf_copy(cmd->body.p, cmd->body.len);
    a->field_count = cmd->field_count;
    for (uint32_t i = 0; i < cmd->field_count; i++) {
        a->fields[i].name = text_put(&tail, cmd->fields[i].key);
        a->fields[i].value = text_put(&tail, cmd->fields[i].value);
    }
    return a;
}

void lmq_answer_free(lmq_answer *a)
{
    if (!a)
        return;
    buf_unref(a->body);
    free(a);
}

int32_t lmq_answer_code(const lmq_answer *a)
{
    return a->code;
}

const char *lmq_answer_remark(const lmq_answer *a)
{
    return a->remark;
}

const char *lmq_answer_field(const lmq_answer *a, const char *name)
{
    for (uint32_t i = 0; i < a->field_count; i++)
        if (strcmp(a->fields[i].name, name) == 0)
            return a->fields[i].value;
    return "";
}

const void *lmq_answer_body(const lmq_answer *a, size_t *size)
{
    *size = a->body->len;
    return a->body->data;
}

struct buf *answer_content(const lmq_answer *a)
{
    return a->body;
}

int64_t answer_number(const lmq_answer *a, const char *name, int64_t def)
{
    int64_t v;
    return str_to_i64(str_of(lmq_answer_field(a, name)), &v) ? v : def;
}

/* ---- waiting ---- */

struct question {
    struct call call; /* first: to a group */
    struct lmq_client *client;
    const char *to;
    uint32_t timeout_ms;
    /* to an address */
    struct remoting_out *request;
    struct str body;
    struct contact *contact;
    uint32_t tried;
    struct source_round round;
    /* what came of it */
    struct waiter waiter;
    int err;
    char why[LMQ_ERROR_TEXT_MAX];
    lmq_answer *answer;
};

static void end_question(struct question *q, int err, const struct remoting_cmd *answer)
{
    q->err = err;
    if (err == 0)
        q->answer = answer_new(answer);
    waiter_done(&q->waiter);
}

static lmq_status wait_for(struct question *q, void (*begin)(void *arg), lmq_answer **out, lmq_error *error)
{
    waiter_init(&q->waiter);
    client_post(q->client, begin, q);
    waiter_wait(&q->waiter);
    *out = q->answer;
    return q->err == 0 ? LMQ_OK : client_fail_err(error, q->err, q->why);
}

/* ---- to a broker group ---- */

static void on_answer(struct call *call, int err, const struct remoting_cmd *answer)
{
    struct question *q = (struct question *)call;
    call_explain(call, err, answer, q->why, sizeof q->why);
    end_question(q, err, answer);
}

static void ask_group(void *arg)
{
    struct question *q = arg;
    struct group *g = group_find(q->client, q->to);
    if (!g) {
        snprintf(q->why, sizeof q->why, "broker %.200s is not known", q->to);
        buf_unref(q->call.frame);
        end_question(q, ERR_NO_ROUTE, NULL);
        return;
    }
    q->call.deadline_ms = loop_now_ms(q->client->loop) + q->timeout_ms;
    line_send(g->line, &q->call);
}

lmq_status client_ask(struct lmq_client *c, const char *broker, struct remoting_out *request, struct str body,
                      uint32_t timeout_ms, uint32_t answer_ms, lmq_answer **out, lmq_error *error)
{
    *out = NULL;
    if (client_on_loop(c))
        return client_fail_on_loop(error);
    struct question q = {.client = c, .to = broker, .timeout_ms = timeout_ms};
    q.call.answer_ms = answer_ms;
    q.call.done = on_answer;
    int rc = remoting_encode(request, body.p, body.len, &q.call.frame);
    if (rc != 0)
        return client_fail_err(error, rc, "the request does not fit a frame");
    return wait_for(&q, ask_group, out, error);
}

/* ---- to an address ---- */

static void ask_next(struct question *q);

static void on_contact(void *arg, int err, const struct remoting_cmd *answer)
{
    struct question *q = arg;
    struct lmq_client *c = q->client;
    q->contact->asking--;
    q->contact->used_ms = loop_now_ms(c->loop);
    if (err == 0) {
        end_question(q, 0, answer);
        return;
    }
    const char *cause = err != ERR_CLOSED    ? err_text(err)
                        : q->contact->caller ? caller_why(q->contact->caller)
                                             : "it was taken off the list of nameservers";
    snprintf(q->why, sizeof q->why, "no answer from %.200s after %u attempt%s: %s", q->contact->address,
             q->tried, q->tried == 1 ? "" : "s", cause);
    bool tls_failed = q->contact->caller && caller_tls_failed(q->contact->caller);
    q->err = err != ERR_CLOSED ? err : tls_failed ? ERR_TLS : ERR_IO;
    ask_next(q);
}

/* The one address, or the next nameserver; then the question has failed. */
static void ask_next(struct question *q)
{
    struct lmq_client *c = q->client;
    bool any = q->to[0] == '\0';
    const struct source *s = any && !c->closing ? sources_next(c, &q->round) : NULL;
    bool asked_all = any ? !s || !s->namesrv : q->tried > 0;
    uint64_t now_ms = loop_now_ms(c->loop);
    if (asked_all || now_ms >= q->call.deadline_ms || c->closing) {
        end_question(q, q->err, NULL);
        return;
    }
    const char *address = any ? s->address : q->to;
    uint32_t left_ms = (uint32_t)(q->call.deadline_ms - now_ms);
    bool last = ++q->tried >= (any ? sources_namesrv_count(c) : 1);
    q->contact = contact_for(c, address);
    if (!q->contact) {
        snprintf(q->why, sizeof q->why, "%.200s is no address (host:port), or %u others are being asked",
                 address, CLIENT_CONTACTS_MAX);
        end_question(q, ERR_INVALID, NULL);
        return;
    }
    q->contact->asking++;
    caller_send(q->contact->caller, q->request, q->body.p, q->body.len,
                last || left_ms < c->options.answer_ms ? left_ms : c->options.answer_ms, on_contact, q);
}

static void ask_address(void *arg)
{
    struct question *q = arg;
    q->err = ERR_NO_ROUTE;
    snprintf(q->why, sizeof q->why, "namesrvAddr is not set, or has given no address yet");
    q->call.deadline_ms = loop_now_ms(q->client->loop) + q->timeout_ms;
    ask_next(q);
}

/* ---- any request ---- */

struct learning {
    struct lmq_client *client;
    struct route *route;
};

static void learn(void *arg)
{
    struct learning *l = arg;
    groups_take(l->client, l->route, true);
}

/* A client knows the groups that have its topics. Ask a nameserver for this one. */
static bool learn_group(struct lmq_client *c, const char *name)
{
    struct learning l = {.client = c};
    lmq_answer *answer;
    if (lmq_client_request(c, "", GET_BROKER_CLUSTER_INFO, NULL, NULL, 0, LEARN_TIMEOUT_MS, &answer, NULL) !=
        LMQ_OK)
        return false;
    struct str body = {(const char *)answer->body->data, answer->body->len};
    if (answer->code == RC_SUCCESS && route_parse(body, &l.route, NULL) == 0) {
        const struct route_broker *b = route_find(l.route, name);
        l.route->broker_count = b ? 1 : 0;
        if (b)
            memmove(&l.route->brokers[0], b, sizeof *b);
        client_run(c, learn, &l);
    }
    bool found = l.route && l.route->broker_count > 0;
    free(l.route);
    lmq_answer_free(answer);
    return found;
}

lmq_status lmq_client_request(lmq_client *c, const char *to, int32_t code, const char *const *fields,
                              const void *body, size_t body_size, uint32_t timeout_ms, lmq_answer **out,
                              lmq_error *error)
{
    struct remoting_out request;
    struct str bytes = {body, body_size};
    *out = NULL;
    if (client_on_loop(c))
        return client_fail_on_loop(error);
    remoting_request(&request, REMOTING_BINARY, code, 0, false);
    for (const char *const *f = fields; f && f[0]; f += 2) {
        if (!f[1] || request.field_count == REMOTING_FIELDS_MAX)
            return client_fail(error, LMQ_INVALID, "field %s has no value, or there are more than %d", f[0],
                               REMOTING_FIELDS_MAX);
        remoting_put_str(&request, f[0], str_of(f[1]));
    }
    if (to[0] == '\0' || strchr(to, ':')) {
        struct question q = {
            .client = c, .to = to, .timeout_ms = timeout_ms, .request = &request, .body = bytes};
        return wait_for(&q, ask_address, out, error);
    }
    lmq_status s = client_ask(c, to, &request, bytes, timeout_ms, c->options.answer_ms, out, error);
    if (s == LMQ_NO_ROUTE && learn_group(c, to))
        s = client_ask(c, to, &request, bytes, timeout_ms, c->options.answer_ms, out, error);
    return s;
}
