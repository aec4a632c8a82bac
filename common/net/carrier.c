/* carrier.c - see carrier.h. All of it runs on the network thread, where the connections are ordinary ones. */
#include "common/net/carrier.h"

#include <string.h>

#include "common/base/mem.h"

/* ---- reports ---- */

static struct report *report_on(const struct carried *c, enum report_kind kind, size_t data_len)
{
    struct report *report = side_report(c->carrier->side, kind, sizeof *report + data_len);
    report->id = c->id;
    return report;
}

static void report_frame(struct carried *c, struct str note, struct str head, struct str rest)
{
    struct report *report = report_on(c, REPORT_FRAME, note.len + head.len + rest.len);
    report->frame.note_len = (uint32_t)note.len;
    report->frame.len = (uint32_t)(head.len + rest.len);
    copy_to(copy_to(copy_to(report->data, note), head), rest);
    c->told_frames++;
    c->told_read_ms = conn_last_read_ms(c->conn);
}

static void on_frame(struct conn *conn, const uint8_t *frame, size_t len)
{
    struct carrier *carrier = conn->link->carrier;
    bool has_note = carrier->write_note && !conn->limits.unframed;
    size_t note_len = has_note ? carrier->write_note(conn->link->context.data, frame, len, carrier->note,
                                                     sizeof carrier->note)
                               : 0;
    report_frame(conn->link, (struct str){(const char *)carrier->note, note_len},
                 (struct str){(const char *)frame, len}, STR(""));
}

/* Tasks may write more or less than they were given, so the count of taken bytes may fall, and even wrap around. */
static uint64_t taken_bytes(const struct carried *c)
{
    return c->given_bytes - conn_waiting_bytes(c->conn);
}

static void report_progress(struct carried *c)
{
    c->told_taken_bytes = taken_bytes(c);
    c->told_read_ms = conn_last_read_ms(c->conn);
    struct report *report = side_notice(c->carrier->side, REPORT_PROGRESS, sizeof *report);
    report->id = c->id;
    report->progress.taken_bytes = c->told_taken_bytes;
    report->progress.last_read_ms = c->told_read_ms;
}

/* A layer may report that it holds what a task was given. The loop must not count those bytes as waiting, too. */
static void pass_up(struct conn *conn, struct str head, struct str rest)
{
    struct carried *c = conn->link;
    if (!c)
        return;
    if (taken_bytes(c) != c->told_taken_bytes)
        report_progress(c);
    report_frame(c, STR(""), head, rest);
}

static void on_progress(struct conn *conn)
{
    struct carried *c = conn->link;
    if (!conn->dirty && (taken_bytes(c) != c->told_taken_bytes || conn_last_read_ms(conn) != c->told_read_ms))
        report_progress(c);
}

static void on_too_long(struct conn *conn)
{
    struct carried *c = conn->link;
    c->awaits_raise = true;
    conn_pause(conn, true);
    struct report *report = report_on(c, REPORT_TOO_LONG, 0);
    report->too_long.frame_max_bytes = conn->limits.frame_max_bytes;
    report->too_long.cause = conn_other_protocol(conn);
}

static void on_close(struct conn *conn, int why)
{
    if (conn->limits.thread_ops)
        conn->limits.thread_ops->on_close(conn, why);
    struct carried *c = conn->link;
    if (!c)
        return; /* by ORDER_CLOSE */
    c->conn = NULL;
    struct report *report = report_on(c, REPORT_CLOSED, 0);
    report->closed.why = why;
    report->closed.cause = conn->cause;
}

static void on_layer_open(struct conn *conn)
{
    conn->limits.thread_ops->on_open(conn);
}

static void on_layer_input(struct conn *conn, const uint8_t *bytes, size_t len)
{
    conn->limits.thread_ops->on_frame(conn, bytes, len);
}

/* ---- orders ---- */

static void carry(struct carried *c)
{
    static const struct carried_ops carried_ops = {on_progress, on_too_long, pass_up};
    static const struct conn_ops ops = {.on_frame = on_frame, .on_close = on_close};
    static const struct conn_ops layered_ops = {on_layer_input, on_layer_open, on_close};
    c->conn->ops = c->conn->limits.thread_ops ? &layered_ops : &ops;
    c->conn->carried = &carried_ops;
    c->conn->link = c;
    c->conn->limits.threads = NULL;
    conn_enter(c->conn, net_of(side_loop_loop(c->carrier->side)));
}

static void write_all(struct carried *c, struct outq *out)
{
    c->given_bytes += out->bytes;
    if (c->conn)
        conn_write_queue(c->conn, out);
    else
        outq_release(out);
}

static void run_task(const struct task_order *order, size_t len)
{
    struct carried *c = order->carried;
    c->given_bytes += len;
    if (c->conn && conn_is_open(c->conn))
        order->task(c->conn, order->data, len);
    if (c->conn && c->conn->state == CONN_OPEN)
        on_progress(c->conn);
}

/* A context may hold a key. */
static void replace_context(struct carried *c, struct note_context context)
{
    if (c->context.data)
        explicit_bzero(c->context.data, c->context.len);
    free(c->context.data);
    c->context = context;
}

/* What the program wrote in an earlier turn must be offered to the kernel, as on its own loop, also when both orders
 * reach the thread together.
 *
 * On the loop, requests that come during a pause stay with the kernel, which then resets the connection. Java 4.9
 * depends on that, because it does not notice an orderly close. So the same happens if this thread has read them. */
static void close_for_good(struct carried *c, uint64_t taken_frames)
{
    struct conn *conn = c->conn;
    if (conn) {
        conn_flush(conn);
        if (conn->fd >= 0 && c->paused && (c->told_frames > taken_frames || conn->in.len > 0))
            conn_reset_on_close(conn->fd);
        conn_close(conn);
        conn->link = NULL;
    }
    replace_context(c, (struct note_context){0});
    free(c);
}

static void steer(struct carried *c, enum order_kind kind, const struct order *order)
{
    if (kind == ORDER_DRAIN) {
        conn_close_after_write(c->conn);
    } else if (kind == ORDER_PAUSE) {
        c->paused = order->paused;
    } else {
        c->awaits_raise = false;
        conn_raise_frame_max(c->conn, order->frame_max_bytes);
    }
    conn_pause(c->conn, c->paused || c->awaits_raise);
}

void carrier_obey(void *arg, struct letter *letter)
{
    (void)arg;
    struct order *order = (void *)letter->data;
    struct carried *c = order->carried;
    if (letter->kind == ORDER_TASK)
        run_task((const void *)letter->data, letter->len - sizeof(struct task_order));
    else if (letter->kind == ORDER_WRITE)
        write_all(c, &order->out);
    else if (letter->kind == ORDER_CONTEXT)
        replace_context(c, order->context);
    else if (letter->kind == ORDER_CARRY)
        carry(c);
    else if (letter->kind == ORDER_CLOSE)
        close_for_good(c, order->taken_frames);
    else if (c->conn && letter->kind == ORDER_PRIORITIZE)
        conn_prioritize(c->conn);
    else if (c->conn)
        steer(c, letter->kind, order);
}
