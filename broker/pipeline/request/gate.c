/*
 * gate.c - see gate.h; the states of a request stand in pending.h, the other parts of the gate in gate_private.h.
 *
 * One hop only. A request that another replica sent us is never sent on: if we lead no longer it goes back as "not
 * the leader", and waits where its client is connected. It does not go back while we do lead but cannot handle it yet,
 * for example during a hand-over that may fail: if later ones of the same connection were handled then, it would have
 * been overtaken.
 *
 * What may have been stored is never sent a second time by us: when the connection to the leader is lost after a send
 * was relayed, its client is told that the outcome is unknown.
 */
#include "broker/pipeline/request/gate.h"

#include <stdio.h>

#include "broker/pipeline/request/gate_private.h"
#include "broker/pipeline/request/standby.h"
#include "common/base/mem.h"
#include "common/protocol/codes.h"

#define TURN_MAX 512u /* requests tried in one turn of the loop: a long turn costs the leader its office */

/* ---- handled here ---- */

static bool can_handle(const struct gate *g, uint32_t flags)
{
    if (g->pauses > 0 || (g->current_until_ms == 0 && !(flags & ROW_CLUSTER)))
        return false;
    if (flags & ROW_WRITE && (flags & g->crowded || !gate_can_write(g)))
        return false;
    return (flags & ROW_WRITE && !(flags & ROW_ASKS)) || gate_can_read(g);
}

/* Even a follower that has lost its leader tries the pull. Only an answer can send RocketMQ's clients back to the
 * leader; after an error they ask here again. */
static bool follower_may_try(const struct gate *g, uint32_t flags)
{
    return flags & ROW_FOLLOWER && g->opts.settings->follower_reads && g->role.leader != g->opts.self &&
           !g->ending && !g->stopped && !dl_node_is_passive(g->opts.node);
}

static void handle(struct pending *p, struct request *req, const struct dispatch_row *row)
{
    struct gate *g = p->gate;
    gate_set_state(p, PENDING_HANDLED);
    g->handled = p;
    req->kept = p;
    if (standby_refuses(g->opts.settings, g->opts.state, req))
        gate_refused(p);
    else
        request_serve(req, row);
    if (!g->handled) /* it has ended within */
        return;
    g->handled = NULL;
    if (p->state == PENDING_HANDLED)
        gate_end(p);
    else
        pending_keep_frame(p, req);
}

/* From the beginning, with its frame as it came. */
static void handle_again(struct pending *p)
{
    /* The request may end, and it with it, while its handler reads it. */
    struct buf *frame = buf_ref(p->typed ? p->typed->memory : p->frame);
    struct request req = {.frame = {(const char *)frame->data, frame->len},
                          .typed = p->typed,
                          .handle = p->handle,
                          .identity = p->identity,
                          .client = p->client,
                          .reply = p->reply,
                          .repeated = p->repeated,
                          .kept = p};
    int rc = dispatch_request(p->gate->opts.dispatch, &req);
    ENSURE(rc == 0); /* it was read before */
    buf_unref(frame);
}

struct pending *gate_keep(const struct request *req)
{
    struct pending *p = req->kept;
    ENSURE(p && p->state == PENDING_HANDLED);
    gate_set_state(p, PENDING_KEPT);
    if (!(p->flags & ROW_LONG)) /* most pulls end before their handler returns, and need no copy */
        pending_keep_frame(p, req);
    return p;
}

void gate_again(struct pending *p)
{
    ENSURE(p->state == PENDING_KEPT);
    gate_come_back(p);
}

void gate_let_next_pass(struct pending *p)
{
    ENSURE(p->state == PENDING_KEPT);
    if (p->connection && connection_is_next(p, p->gate->way))
        turns_leave(&p->turn, p->gate->way);
}

/* ---- who waits, and for how long ---- */

/* To the replica that sent it here: we do not lead (any more), and it was not stored. */
static void give_back(struct pending *p)
{
    gate_answer_relay(p->gate, p->reply.conn_id, ERR_NOT_LEADER);
    gate_forget(p);
}

static void refuse_behind(struct pending *p)
{
    reply_code(&p->reply, RC_SYSTEM_BUSY, REMARK_CHAIN_REFUSED);
    gate_end(p);
}

/* We are still the leader that the sender of a relayed request means. Once this is false it never becomes true again,
 * so all that come later from there go back as well. */
static bool leads_in(const struct gate *g, dl_term_t term)
{
    return g->role.leader == g->opts.self && g->role.term == term;
}

/* Its client has closed the connection, and has sent the message again over another one if it still wants it stored. */
static bool is_abandoned(const struct pending *p)
{
    return p->flags & ROW_SEND && !p->reply.oneway && connection_is_closed(p->connection);
}

