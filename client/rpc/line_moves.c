/*
 * line_moves.c - the ways of calls between the connections of a line. The drawing is in line.h.
 *
 * Only three functions change where a call is: `line_take_back` takes it out of its list, `line_put_on` sends it on a
 * connection, `line_put_waiting` makes it wait. Only `line_finish` ends it.
 *
 * After a busy answer the line rests, longer each time: what waits goes on waiting, and calls that keep their order
 * wait behind it. Others, which were never refused, still go.
 *
 * Calls that keep their order are careful after a refusal: a single one leaves (`probe`), and the others when it was
 * taken. If two left, a Java broker could refuse the first and store the second.
 *
 * A refusal by a quota begins a slow start, as in TCP: each call that succeeds widens the window by one. Otherwise the
 * whole backlog would be sent and refused after every rest, and load the broker that the quota is meant to protect.
 * The refusal of a full topic (common/protocol/full_topic.h) does the same, but ends its call without a rest.
 */
#include <stdio.h>
#include <sys/param.h>

#include "client/rpc/line_private.h"
#include "common/auth/credentials.h"

#define LINE_REST_MAX_MS  640u
#define LINE_PROBE_MIN_MS 25u /* else the last moments of a send would go from replica to replica */
#define LINE_RETURN_MS    50u /* from a failure until the line returns to a leader that is still connected */
/* In a frame whose header is binary: length 4, form and header length 4, code 2, language 1, version 2, opaque 4. */
#define FLAG_AT 17u

/* ---- where a call is ---- */

static struct call_list *list_of(struct line *l, const struct call *c)
{
    if (c->via)
        return c->flags & CALL_ONEWAY ? &c->via->writing : &c->via->in_flight;
    return c->flags & CALL_IN_ORDER ? &l->queued : &l->waiting;
}

void line_take_back(struct line *l, struct call *c)
{
    TAILQ_REMOVE(list_of(l, c), c, link_entry);
    if (c->via && c->flags & CALL_IN_ORDER)
        turns_return(&c->turn);
    c->via = NULL;
    if (l->probe == c)
        l->probe = NULL;
}

void line_put_waiting(struct line *l, struct call *c)
{
    TAILQ_INSERT_TAIL(list_of(l, c), c, link_entry);
}

void line_forget(struct line *l, struct call *c)
{
    TAILQ_REMOVE(list_of(l, c), c, link_entry);
    if (c->flags & CALL_IN_ORDER)
        turns_quit(&c->turn);
    c->via = NULL;
    if (l->probe == c)
        l->probe = NULL;
    call_table_remove(&l->calls, c);
    buf_unref(c->frame);
    c->frame = NULL;
}

void line_finish(struct line *l, struct call *c, int err, const struct remoting_cmd *answer)
{
    if (l->probe == c && err == 0)
        l->careful = false;
    if (l->window > 0 && c->flags & CALL_IN_ORDER && err == 0)
        l->window++;
    line_forget(l, c);
    c->done(c, err, answer);
}

uint32_t line_probe_ms(const struct call *c)
{
    if (!(c->flags & CALL_IN_ORDER) || c->via->line->link_count < 2 || c->deadline_ms <= c->sent_ms)
        return 0;
    uint64_t share_ms = (c->deadline_ms - c->sent_ms) / 2;
    if (share_ms >= c->answer_ms)
        return 0;
    return share_ms / 2 > LINE_PROBE_MIN_MS ? (uint32_t)(share_ms / 2) : LINE_PROBE_MIN_MS;
}

uint64_t line_due_of(const struct call *c)
{
    if (!c->via || c->answer_ms == 0)
        return c->deadline_ms;
    uint32_t probe_ms = line_probe_ms(c);
    return MIN(c->sent_ms + (probe_ms > 0 ? probe_ms : c->answer_ms), c->deadline_ms);
}

void line_sweep_at(struct line *l, uint64_t due_ms)
{
    uint64_t now_ms = loop_now_ms(l->loop);
    if (due_ms >= l->sweep_due_ms)
        return;
    l->sweep_due_ms = due_ms;
    timer_start(&l->sweep, due_ms > now_ms ? (uint32_t)(due_ms - now_ms) : 1);
}

void line_connect(struct link *k)
{
    if (k->conn)
        return;
    k->line->limits.tls = credentials_tls(credentials_of(k->line->loop));
    k->conn = conn_connect(k->line->loop, k->host, k->port, k->line->conn_ops, &k->line->limits, NULL);
    conn_set_data(k->conn, k);
    k->queued_bytes = 0;
    k->term = 0;
    k->asked = false;
}

void line_write(struct link *k, struct buf *frame)
{
    line_connect(k);
    frame = credentials_sign(credentials_of(k->line->loop), frame);
    k->queued_bytes += frame->len;
    conn_write_buf(k->conn, frame);
}

void line_look_later(struct line *l, uint32_t ms)
{
    if (l->look_set)
        return;
    l->look_set = true;
    timer_start(&l->look, ms);
}

void line_put_on(struct link *k, struct call *c)
{
    struct line *l = k->line;
    TAILQ_REMOVE(list_of(l, c), c, link_entry);
    c->via = k;
    c->sent_ms = loop_now_ms(l->loop);
    c->attempts++;
    c->lost = false;
    TAILQ_INSERT_TAIL(list_of(l, c), c, link_entry);
    if (c->flags & CALL_IN_ORDER) {
        turns_leave(&c->turn, k->way);
        l->behind_full_topic = false;
        if (!(c->flags & CALL_ONEWAY))
            put_be32(c->frame->data + FLAG_AT,
                     l->chain << REMOTING_CHAIN_SHIFT | (c->attempts > 1 ? REMOTING_AGAIN : 0));
    }
    line_write(k, buf_ref(c->frame));
    if (c->flags & CALL_ONEWAY) {
        c->written_at = k->queued_bytes;
        line_look_later(k->line, 0); /* the next turn: the end of this one writes */
    } else {
        line_sweep_at(k->line, line_due_of(c));
    }
}

