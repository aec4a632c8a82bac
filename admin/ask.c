/* ask.c - see admin/ask.h. */
#include "admin/ask.h"

#include <stdlib.h>

#include "admin/bulkhead.h"
#include "client/base/denial.h"
#include "common/base/clock.h"
#include "common/base/mem.h"
#include "common/protocol/codes.h"

#define ASK_CONNECT_MS 3000u
#define ASK_TURN_MS    50u

struct asker {
    struct loop *loop;
    uint32_t timeout_ms;
    uint64_t end_ms;
    struct bulkhead *bulkhead; /* NULL: none is needed */
    ask_filter *passes;        /* NULL: all do */
    void *passes_arg;
    bool denied; /* the last question */
    uint32_t count;
    struct caller *callers[ASK_ADDRESSES_MAX];
};

struct asking {
    bool done;
    int err;
    struct answer *out;
};

struct asker *asker_new(struct loop *loop)
{
    struct asker *a = mem_new(1, sizeof *a);
    a->loop = loop;
    a->timeout_ms = ASK_TIMEOUT_MS;
    a->end_ms = UINT64_MAX;
    return a;
}

void asker_free(struct asker *a)
{
    if (!a)
        return;
    for (uint32_t i = 0; i < a->count; i++)
        caller_free(a->callers[i]);
    free(a);
}

void asker_close(struct asker *a, const char *address)
{
    for (uint32_t i = 0; i < a->count; i++) {
        if (strcmp(caller_address(a->callers[i]), address) == 0) {
            caller_free(a->callers[i]);
            a->callers[i] = a->callers[--a->count];
            return;
        }
    }
}

void asker_wait_for(struct asker *a, uint32_t timeout_ms)
{
    a->timeout_ms = timeout_ms;
}

void asker_limit(struct asker *a, uint64_t end_ms, struct bulkhead *bulkhead)
{
    a->end_ms = end_ms;
    a->bulkhead = bulkhead;
}

struct loop *asker_loop(struct asker *a)
{
    return a->loop;
}

void asker_pause(struct asker *a, uint32_t pause_ms)
{
    uint64_t end_ms = clock_mono_ms() + pause_ms;
    for (uint64_t now_ms; (now_ms = clock_mono_ms()) < end_ms;)
        loop_turn(a->loop, (uint32_t)(end_ms - now_ms));
}

bool asker_was_denied(const struct asker *a)
{
    return a->denied;
}

void asker_filter(struct asker *a, ask_filter *passes, void *arg)
{
    a->passes = passes;
    a->passes_arg = arg;
}

struct caller *asker_caller(struct asker *a, const char *address, struct err *err)
{
    for (uint32_t i = 0; i < a->count; i++)
        if (strcmp(caller_address(a->callers[i]), address) == 0)
            return a->callers[i];
    char host[256];
    uint16_t port;
    if (addr_split(str_of(address), host, sizeof host, &port) != 0) {
        err_set(err, ERR_INVALID, "\"%s\" is not an address (host:port)", address);
        return NULL;
    }
    if (a->count ==
        ASK_ADDRESSES_MAX) /* a larger cluster: the further addresses take turns in the last place */
        caller_free(a->callers[--a->count]);
    return a->callers[a->count++] = caller_new(a->loop, host, port, ASK_CONNECT_MS, NULL, NULL);
}

/* ---- answers ---- */

static struct str keep_text(struct buf *texts, struct str s)
{
    struct str kept = {(char *)texts->data + texts->len, s.len};
    if (s.len > 0)
        memcpy(texts->data + texts->len, s.p, s.len);
    texts->len += (uint32_t)s.len;
    return kept;
}

static void keep_answer(struct answer *r, const struct remoting_cmd *cmd)
{
    size_t size = cmd->remark.len + 1;
    for (uint32_t i = 0; i < cmd->field_count; i++)
        size += cmd->fields[i].key.len + cmd->fields[i].value.len;
    memset(r, 0, sizeof *r);
    r->code = cmd->code;
    r->texts = buf_new(size);
    r->remark = keep_text(r->texts, cmd->remark);
    for (uint32_t i = 0; i < cmd->field_count; i++) {
        r->fields[i].key = keep_text(r->texts, cmd->fields[i].key);
        r->fields[i].value = keep_text(r->texts, cmd->fields[i].value);
    }
    r->version = cmd->version;
    r->field_count = cmd->field_count;
    r->body = buf_copy(cmd->body.p, cmd->body.len);
}

void answer_release(struct answer *r)
{
    buf_unref(r->body);
    buf_unref(r->texts);
    memset(r, 0, sizeof *r);
}

struct str answer_str(const struct answer *r, const char *key)
{
    for (uint32_t i = 0; i < r->field_count; i++)
        if (str_is(r->fields[i].key, key))
            return r->fields[i].value;
    return (struct str){NULL, 0};
}

int64_t answer_i64(const struct answer *r, const char *key, int64_t def)
{
    int64_t v;
    return str_to_i64(answer_str(r, key), &v) ? v : def;
}