static const char *cause_of_wait(struct pending *p)
{
    const struct gate *g = p->gate;
    if (!g->role.serving && !gate_must_hold_back(g, p->flags))
        return "waited for a leader";
    if (g->role.serving && g->current_until_ms == 0)
        return "waited for this group to catch up with its cluster";
    if (g->role.serving && g->pauses > 0)
        return "this group is paused for a backup, an upgrade, a static topic's change or a new cluster id";
    if (!connection_is_next(p, g->way))
        return "earlier requests of this connection took too long";
    if (g->role.serving && !(p->flags & ROW_WRITE))
        return "waited for a majority to confirm the leader";
    return "too much waits for commit (proposalsMaxBytes)";
}

static void try_again(struct pending *p)
{
    struct gate *g = p->gate;
    if (p->relayed_here && !leads_in(g, p->term)) {
        give_back(p);
    } else if (g->ending && p->flags & ROW_LONG && !p->relayed_here) {
        /* The next leader would hold it, and we are not here any more to pass the answer on. */
        gate_give_up(p, "this broker ends");
    } else if (is_abandoned(p)) {
        gate_end(p);
    } else if (connection_refuses(p)) {
        refuse_behind(p);
    } else if (loop_now_ms(g->opts.loop) >= p->deadline_ms || g->role.superseded) {
        gate_give_up(p, cause_of_wait(p));
    } else if (connection_is_next(p, g->way) && !gate_relayed(p) && can_handle(g, p->flags)) {
        handle_again(p);
    }
}

/* A round: all that wait, oldest first, TURN_MAX in one turn of the loop. */
static void on_retry(void *arg)
{
    struct gate *g = arg;
    if (!g->next) {
        g->next = TAILQ_FIRST(&g->waiting);
        g->tries_left = g->waiting_count;
        g->news = false;
        g->crowded = 0;
    }
    for (uint32_t n = 0; n < TURN_MAX && g->next; n++) {
        struct pending *p = g->next;
        g->next = --g->tries_left > 0 ? TAILQ_NEXT(p, link) : NULL;
        try_again(p);
    }
    if (!TAILQ_EMPTY(&g->waiting))
        timer_start(&g->retry, g->next || g->news ? 0 : GATE_RETRY_MS);
}

static void begin_to_wait(struct pending *p)
{
    struct gate *g = p->gate;
    if (gate_is_full_for(g, p->flags, p->frame_len)) {
        gate_refuse_full(p);
        gate_end(p);
        return;
    }
    gate_wait(p);
    g->tries_left++;
    metric_add(&g->counters.waited, 1);
}

/* ---- arrivals ---- */

/* How a request came that another replica has sent us. */
struct arrival {
    dl_peer_t from;
    const struct dl_relay *relay;
};

static struct pending *arrive(struct gate *g, const struct request *req, uint32_t flags)
{
    const struct settings *s = g->opts.settings;
    const struct arrival *via = req->origin;
    struct pending *p = pending_new(&g->records, g, req, flags);
    int64_t left_ms = flags & ROW_SEND ? s->park_send_ms : s->park_read_ms;
    if (via) {
        p->relayed_here = true;
        p->term = via->relay->term;
        left_ms = via->relay->left_ms;
        if (via->relay->client_id.len > 0)
            p->client_id = mem_copy(via->relay->client_id.p, via->relay->client_id.len);
    }
    p->deadline_ms = loop_now_ms(g->opts.loop) + (uint64_t)left_ms;
    if (flags & ROW_WRITE)
        connection_join(&g->connections, p, via ? via->from : DL_NOBODY,
                        via ? via->relay->connection : req->handle.id);
    if (flags & ROW_SEND && !p->reply.oneway)
        connection_begin_chain(&g->connections, p,
                               (uint32_t)req->cmd->flag >> REMOTING_CHAIN_SHIFT & REMOTING_CHAIN_MAX);
    return p;
}

void gate_run(struct gate *g, struct request *req, const struct dispatch_row *row)
{
    ENSURE(req->identity.admitted);
    if (req->kept) {
        handle(req->kept, req, row);
        return;
    }
    if (!(row->flags & ROW_LEADER) && !req->origin) {
        request_serve(req, row);
        return;
    }
    struct pending *p = arrive(g, req, row->flags);
    if (connection_refuses(p)) {
        refuse_behind(p);
        return;
    }
    bool its_turn = connection_is_next(p, g->way);
    p->on_follower = follower_may_try(g, row->flags);
    if (p->on_follower || (its_turn && can_handle(g, row->flags))) {
        handle(p, req, row);
        return;
    }
    pending_keep_frame(p, req);
    if (!its_turn || !gate_relayed(p))
        begin_to_wait(p);
}

