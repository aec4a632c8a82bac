/*
 * caller.c - requests out, answers in, matched by opaque.
 *
 * Pending requests live in a table indexed by the low bits of their opaque: as the opaques are ours to
 * choose, one whose place is taken is skipped, so places never collide; the table doubles when half full. A
 * binary heap of opaques orders the deadlines, and one timer is set for the earliest. One request ends in
 * `finish`, all that are left on a lost connection in `fail_all`, so each callback is called once.
 *
 * A connection can be dead without anybody saying so: a firewall has forgotten it, or the other machine has lost its
 * power. TCP would go on trying for a quarter of an hour. So a request that ends without an answer, while nothing at
 * all was read since it was sent, ends the connection as well, and the next request makes a new one.
 *
 * Callbacks may send again or free the caller. `busy` counts the callers of callbacks on the stack; the
 * memory goes when it is 0.
 */
#include "common/rpc/caller.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/auth/credentials.h"
#include "common/base/log.h"
#include "common/base/mem.h"
#include "common/net/resolve.h"

#define CALLER_TABLE_FIRST     64u
#define CALLER_OUT_MAX_BYTES   (64u * 1024 * 1024)
#define CALLER_LOG_EVERY_MS    1000u
#define CALLER_FRAME_MIN_BYTES 8u

struct pending {
    caller_fn fn; /* NULL: free place */
    void *arg;
    uint64_t sent_ms, due_ms;
    uint64_t heard; /* caller's, when it was sent */
    uint32_t opaque;
    uint32_t heap_at; /* where heap[] names it */
};
struct ended {
    caller_fn fn;
    void *arg;
    int err;
};

struct caller {
    struct loop *loop;
    const struct caller_ops *ops;
    void *user;
    uint16_t port;
    struct conn_limits limits;
    struct conn *conn; /* NULL: the next request connects */
    const char *why;   /* the last one ended, in words */
    bool tls_failed;   /* and whether TLS was the reason */
    uint64_t heard;    /* frames read, ever */
    bool up, freed;
    uint32_t busy;
    struct pending *table; /* cap places, a power of two */
    uint32_t *heap;        /* opaques; heap[0] has the earliest deadline */
    uint32_t cap, count, next_opaque;
    struct timer timer;
    uint64_t timer_due_ms; /* UINT64_MAX: not set */
    struct ended *ended;   /* of a lost connection, callbacks from ended_at on are still to be called */
    size_t ended_at, ended_count;
    struct remoting_cmd cmd;
    char host[RESOLVE_HOST_MAX];
    char address[RESOLVE_HOST_MAX + sizeof "[]:65535"];
};

/* ---- the table and its heap ---- */

static struct pending *place_of(const struct caller *c, uint32_t opaque)
{
    return &c->table[opaque & (c->cap - 1)];
}

static uint64_t due_at(const struct caller *c, uint32_t at)
{
    return place_of(c, c->heap[at])->due_ms;
}

static void heap_set(struct caller *c, uint32_t at, uint32_t opaque)
{
    c->heap[at] = opaque;
    place_of(c, opaque)->heap_at = at;
}

static void heap_up(struct caller *c, uint32_t at)
{
    uint32_t opaque = c->heap[at];
    uint64_t due_ms = due_at(c, at);
    for (; at > 0 && due_at(c, (at - 1) / 2) > due_ms; at = (at - 1) / 2)
        heap_set(c, at, c->heap[(at - 1) / 2]);
    heap_set(c, at, opaque);
}

static void heap_down(struct caller *c, uint32_t at)
{
    uint32_t opaque = c->heap[at];
    uint64_t due_ms = due_at(c, at);
    for (;;) {
        uint32_t child = 2 * at + 1;
        if (child >= c->count)
            break;
        if (child + 1 < c->count && due_at(c, child + 1) < due_at(c, child))
            child++;
        if (due_at(c, child) >= due_ms)
            break;
        heap_set(c, at, c->heap[child]);
        at = child;
    }
    heap_set(c, at, opaque);
}

static void grow(struct caller *c)
{
    uint32_t cap = c->cap == 0 ? CALLER_TABLE_FIRST : c->cap * 2;
    struct pending *table = mem_new(cap, sizeof *table);
    /* Two requests that had places of their own keep them: numbers that differ in some low bits
     * still differ with one bit more. */
    for (uint32_t i = 0; i < c->cap; i++)
        if (c->table[i].fn)
            table[c->table[i].opaque & (cap - 1)] = c->table[i];
    free(c->table);
    c->table = table;
    c->cap = cap;
    c->heap = mem_resize(c->heap, cap, sizeof *c->heap);
}

static uint32_t take_opaque(struct caller *c)
{
    uint32_t opaque = c->next_opaque;
    c->next_opaque = (opaque + 1) & INT32_MAX;
    return opaque;
}