/* ---- failures ---- */

void line_note_failure(struct link *k, int32_t code, struct str remark)
{
    struct failure *f = &k->line->last;
    f->code = code;
    snprintf(f->address, sizeof f->address, "%.*s", (int)sizeof f->address - 1, k->address);
    snprintf(f->remark, sizeof f->remark, "%.*s", (int)remark.len, remark.len > 0 ? remark.p : "");
}

void line_time_out(struct line *l, struct call *c)
{
    if (c->last.address[0] == '\0')
        c->last = l->last;
    line_finish(l, c, ERR_TIMEOUT, NULL);
}

void line_tell_trouble(struct line *l)
{
    if (!l->leader_look_set)
        timer_start(&l->leader_look, LINE_RETURN_MS);
    l->leader_look_set = true;
    if (l->ops && l->ops->on_trouble)
        l->ops->on_trouble(l->user);
}

static void retry_later(struct line *l)
{
    if (l->retry_set)
        return;
    l->retry_set = true;
    timer_start(&l->retry, LINE_PAUSE_MS);
}

static bool is_shunned(const struct link *k)
{
    return k->shunned_until_ms != 0 && loop_now_ms(k->line->loop) < k->shunned_until_ms;
}

bool line_trusts_nobody(const struct line *l)
{
    for (uint32_t i = 0; i < l->link_count; i++)
        if (!is_shunned(l->links[i]))
            return false;
    return l->link_count > 0;
}

/* The replica whose last failure is longest ago; NULL when all are shunned, or failed within LINE_PAUSE_MS. */
static struct link *best_link(struct line *l)
{
    struct link *best = NULL;
    for (uint32_t i = 0; i < l->link_count; i++)
        if (!is_shunned(l->links[i]) && (!best || l->links[i]->failed_ms < best->failed_ms))
            best = l->links[i];
    if (!best || (best->failed_ms != 0 && loop_now_ms(l->loop) - best->failed_ms < LINE_PAUSE_MS))
        return NULL;
    return best;
}

void line_mark_failed(struct line *l, struct link *k)
{
    k->failed_ms = loop_now_ms(l->loop);
    if (l->current != k)
        return;
    struct link *best = best_link(l);
    if (best)
        l->current = best;
}

/* Where calls go now. NULL: all replicas have just failed, and retry_later has been called. */
struct link *line_choose_link(struct line *l)
{
    struct link *k = l->current;
    if (k && (is_shunned(k) || (k->failed_ms != 0 && loop_now_ms(l->loop) - k->failed_ms < LINE_PAUSE_MS)))
        k = best_link(l);
    if (k)
        l->current = k;
    else
        retry_later(l);
    return k;
}

void line_send_waiting(struct line *l)
{
    if (l->rests || (TAILQ_EMPTY(&l->waiting) && TAILQ_EMPTY(&l->queued)))
        return;
    struct link *k = line_choose_link(l);
    if (!k)
        return;
    struct call *c;
    while ((c = TAILQ_FIRST(&l->waiting)))
        line_put_on(k, c);
    struct turn *t;
    while (!l->probe && (l->window == 0 || l->turns.flying < l->window) &&
           (t = turns_next(&l->turns, k->way))) {
        c = (struct call *)((char *)t - offsetof(struct call, turn));
        line_put_on(k, c);
        if (l->careful)
            l->probe = c;
    }
}

/* This replica is too busy; or it leads and still cannot, because its disk is full. Or it does not lead and knows no
 * better answer, as followers of Java brokers do: so ask who leads, and try the next one. */
void line_rest(struct line *l, const struct link *busy)
{
    for (uint32_t i = 0; l->current == busy && i < l->link_count; i++)
        if (l->links[i] == busy)
            l->current = l->links[(i + 1) % l->link_count];
    if (l->rests)
        return;
    l->rests = true;
    timer_start(&l->rest, l->rest_ms);
    l->rest_ms = l->rest_ms * 2 < LINE_REST_MAX_MS ? l->rest_ms * 2 : LINE_REST_MAX_MS;
    line_tell_trouble(l);
}

void line_move_calls(struct line *l, struct link *from)
{
    struct call *c, *before;
    for (c = TAILQ_LAST(&from->in_flight, call_list); c; c = before) {
        before = TAILQ_PREV(c, call_list, link_entry);
        c->lost = c->flags & CALL_ONCE;
        if (c->lost)
            continue;
        line_take_back(l, c);
        TAILQ_INSERT_HEAD(list_of(l, c), c, link_entry);
    }
    while ((c = TAILQ_FIRST(&from->writing))) {
        line_take_back(l, c);
        line_put_waiting(l, c);
        line_sweep_at(l, c->deadline_ms);
    }
    /* `done` may send again, over this very link: those calls stand behind the lost ones. */
    while ((c = TAILQ_FIRST(&from->in_flight)) && c->lost)
        line_finish(l, c, ERR_IO, NULL);
    line_send_waiting(l);
}

void line_lost_link(struct link *k, const char *why)
{
    struct line *l = k->line;
    struct call *c;
    line_note_failure(k, 0, str_of(why));
    TAILQ_FOREACH(c, &k->in_flight, link_entry)
        c->last = l->last;
    k->conn = NULL;
    line_mark_failed(l, k);
    line_tell_trouble(l);
    line_move_calls(l, k);
}

void line_cut_link(struct link *k)
{
    if (!k->conn)
        return;
    conn_set_data(k->conn, NULL);
    conn_close(k->conn);
    k->conn = NULL;
}