void gate_refused_before(struct gate *g, const struct request *req, const struct dispatch_row *row)
{
    struct pending *p = arrive(g, req, row->flags);
    gate_refused(p);
    gate_end(p);
}

void gate_throttled_before(struct gate *g, const struct request *req, const struct dispatch_row *row)
{
    struct pending *p = arrive(g, req, row->flags);
    gate_throttled(p);
    gate_end(p);
}

static void send_by_relay(void *arg, uint64_t ticket, struct buf *head, struct buf *body)
{
    struct gate *g = arg;
    g->opts.transport->relay_reply(g->opts.transport->impl, ticket, 0, head, body);
}

void gate_on_relay(struct gate *g, dl_peer_t from, uint64_t ticket, const struct dl_relay *relay)
{
    struct arrival via = {from, relay};
    /* A replica forwards only what it has admitted. */
    struct request req = {.frame = relay->frame,
                          .identity = {.admitted = true, .user = relay->user},
                          .client = relay->client,
                          .reply = {.send = send_by_relay, .arg = g, .conn_id = ticket, .forwarded = true},
                          .repeated = relay->repeated,
                          .origin = &via};
    metric_add(&g->counters.relayed_here, 1);
    if (!leads_in(g, relay->term))
        gate_answer_relay(g, ticket, ERR_NOT_LEADER);
    else if (dispatch_request(g->opts.dispatch, &req) != 0)
        gate_answer_relay(g, ticket, ERR_MALFORMED);
}

/* ---- news and life ---- */

void gate_set_missing(struct gate *g, const char *text)
{
    snprintf(g->missing, sizeof g->missing, "%s", text);
}

void gate_pause(struct gate *g, bool paused)
{
    g->pauses += paused ? 1 : -1;
    gate_try_soon(g);
}

bool gate_is_paused(const struct gate *g)
{
    return g->pauses > 0;
}

void gate_set_current_until(struct gate *g, uint64_t until_ms)
{
    if (g->current_until_ms == 0 && until_ms > 0)
        gate_try_soon(g);
    g->current_until_ms = until_ms;
}

bool gate_is_current(const struct gate *g)
{
    return loop_now_ms(g->opts.loop) < g->current_until_ms;
}

void gate_on_close(struct gate *g, uint64_t handle_id)
{
    connections_close(&g->connections, handle_id);
}

void gate_on_changed(struct gate *g, const struct gate_role *role)
{
    if (g->role.leader != role->leader || g->role.term != role->term) {
        g->way++;
        forecast_clear(&g->forecast);
    }
    /* A leader that hangs keeps its writes for seconds. They must not block those for its successor. */
    if (g->role.term != role->term)
        g->forwarded_bytes = 0;
    g->role = *role;
    gate_try_soon(g);
}

void gate_stop(struct gate *g)
{
    const struct gate_role none = {.term = g->role.term};
    gate_on_changed(g, &none);
    g->stopped = true;
    for (struct pending *p = TAILQ_FIRST(&g->waiting), *next; p; p = next) {
        next = TAILQ_NEXT(p, link);
        if (!p->relayed_here)
            gate_give_up(p, "this broker ends");
    }
}

uint64_t gate_unanswered(const struct gate *g)
{
    struct dl_node_status status;
    dl_node_status(g->opts.node, &status);
    uint64_t proposed = status.proposals_waiting + (proposals_queued_bytes(g->opts.proposals) > 0);
    return proposed + g->waiting_count + g->relays - g->long_relays + g->kept + g->pacer.count +
           (g->ending ? g->kept_pulls : 0);
}

struct gate_counters *gate_counters(struct gate *g)
{
    return &g->counters;
}

struct gate *gate_new(const struct gate_opts *opts)
{
    struct gate *g = mem_new(1, sizeof *g);
    g->opts = *opts;
    g->current_until_ms = UINT64_MAX;
    TAILQ_INIT(&g->waiting);
    TAILQ_INIT(&g->pulls);
    TAILQ_INIT(&g->early);
    connections_init(&g->connections);
    timer_init(&g->retry, opts->loop, on_retry, g);
    pacer_init(&g->pacer, opts->loop);
    return g;
}

void gate_free(struct gate *g)
{
    struct pending *p;
    while ((p = TAILQ_FIRST(&g->waiting)))
        gate_forget(p);
    connections_release(&g->connections);
    forecast_clear(&g->forecast);
    timer_release(&g->retry);
    pacer_release(&g->pacer);
    pool_release(&g->records);
    free(g);
}
