/*
 * stand_in.c - see stand_in.h.
 *
 * Output gathers in conn->out as on any connection, and the whole queue goes to the thread at the turn's end. It counts
 * as waiting (away_bytes) until the thread reports that the peer has taken it, so the limits on output are
 * checked here, at the moment of writing.
 *
 * A pause reaches the thread late. What it has reported by then is held here, in its order: at most the batches that
 * were under way, and one turn's reading.
 */
#include "common/net/stand_in.h"

#include <string.h>

#include "common/base/mem.h"
#include "common/runtime/loop_internal.h"

struct stand_in {
    struct stand_in_base base; /* what conn.c knows of it */
    struct carrier *carrier;
    struct carried *carried; /* only a name for orders: it is the thread's */
    uint64_t given_bytes;    /* to the thread, since the beginning */
    uint64_t taken_frames;   /* by the program */
    bool socket_paused, socket_closed;
    struct letters held; /* reports that wait for the end of a pause */
    size_t held_at;      /* the next of them */
};

static struct stand_in *stand_in_of(const struct conn *conn)
{
    return (struct stand_in *)conn->stand_in;
}

/* ---- orders ---- */

static struct order *order_for(const struct stand_in *s, enum order_kind kind)
{
    struct order *order = side_order(s->carrier->side, kind, sizeof *order);
    order->carried = s->carried;
    return order;
}

static void flush(struct conn *conn)
{
    struct stand_in *s = stand_in_of(conn);
    if (s->socket_closed || conn->out.bytes == 0) {
        outq_release(&conn->out);
        return;
    }
    s->given_bytes += conn->out.bytes;
    conn->stand_in->away_bytes += conn->out.bytes;
    order_for(s, ORDER_WRITE)->out = conn->out;
    conn->out = (struct outq){0};
}

static void *submit(struct conn *conn, conn_task_fn task, size_t len)
{
    struct stand_in *s = stand_in_of(conn);
    if (s->socket_closed)
        return NULL;
    if (conn->out.bytes > 0)
        flush(conn);
    s->given_bytes += len;
    s->base.away_bytes += len;
    struct task_order *order = side_order(s->carrier->side, ORDER_TASK, sizeof *order + len);
    order->carried = s->carried;
    order->task = task;
    return order->data;
}

void *conn_new_note_context(struct conn *conn, size_t len)
{
    if (conn->state == CONN_CLOSED)
        return NULL;
    struct note_context context = {mem_new(1, len), len};
    order_for(stand_in_of(conn), ORDER_CONTEXT)->context = context;
    return context.data;
}

static bool takes_reports(const struct conn *conn)
{
    return conn->state == CONN_OPEN && (!conn->paused || conn->draining);
}

/* The socket stays paused until all that is held has been handed out. Else a program that takes one frame at a time
 * would let more in with each of them. */
static void pace_socket(struct conn *conn)
{
    struct stand_in *s = stand_in_of(conn);
    bool paused = conn->paused || s->held.count > 0;
    if (conn->state == CONN_OPEN && paused != s->socket_paused)
        order_for(s, ORDER_PAUSE)->paused = s->socket_paused = paused;
}

/* The program has paused, resumed or begun to close, perhaps between two turns. */
static void steer(struct conn *conn)
{
    struct stand_in *s = stand_in_of(conn);
    if (conn->draining) {
        flush(conn);
        order_for(s, ORDER_DRAIN);
    } else {
        pace_socket(conn);
    }
    if (s->held.count > 0 && takes_reports(conn))
        event_active(&conn->ev_read, EV_READ, 0);
    loop_again(conn_loop(conn));
}

static void prioritize(struct conn *conn)
{
    order_for(stand_in_of(conn), ORDER_PRIORITIZE);
}

static void end(struct conn *conn)
{
    struct stand_in *s = stand_in_of(conn);
    event_del(&conn->ev_read);
    order_for(s, ORDER_CLOSE)->taken_frames = s->taken_frames;
    s->base.away_bytes = 0;
    s->carrier->conns--;
}

/* Not in `end`: the program may close the connection while it looks at a frame that is held. */
static void release(struct conn *conn)
{
    struct stand_in *s = stand_in_of(conn);
    letters_release(&s->held);
    free(s);
}