struct str answer_body(const struct answer *r)
{
    return r->body ? buf_str(r->body) : (struct str){NULL, 0};
}

/* ---- asking ---- */

static void on_answer(void *arg, int err, const struct remoting_cmd *cmd)
{
    struct asking *q = arg;
    q->done = true;
    q->err = err;
    if (err == 0)
        keep_answer(q->out, cmd);
}

int ask(struct asker *a, const char *address, struct remoting_out *out, const void *body, size_t body_len,
        struct answer *answer, struct err *err)
{
    struct asking q = {false, 0, answer};
    struct caller *c = asker_caller(a, address, err);
    memset(answer, 0, sizeof *answer);
    a->denied = false;
    if (!c)
        return err->code;
    if (a->passes && !a->passes(a->passes_arg, address, out, (struct str){body, body_len})) {
        answer->body = buf_copy("{}", 2);
        return 0;
    }
    uint64_t now_ms = clock_mono_ms();
    if (now_ms >= a->end_ms)
        return err_set(err, ERR_TIMEOUT, "no time was left to ask %s", address);
    uint32_t timeout_ms = a->end_ms - now_ms < a->timeout_ms ? (uint32_t)(a->end_ms - now_ms) : a->timeout_ms;
    struct permit permit;
    if (a->bulkhead && !bulkhead_enter(a->bulkhead, &permit, address))
        return err_set(err, ERR_TIMEOUT, "%s has not answered earlier questions yet", address);
    caller_send(c, out, body, body_len, timeout_ms, on_answer, &q);
    /* Connections write at the end of a turn: the first one must not wait for anything. */
    for (uint32_t wait_ms = 0; !q.done; wait_ms = ASK_TURN_MS)
        loop_turn(a->loop, wait_ms);
    if (a->bulkhead)
        bulkhead_leave(a->bulkhead, &permit);
    a->denied = q.err == 0 ? denial_in(answer->code, answer->remark) != 0
                           : q.err == ERR_CLOSED && caller_tls_failed(c);
    if (q.err == ERR_TIMEOUT)
        return err_set(err, q.err, "no answer from %s within %u ms", address, timeout_ms);
    if (q.err == ERR_CLOSED && caller_tls_failed(c))
        return err_set(err, q.err, "no trusted TLS connection to %s: %s", address, caller_why(c));
    if (q.err != 0)
        return err_set(err, q.err, "cannot reach %s: %s", address,
                       q.err == ERR_CLOSED ? caller_why(c) : err_text(q.err));
    if (denial_in(answer->code, answer->remark) != ERR_TLS)
        return 0;
    answer_release(answer);
    asker_close(a, address); /* the server does so too, and the next question would learn only that */
    return err_set(err, ERR_CLOSED,
                   "%s takes TLS only, and no tlsConfigFile or LEDGERMQ_TLS_CONFIG_FILE is given", address);
}

int ask_ok(struct asker *a, const char *address, struct remoting_out *out, const void *body, size_t body_len,
           struct answer *answer, struct err *err)
{
    int rc = ask(a, address, out, body, body_len, answer, err);
    if (rc != 0)
        return rc;
    if (answer->code == RC_SUCCESS)
        return 0;
    rc = err_set(err, ERR_IO, "%s answered %d: %.*s", address, answer->code, (int)answer->remark.len,
                 answer->remark.len > 0 ? answer->remark.p : "");
    answer_release(answer);
    return rc;
}

struct question {
    struct asking asking;
    struct answer answer;
    bool is_abandoned;
};

static void on_later_answer(void *question, int err, const struct remoting_cmd *cmd)
{
    struct question *q = question;
    if (q->is_abandoned)
        free(q);
    else
        on_answer(&q->asking, err, cmd);
}

struct question *ask_begin(struct asker *a, const char *address, struct remoting_out *out)
{
    struct err ignored;
    struct caller *c = asker_caller(a, address, &ignored);
    if (!c || a->bulkhead || a->end_ms != UINT64_MAX ||
        (a->passes && !a->passes(a->passes_arg, address, out, STR(""))))
        return NULL;
    struct question *q = mem_new(1, sizeof *q);
    q->asking.out = &q->answer;
    caller_send(c, out, NULL, 0, a->timeout_ms, on_later_answer, q);
    loop_turn(a->loop, 0); /* The connection writes at the end of a turn. */
    return q;
}

bool ask_finish(struct asker *a, struct question *q, struct answer *answer)
{
    while (!q->asking.done)
        loop_turn(a->loop, ASK_TURN_MS);
    bool is_answered = q->asking.err == 0;
    *answer = q->answer;
    free(q);
    return is_answered;
}

void ask_abandon(struct question *q)
{
    if (q && q->asking.done) {
        answer_release(&q->answer);
        free(q);
    } else if (q) {
        q->is_abandoned = true;
    }
}

int ask_round_ended(int rc, uint32_t attempts, struct err *err)
{
    if (!err || (rc != ERR_CLOSED && rc != ERR_TIMEOUT))
        return rc;
    return err_set(err, rc, "%s (%u attempt%s)", err->text, attempts,
                   attempts == 1 ? "" : "s, one at each address");
}
