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

static void on_frame(struct conn *conn, const uint8_t *frame, size_t len)
{
    struct carried *c = conn_data(conn);
    struct carrier *carrier = c->carrier;
    bool has_note = carrier->write_note && !conn->limits.unframed;
    size_t note_len = has_note ? carrier->write_note(frame, len, carrier->note, sizeof carrier->note) : 0;
    struct report *report = report_on(c, REPORT_FRAME, note_len + len);
    report->frame.note_len = (uint32_t)note_len;
    report->frame.len = (uint32_t)len;
    memcpy(report->data, carrier->note, note_len);
    memcpy(report->data + note_len, frame, len);
    c->told_read_ms = conn_last_read_ms(conn);
}

static void on_progress(struct conn *conn)
{
    struct carried *c = conn_data(conn);
    size_t waiting_bytes = conn_waiting_bytes(conn);
    uint64_t taken_bytes = c->given_bytes > waiting_bytes ? c->given_bytes - waiting_bytes : 0;
    if (taken_bytes <= c->told_taken_bytes && conn_last_read_ms(conn) == c->told_read_ms)
        return;
    if (taken_bytes > c->told_taken_bytes)
        c->told_taken_bytes = taken_bytes;
    c->told_read_ms = conn_last_read_ms(conn);
    struct report *report = side_notice(c->carrier->side, REPORT_PROGRESS, sizeof *report);
    report->id = c->id;
    report->progress.taken_bytes = c->told_taken_bytes;
    report->progress.last_read_ms = c->told_read_ms;
}

static void on_too_long(struct conn *conn)
{
    struct carried *c = conn_data(conn);
    c->awaits_raise = true;
    conn_pause(conn, true);
    report_on(c, REPORT_TOO_LONG, 0)->frame_max_bytes = conn->limits.frame_max_bytes;
}

static void on_close(struct conn *conn, int why)
{
    struct carried *c = conn_data(conn);
    if (!c)
        return; /* by ORDER_CLOSE */
    c->conn = NULL;
    struct report *report = report_on(c, REPORT_CLOSED, 0);
    report->closed.why = why;
    report->closed.cause = conn->cause;
}

/* ---- orders ---- */

static void carry(struct carried *c)
{
    static const struct conn_ops ops = {.on_frame = on_frame, .on_close = on_close};
    static const struct carried_ops carried_ops = {.on_progress = on_progress, .on_too_long = on_too_long};
    c->conn->ops = &ops;
    c->conn->carried = &carried_ops;
    conn_set_data(c->conn, c);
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

/* What the program wrote in an earlier turn must be offered to the kernel, as on its own loop, also when both orders
 * reach the thread together. */
static void close_for_good(struct carried *c)
{
    if (c->conn) {
        conn_flush(c->conn);
        conn_close(c->conn);
        conn_set_data(c->conn, NULL);
    }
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
    if (letter->kind == ORDER_WRITE)
        write_all(c, &order->out);
    else if (letter->kind == ORDER_CARRY)
        carry(c);
    else if (letter->kind == ORDER_CLOSE)
        close_for_good(c);
    else if (c->conn)
        steer(c, letter->kind, order);
}