/* ---- reports ---- */

static void deliver(struct conn *conn, const struct letter *letter)
{
    struct stand_in *s = stand_in_of(conn);
    const struct report *report = (const void *)letter->data;
    if (letter->kind == REPORT_CLOSED) {
        conn->cause = report->closed.cause;
        conn_end(conn, report->closed.why);
    } else if (conn->draining) {
        return;
    } else if (letter->kind == REPORT_FRAME) {
        s->taken_frames++;
        s->base.note = report->frame.note_len > 0 ? report->data : NULL;
        conn->ops->on_frame(conn, report->data + report->frame.note_len, report->frame.len);
        s->base.note = NULL;
    } else if (conn->limits.frame_max_bytes > report->too_long.frame_max_bytes) {
        order_for(s, ORDER_RAISE)->frame_max_bytes = conn->limits.frame_max_bytes;
    } else {
        conn_refuse_frame(conn, ERR_TOO_LARGE, report->too_long.cause);
    }
}

static void weigh_held(struct conn *conn)
{
    conn->stand_in->held_bytes = stand_in_of(conn)->held.cap;
    conn_check_weight(conn);
}

static void on_resumed(evutil_socket_t fd, short what, void *arg)
{
    (void)fd, (void)what;
    struct conn *conn = arg;
    struct stand_in *s = stand_in_of(conn);
    loop_woke(conn_loop(conn));
    while (takes_reports(conn) && s->held_at < s->held.len)
        deliver(conn, letters_next(&s->held, &s->held_at));
    if (s->held_at == s->held.len) {
        letters_release(&s->held);
        s->held_at = 0;
        pace_socket(conn);
        weigh_held(conn);
    }
}

static void progress(struct conn *conn, const struct report *report)
{
    conn->stand_in->away_bytes = stand_in_of(conn)->given_bytes - report->progress.taken_bytes;
    if (report->progress.last_read_ms > conn->last_read_ms)
        conn->last_read_ms = report->progress.last_read_ms;
    conn_check_weight(conn);
}

/* A peer that closes in good order, or sends a bad length, does so behind its earlier frames. */
static bool keeps_its_place(const struct letter *letter)
{
    const struct report *report = (const void *)letter->data;
    return letter->kind != REPORT_CLOSED || report->closed.why == ERR_CLOSED ||
           report->closed.why == ERR_MALFORMED;
}

void stand_in_hear(struct loop *loop, struct letter *letter)
{
    const struct report *report = (const void *)letter->data;
    struct conn *conn = conn_by_id(loop, report->id);
    if (!conn)
        return;
    struct stand_in *s = stand_in_of(conn);
    if (letter->kind == REPORT_PROGRESS) {
        progress(conn, report);
        return;
    }
    if (letter->kind == REPORT_FRAME) {
        conn->last_read_ms = loop_now_ms(loop);
    } else if (letter->kind == REPORT_CLOSED) {
        s->socket_closed = true;
        conn->stand_in->away_bytes = 0;
    }
    if ((s->held.count > 0 || !takes_reports(conn)) && keeps_its_place(letter)) {
        memcpy(letters_add(&s->held, letter->kind, letter->len), letter->data, letter->len);
        weigh_held(conn);
    } else {
        deliver(conn, letter);
    }
}

void stand_in_open(struct listener *l, struct conn *socket, struct carrier *carrier)
{
    static const struct stand_in_ops ops = {flush, submit, steer, prioritize, end, release};
    struct conn *conn = conn_new_like(socket, l);
    struct stand_in *s = mem_new(1, sizeof *s);
    *s = (struct stand_in){.base.ops = &ops, .carrier = carrier, .carried = mem_new(1, sizeof *s->carried)};
    *s->carried = (struct carried){.carrier = carrier, .conn = socket, .id = conn_id(conn)};
    socket->listener = l; /* for all_max_bytes */
    socket->user = l->user;
    conn->stand_in = &s->base;
    ENSURE(event_assign(&conn->ev_read, loop_base(conn_loop(conn)), -1, 0, on_resumed, conn) == 0);
    carrier->conns++;
    order_for(s, ORDER_CARRY);
    if (conn->ops->on_open)
        conn->ops->on_open(conn);
}
