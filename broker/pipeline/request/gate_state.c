/* gate_state.c - the states of a request (pending.h): it waits, comes back, or is over. */
#include "broker/pipeline/request/gate_private.h"
#include "common/protocol/codes.h"

/* Requests other than sends may take a quarter of parkMaxBytes, even if sends have taken all of it. */
#define RESERVE_SHARE 4U

/* ---- role ---- */

const struct gate_role *gate_role(const struct gate *g)
{
    return &g->role;
}

bool gate_can_write(const struct gate *g)
{
    return g->role.serving && !dl_node_is_transferring(g->opts.node);
}

bool gate_can_read(const struct gate *g)
{
    return g->role.serving && dl_node_can_read(g->opts.node);
}

/* ---- waiting ---- */

void gate_try_soon(struct gate *g)
{
    g->news = true;
    if (!TAILQ_EMPTY(&g->waiting))
        timer_start(&g->retry, 0);
}

/* Frames that we keep until something happens. Held pulls are small and have a limit of their own (hold.h). */
static bool is_held(const struct pending *p)
{
    return p->state == PENDING_WAITING || (p->state == PENDING_KEPT && !(p->flags & ROW_LONG));
}

/* The record counts as well: for small requests it is the larger part. */
static uint64_t bytes_of(const struct pending *p)
{
    return sizeof *p + p->frame_len;
}

/* Where `p` is counted while it is KEPT, or NULL: a pull that another replica has sent us goes back there. */
static uint64_t *kept_count(struct pending *p)
{
    if (p->state != PENDING_KEPT || (p->flags & ROW_LONG && p->relayed_here))
        return NULL;
    return p->flags & ROW_LONG ? &p->gate->kept_pulls : &p->gate->kept;
}

void gate_set_state(struct pending *p, enum pending_state state)
{
    struct gate *g = p->gate;
    if (is_held(p)) {
        g->held_bytes -= bytes_of(p);
        g->held_send_bytes -= p->flags & ROW_SEND ? bytes_of(p) : 0;
    }
    uint64_t *count = kept_count(p);
    if (count)
        --*count;
    if (p->state == PENDING_WAITING) {
        if (g->next == p)
            g->next = TAILQ_NEXT(p, link);
        TAILQ_REMOVE(&g->waiting, p, link);
        g->waiting_count--;
    }
    p->state = (uint8_t)state;
    if (state == PENDING_WAITING) {
        TAILQ_INSERT_TAIL(&g->waiting, p, link);
        g->waiting_count++;
    }
    if (is_held(p)) {
        g->held_bytes += bytes_of(p);
        g->held_send_bytes += p->flags & ROW_SEND ? bytes_of(p) : 0;
    }
    count = kept_count(p);
    if (count)
        ++*count;
}

void gate_wait(struct pending *p)
{
    struct gate *g = p->gate;
    if (TAILQ_EMPTY(&g->waiting))
        timer_start(&g->retry, GATE_RETRY_MS);
    gate_set_state(p, PENDING_WAITING);
}

bool gate_is_full_for(const struct gate *g, uint32_t flags, uint64_t more_bytes)
{
    uint64_t max_bytes = (uint64_t)g->opts.settings->park_max_bytes;
    if (g->held_bytes + more_bytes <= max_bytes)
        return false;
    return flags & ROW_SEND || g->held_bytes - g->held_send_bytes + more_bytes > max_bytes / RESERVE_SHARE;
}

bool gate_is_full(const struct gate *g, uint64_t more_bytes)
{
    return gate_is_full_for(g, g->handled ? g->handled->flags : 0, more_bytes);
}

void gate_refused(struct pending *p)
{
    if ((p->flags & ROW_SEND) && !p->relayed_here)
        metric_add(&p->gate->counters.sends_refused, 1);
    connection_refused(&p->gate->connections, p);
}

void gate_throttled(struct pending *p)
{
    connection_refused(&p->gate->connections, p);
}

struct reply_to gate_paced_reply(const struct pending *p)
{
    return pacer_reply(&p->gate->pacer, &p->reply);
}

void gate_refuse_full(struct pending *p)
{
    reply_code(&p->reply, RC_SYSTEM_BUSY, "parkMaxBytes (%lld) of requests wait here already",
               (long long)p->gate->opts.settings->park_max_bytes);
    gate_refused(p);
}

/* ---- the end ---- */

void gate_answer_relay(struct gate *g, uint64_t ticket, int err)
{
    g->opts.transport->relay_reply(g->opts.transport->impl, ticket, err, NULL, NULL);
}

void gate_forget(struct pending *p)
{
    struct gate *g = p->gate;
    gate_set_state(p, PENDING_HANDLED);
    if (g->handled == p)
        g->handled = NULL;
    if (p->connection && connection_quit(&g->connections, p))
        gate_try_soon(g);
    pending_free(&g->records, p);
}

void gate_end(struct pending *p)
{
    if (p->relayed_here && p->reply.oneway) /* no answer has told the other replica that it is done */
        gate_answer_relay(p->gate, p->reply.conn_id, 0);
    gate_forget(p);
}

void gate_give_up(struct pending *p, const char *why)
{
    const struct gate_role *role = &p->gate->role;
    p->gate->had_outage |= role->leader == DL_NOBODY;
    if (role->superseded)
        reply_code(&p->reply, RC_SERVICE_NOT_AVAILABLE,
                   "%s: another site was promoted, and this replica is fenced", why);
    else if (role->leader == DL_NOBODY && p->gate->missing[0])
        reply_code(&p->reply, RC_SERVICE_NOT_AVAILABLE, "the group has no leader and waits for %s",
                   p->gate->missing);
    else if (role->leader == DL_NOBODY)
        reply_code(&p->reply, RC_SERVICE_NOT_AVAILABLE, "%s: the group has no leader now", why);
    else
        reply_code(&p->reply, RC_SERVICE_NOT_AVAILABLE, "%s: the leader is n%u", why, role->leader - 1);
    gate_refused(p);
    gate_end(p);
}

bool gate_take_outage(struct gate *g)
{
    bool had_outage = g->had_outage;
    g->had_outage = false;
    return had_outage;
}

void gate_come_back(struct pending *p)
{
    struct gate *g = p->gate;
    if (g->stopped && !p->relayed_here) {
        gate_give_up(p, "this broker ends");
        return;
    }
    /* How long a pull was held does not count: its client is prepared for that. */
    if (p->flags & ROW_LONG)
        p->deadline_ms = loop_now_ms(g->opts.loop) + (uint64_t)g->opts.settings->park_read_ms;
    if (p->turn.flies)
        turns_return(&p->turn);
    p->on_follower = false;
    pending_remake_frame(p);
    bool hands_over = g->role.serving && !gate_can_write(g);
    gate_wait(p);
    if (!hands_over) /* Else a pull that must create its group would be refused again at once, in every turn. */
        gate_try_soon(g);
}