static uint32_t pending_add(struct caller *c, caller_fn fn, void *arg, uint64_t due_ms)
{
    if (2 * (c->count + 1) > c->cap)
        grow(c);
    uint32_t opaque = take_opaque(c);
    while (place_of(c, opaque)->fn)
        opaque = take_opaque(c);
    *place_of(c, opaque) = (struct pending){.fn = fn,
                                            .arg = arg,
                                            .sent_ms = loop_now_ms(c->loop),
                                            .due_ms = due_ms,
                                            .heard = c->heard,
                                            .opaque = opaque,
                                            .heap_at = c->count};
    c->heap[c->count] = opaque;
    heap_up(c, c->count++);
    return opaque;
}

static void pending_remove(struct caller *c, struct pending *p)
{
    uint32_t at = p->heap_at, last = c->heap[--c->count];
    p->fn = NULL;
    if (at == c->count)
        return;
    heap_set(c, at, last);
    heap_up(c, at);
    heap_down(c, place_of(c, last)->heap_at);
}

/* ---- ends of requests ---- */

static void enter(struct caller *c)
{
    c->busy++;
}

/* The caller may be gone after this. */
static void leave(struct caller *c)
{
    if (--c->busy > 0 || !c->freed)
        return;
    remoting_release(&c->cmd);
    free(c->table);
    free(c->heap);
    free(c->ended);
    free(c);
}

static void finish(struct caller *c, struct pending *p, int err, const struct remoting_cmd *cmd)
{
    caller_fn fn = p->fn;
    void *arg = p->arg;
    pending_remove(c, p);
    fn(arg, err, cmd);
}

/* The connection is lost: end the requests that wait now, but not those which their callbacks send. Those that were
 * due by overdue_ms hear of a time-out. A callback may free the caller; then the others are called inside caller_free,
 * which is why the list belongs to the caller and not to this function. Call between enter and leave. */
static void fail_all(struct caller *c, uint64_t overdue_ms)
{
    c->ended = mem_resize(c->ended, c->ended_count + c->count, sizeof *c->ended);
    for (uint32_t i = 0; i < c->count; i++) {
        struct pending *p = place_of(c, c->heap[i]);
        c->ended[c->ended_count++] =
            (struct ended){p->fn, p->arg, p->due_ms <= overdue_ms ? ERR_TIMEOUT : ERR_CLOSED};
        p->fn = NULL;
    }
    c->count = 0;
    while (c->ended_at < c->ended_count) {
        struct ended e = c->ended[c->ended_at++];
        e.fn(e.arg, e.err, NULL);
    }
    c->ended_at = c->ended_count = 0;
}

static void set_timer(struct caller *c)
{
    uint64_t now_ms = loop_now_ms(c->loop);
    /* The timer may go off too early, when the earliest request was answered meanwhile, and then it is set anew.
     * Moving it with each answer would cost more. */
    if (c->count == 0 || due_at(c, 0) >= c->timer_due_ms)
        return;
    c->timer_due_ms = due_at(c, 0);
    timer_start(&c->timer, c->timer_due_ms > now_ms ? (uint32_t)(c->timer_due_ms - now_ms) : 0);
}

/* ---- the connection ---- */

static void tell_state(struct caller *c, bool up, int why)
{
    if (c->ops && c->ops->on_state)
        c->ops->on_state(c->user, c, up, why);
}

static void on_open(struct conn *conn)
{
    struct caller *c = conn_data(conn);
    if (!c)
        return;
    c->up = true;
    enter(c);
    tell_state(c, true, 0);
    leave(c);
}

/* See fail_all for overdue_ms. Call between enter and leave. */
static void lost(struct caller *c, int why, uint64_t overdue_ms)
{
    c->conn = NULL;
    c->up = false;
    fail_all(c, overdue_ms);
    if (!c->freed)
        tell_state(c, false, why);
}

/* Close it ourselves; on_close will not know us any more. */
static void cut(struct caller *c)
{
    conn_set_data(c->conn, NULL);
    conn_close(c->conn);
}

static void on_close(struct conn *conn, int why)
{
    struct caller *c = conn_data(conn);
    if (!c)
        return;
    c->why = conn_why_text(conn);
    c->tls_failed = conn_tls_failed(conn);
    enter(c);
    lost(c, why, 0);
    leave(c);
}

static void take_answer(struct caller *c)
{
    uint32_t opaque = (uint32_t)c->cmd.opaque;
    struct pending *p = c->count > 0 ? place_of(c, opaque) : NULL;
    if (p && p->fn && p->opaque == opaque)
        finish(c, p, 0, &c->cmd);
    else
        LOG_DEBUG("late answer", "peer=%s opaque=%d code=%d", c->address, c->cmd.opaque, c->cmd.code);
}

static void on_frame(struct conn *conn, const uint8_t *frame, size_t len)
{
    struct caller *c = conn_data(conn);
    if (!c)
        return;
    c->heard++;
    struct err err;
    if (remoting_decode(frame, len, &c->cmd, &err) != 0) {
        LOG_WARN_EVERY(CALLER_LOG_EVERY_MS, "frame refused", "peer=%s cause=\"%s\"", c->address, err.text);
        conn_close(conn);
        return;
    }
    enter(c);
    if (c->cmd.flag & REMOTING_FLAG_RESPONSE)
        take_answer(c);
    else if (c->ops && c->ops->on_request)
        c->ops->on_request(c->user, c, &c->cmd);
    leave(c);
}

