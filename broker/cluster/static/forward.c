/*
 * forward.c - passes a client's request to another group, or lets it wait for a move; see private.h.
 *
 * Clients poll their routes only every 30 s, and do not retry a send to a chosen queue. So a group that has given a
 * queue away does not refuse its requests, as RocketMQ does. Each hop names a later piece than the one before, so a
 * request cannot go in a circle.
 */
#include <sys/param.h>

#include "broker/cluster/static/private.h"
#include "broker/messaging/consume/hold.h"
#include "broker/pipeline/admission/admission.h"
#include "broker/pipeline/clients/clients.h"
#include "common/auth/signature.h"
#include "common/base/clock.h"

#define WAIT_MS    2500u /* Clients wait 3 s. */
#define RETRY_MS   5u
#define FORWARD_MS 5000u /* beyond the time for which a pull may be held */

struct waiter {
    TAILQ_ENTRY(waiter) link;
    struct pending *request;
    const char *cause;
};

struct forwarded {
    struct pending *request;
    char broker[STATIC_NAME_MAX + 1];
};

/* ---- the copy of a request ---- */

static bool is_credential(struct str key)
{
    return str_is(key, "AccessKey") || str_is(key, "Signature") || str_is(key, "SecurityToken") ||
           str_is(key, SIGNATURE_DATE_FIELD) || str_starts(key, "Cluster");
}

void forward_begin(struct remoting_out *out, const struct remoting_cmd *cmd)
{
    remoting_request(out, REMOTING_BINARY, cmd->code, 0, false);
    out->language = cmd->language;
    out->version = cmd->version;
    out->flag = REMOTING_FORWARDED | (cmd->flag & REMOTING_AGAIN);
    for (uint32_t i = 0; i < MIN(cmd->field_count, FORWARD_FIELDS_MAX); i++)
        if (!is_credential(cmd->fields[i].key))
            out->fields[out->field_count++] = cmd->fields[i];
}

void forward_remove(struct remoting_out *out, const char *key)
{
    uint32_t kept = 0;
    for (uint32_t i = 0; i < out->field_count; i++)
        if (!str_is(out->fields[i].key, key))
            out->fields[kept++] = out->fields[i];
    out->field_count = kept;
}

void forward_set(struct remoting_out *out, const char *key, struct str value)
{
    forward_remove(out, key);
    remoting_put_str(out, key, value);
}

void forward_set_i64(struct remoting_out *out, const char *key, int64_t value)
{
    forward_remove(out, key);
    remoting_put_i64(out, key, value);
}

void forward_call(struct statics *statics, const struct pending *p, const char *broker,
                  struct remoting_out *out, struct str body, uint32_t timeout_ms, caller_fn done, void *arg)
{
    const struct front *f = p->context;
    char signature[SIGNATURE_CHARS + 1], reader[CLIENT_ID_MAX + 1];
    clients_name(f->clients, p, reader);
    forward_set(out, FIELD_READER, str_of(reader));
    forward_set_i64(out, FIELD_ORIGIN, (int64_t)(p->origin != 0 ? p->origin : pending_client(p)));
    admission_sign_again(f->admission, p, out, body, signature);
    links_call(statics->links, broker, out, body, timeout_ms, done, arg);
}

/* ---- a whole request ---- */

void forward_reply(struct pending *p, const char *broker, int err, const struct remoting_cmd *response)
{
    int32_t code = err != 0 ? RC_SERVICE_NOT_AVAILABLE : response->code;
    if (err == ERR_NO_ROUTE) {
        reply_code(&p->reply, code, "broker group %s, which has this queue, cannot be reached", broker);
    } else if (err != 0) {
        reply_code(&p->reply, code,
                   "broker group %s, which has this queue, has not answered (%s): the outcome is unknown",
                   broker, err_text(err));
    } else if (response->field_count == 0 && response->body.len == 0 && code != RC_SUCCESS) {
        reply_code(&p->reply, code, "%.*s", (int)response->remark.len,
                   response->remark.p ? response->remark.p : "");
    } else {
        struct remoting_out out;
        reply_begin(&p->reply, &out, code, response->remark);
        out.field_count = response->field_count;
        memcpy(out.fields, response->fields, response->field_count * sizeof *out.fields);
        /* It tells libledgermq that its route is old. */
        if (request_code_effect(p->reply.code) == EFFECT_SENDS && out.field_count < REMOTING_FIELDS_MAX &&
            !remoting_has(response, FIELD_STORED_BY))
            remoting_put_str(&out, FIELD_STORED_BY, str_of(broker));
        reply_out(&p->reply, &out,
                  response->body.len > 0 ? buf_copy(response->body.p, response->body.len) : NULL);
    }
    if (code == RC_SYSTEM_BUSY || code == RC_SERVICE_NOT_AVAILABLE)
        gate_refused(p);
}

static void on_response(void *arg, int err, const struct remoting_cmd *response)
{
    struct forwarded *fw = arg;
    struct pending *p = fw->request;
    const struct front *f = p->context;
    if (f->stopped || !(p->flags & ROW_LONG) || admission_allows_still(f->admission, p))
        forward_reply(p, fw->broker, err, response);
    gate_end(p);
    free(fw);
}

static bool finds_room(const struct request *req)
{
    const struct front *f = req->context;
    struct pending *p = req->kept;
    if (p->flags & ROW_LONG || !gate_is_full(f->gate, req->frame.len))
        return true;
    gate_refuse_full(p);
    return false;
}

void forward_request(struct statics *statics, const struct request *req, const struct static_piece *to,
                     struct remoting_out *out)
{
    if (!finds_room(req))
        return;
    struct forwarded *fw = mem_new(1, sizeof *fw);
    struct pending *p = fw->request = gate_keep(req);
    memcpy(fw->broker, to->broker, sizeof fw->broker);
    forward_set(out, FIELD_LOGICAL, STR("true"));
    forward_set_i64(out, FIELD_GENERATION, to->generation);
    if (p->chain ==
        0) /* The sends of a chain go one at a time, because a refusal must stop those that follow. */
        gate_let_next_pass(p);
    forward_call(statics, p, to->broker, out, req->cmd->body,
                 FORWARD_MS + (p->flags & ROW_LONG ? HOLD_LONGEST_MS : 0), on_response, fw);
}

/* ---- waiting ---- */

void forward_wait(struct statics *st, const struct request *req, const char *cause)
{
    if (!finds_room(req))
        return;
    struct waiter *w = mem_new(1, sizeof *w);
    w->request = gate_keep(req);
    w->cause = cause;
    if (TAILQ_EMPTY(&st->waiters))
        timer_start(&st->retry, RETRY_MS);
    TAILQ_INSERT_TAIL(&st->waiters, w, link);
}

void forward_on_retry(void *statics)
{
    struct statics *st = statics;
    struct waiter_list batch = TAILQ_HEAD_INITIALIZER(batch);
    TAILQ_CONCAT(&batch, &st->waiters, link);
    for (struct waiter *w = TAILQ_FIRST(&batch), *next; w; w = next) {
        struct pending *p = w->request;
        next = TAILQ_NEXT(w, link);
        if (!st->f->stopped && clock_mono_us() - p->began_us < WAIT_MS * UINT64_C(1000) &&
            loop_now_ms(st->f->loop) + RETRY_MS < p->deadline_ms) {
            gate_again(p);
        } else {
            reply_code(&p->reply, RC_SERVICE_NOT_AVAILABLE, "broker group %s: %s",
                       st->f->settings->broker_name, w->cause);
            gate_refused(p);
            gate_end(p);
        }
        free(w);
    }
}