static const struct conn_ops caller_conn_ops = {on_frame, on_open, on_close};

/* Nothing has come since the request went out, not even the beginning of some frame. While we still connect,
 * connect_ms decides. */
static bool is_silent(const struct caller *c, const struct pending *p)
{
    return c->up && c->heard == p->heard && conn_last_read_ms(c->conn) <= p->sent_ms;
}

static void on_timer(void *arg)
{
    struct caller *c = arg;
    uint64_t now_ms = loop_now_ms(c->loop);
    c->timer_due_ms = UINT64_MAX;
    enter(c);
    while (!c->freed && c->count > 0 && due_at(c, 0) <= now_ms) {
        struct pending *p = place_of(c, c->heap[0]);
        if (is_silent(c, p)) {
            c->why = "silent";
            c->tls_failed = false;
            cut(c);
            lost(c, ERR_TIMEOUT, now_ms);
        } else {
            finish(c, p, ERR_TIMEOUT, NULL);
        }
    }
    if (!c->freed)
        set_timer(c);
    leave(c);
}

static void connect_now(struct caller *c)
{
    c->limits.tls = credentials_tls(credentials_of(c->loop));
    c->conn = conn_connect(c->loop, c->host, c->port, &caller_conn_ops, &c->limits, NULL);
    conn_set_data(c->conn, c);
}

/* ---- the door ---- */

struct caller *caller_new(struct loop *loop, const char *host, uint16_t port, uint32_t connect_ms,
                          const struct caller_ops *ops, void *user)
{
    struct caller *c = mem_new(1, sizeof *c);
    c->loop = loop;
    c->ops = ops;
    c->user = user;
    c->port = port;
    c->limits = (struct conn_limits){.frame_max_bytes = REMOTING_FRAME_MAX_BYTES,
                                     .frame_min_bytes = CALLER_FRAME_MIN_BYTES,
                                     .out_max_bytes = CALLER_OUT_MAX_BYTES,
                                     .connect_ms = connect_ms};
    snprintf(c->host, sizeof c->host, "%s", host);
    addr_join(c->host, port, c->address, sizeof c->address);
    c->why = err_text(ERR_CLOSED);
    c->timer_due_ms = UINT64_MAX;
    timer_init(&c->timer, loop, on_timer, c);
    return c;
}

void caller_limit_frames(struct caller *c, uint64_t max_bytes)
{
    c->limits.frame_max_bytes =
        max_bytes < REMOTING_FRAME_MAX_BYTES ? (uint32_t)max_bytes : REMOTING_FRAME_MAX_BYTES;
}

void caller_allow_look_up(struct caller *c, uint32_t look_up_ms)
{
    c->limits.look_up_ms = look_up_ms;
}

void caller_free(struct caller *c)
{
    if (!c || c->freed)
        return;
    c->freed = true;
    timer_release(&c->timer);
    if (c->conn)
        cut(c);
    c->conn = NULL;
    c->up = false;
    enter(c);
    fail_all(c, 0);
    leave(c);
}

static void refuse(struct caller *c, int err, caller_fn fn, void *arg)
{
    if (!fn)
        return;
    enter(c);
    fn(arg, err, NULL);
    leave(c);
}

void caller_send(struct caller *c, struct remoting_out *out, const void *body, size_t body_len,
                 uint32_t timeout_ms, caller_fn fn, void *arg)
{
    struct buf *frame;
    if (c->freed) {
        refuse(c, ERR_CLOSED, fn, arg);
        return;
    }
    if (c->count >= CALLER_PENDING_MAX) {
        refuse(c, ERR_BUSY, fn, arg);
        return;
    }
    /* At least 1 ms: a callback that sends again with no time left must not keep the timer going for ever. */
    uint64_t due_ms = loop_now_ms(c->loop) + (timeout_ms > 0 ? timeout_ms : 1);
    uint32_t opaque = fn ? pending_add(c, fn, arg, due_ms) : take_opaque(c);
    out->opaque = (int32_t)opaque;
    if (!fn)
        out->flag |= REMOTING_FLAG_ONEWAY;
    int rc = credentials_encode(credentials_of(c->loop), out, (struct str){body, body_len}, &frame);
    if (rc != 0) {
        LOG_WARN_EVERY(CALLER_LOG_EVERY_MS, "request not encoded", "peer=%s code=%d cause=\"%s\"", c->address,
                       out->code, err_text(rc));
        if (fn)
            pending_remove(c, place_of(c, opaque));
        refuse(c, rc, fn, arg);
        return;
    }
    if (!c->conn)
        connect_now(c);
    conn_write_buf(c->conn, frame);
    if (fn)
        set_timer(c);
}

bool caller_is_up(const struct caller *c)
{
    return c->up;
}

const char *caller_address(const struct caller *c)
{
    return c->address;
}

const char *caller_why(const struct caller *c)
{
    return c->why;
}

bool caller_tls_failed(const struct caller *c)
{
    return c->tls_failed;
}

uint32_t caller_pending(const struct caller *c)
{
    return c->count;
}
