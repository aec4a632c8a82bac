/*
 * stop.c - see stop.h.
 */
#include "broker/process/stop.h"

#include "broker/messaging/consume/hold.h"
#include "broker/pipeline/clients/go_polls.h"
#include "broker/pipeline/clients/member_copies.h"
#include "broker/pipeline/request/gate.h"
#include "common/base/log.h"

#define STEP_MS        10u
#define ANSWER_STEP_MS 1u   /* a request that arrives while we do not read is lost to its client */
#define CLOSE_MS       250u /* Java clients have this long to close their connections. */
#define GO_PULL_MS     50u  /* A Go consumer that was just answered has this long to pull again. */
#define LOG_MS         500u /* for the log's disk, see on_log_late */

static void on_last_checkpoint(void *arg)
{
    const struct stop *s = arg;
    loop_stop(s->parts.front->loop);
}

/* The last checkpoint may wait for entries that this replica's own disk does not have yet. A full disk never takes
 * them, and a process that is told to end must not wait until somebody makes room. What is not in the checkpoint comes
 * from the log at the next start. */
static void on_log_late(void *arg)
{
    struct stop *s = arg;
    const struct state *state = s->parts.front->state;
    if (!state_waits_for_log(state)) { /* it is being written */
        timer_start(&s->log_late, LOG_MS);
        return;
    }
    LOG_WARN("ends without a last checkpoint: the log waits for its disk", "checkpoint=%llu applied=%llu",
             (unsigned long long)state_checkpointed(state), (unsigned long long)state_applied(state));
    loop_stop(s->parts.front->loop);
}

/* Somebody waits for an answer, or has not taken the whole of it. */
static bool owes_answers(const struct stop_parts *parts)
{
    return gate_unanswered(parts->front->gate) > 0 || listener_waiting_bytes(parts->clients) > 0 ||
           (parts->vip && listener_waiting_bytes(parts->vip) > 0) ||
           group_address_waiting_bytes(parts->group_address) > 0 ||
           messaging_owes_responses(parts->messaging);
}

static bool has_other_voters(const struct front *f)
{
    for (uint32_t i = 0; i < f->members->count; i++)
        if (f->members->id[i] != f->self && !members_is_standby(f->members, f->members->id[i]))
            return true;
    return false;
}

/* Another replica is to take over first. If the one that was asked does not, perhaps because it hangs, the core gives
 * up after an election time-out, and we ask again. */
static bool hands_over(const struct stop *s)
{
    const struct front *f = s->parts.front;
    if (!gate_role(f->gate)->serving || !has_other_voters(f) || loop_now_ms(f->loop) >= s->hand_over_until_ms)
        return false;
    struct dl_node_status status;
    dl_node_status(f->node, &status);
    if (!status.core.transferring && dl_node_transfer(f->node, DL_NOBODY) != 0)
        LOG_WARN_EVERY(1000, "no follower to hand over to", "self=n%u", f->self - 1);
    return true;
}

/* Whoever hears nothing waits for his time-out. A client that is busy sending always has requests under way, and would
 * send again what was stored; a consumer whose pull is held would stand still for 30 s. */
static void take_no_more_requests(struct stop *s)
{
    const struct stop_parts *parts = &s->parts;
    uint64_t now_ms = loop_now_ms(parts->front->loop);
    if (go_polls_stop(parts->go_polls))
        s->read_until_ms = now_ms + GO_PULL_MS;
    if (now_ms < s->read_until_ms)
        return;
    s->paused = true;
    group_address_pause(parts->group_address);
    listener_pause(parts->clients);
    if (parts->vip)
        listener_pause(parts->vip);
    messaging_drain(parts->messaging);
    hold_end_all(parts->hold);
    gate_end_pulls(parts->front->gate);
}

/* Clients of the group address have somewhere else to go, and need not wait for the last checkpoint. Those of a load
 * balancer are on our own ports. */
static void disconnect_clients(const struct stop_parts *parts)
{
    group_address_disconnect(parts->group_address);
    if (parts->front->settings->group_address_mode != GROUP_ADDRESS_EXTERNAL)
        return;
    listener_disconnect(parts->clients);
    if (parts->vip)
        listener_disconnect(parts->vip);
}

static void finish(void *arg)
{
    struct stop *s = arg;
    disconnect_clients(&s->parts);
    registrar_leave(s->parts.registrar);
    timer_start(&s->log_late, LOG_MS);
    state_flush(s->parts.front->state, on_last_checkpoint, s);
}

/* Hand over, then answer the requests that were taken. */
static void on_step(void *arg)
{
    struct stop *s = arg;
    const struct front *f = s->parts.front;
    uint64_t now_ms = loop_now_ms(f->loop);
    bool waits = hands_over(s) || (!s->paused && group_address_is_leaving(s->parts.group_address));
    if (!s->paused && (!waits || s->read_until_ms != 0))
        take_no_more_requests(s);
    waits = waits || !s->paused;
    if (!waits && s->answer_until_ms == 0)
        s->answer_until_ms = now_ms + (uint64_t)f->settings->shutdown_response_ms;
    if (waits || (now_ms < s->answer_until_ms && owes_answers(&s->parts))) {
        timer_start(&s->step, waits ? STEP_MS : ANSWER_STEP_MS);
        return;
    }
    if (disconnect_all(&s->connections))
        timer_start(&s->finish, CLOSE_MS);
    else
        finish(s);
}

void stop_begin(struct stop *s, const struct stop_parts *parts)
{
    const struct front *f = parts->front;
    if (s->begun)
        return;
    s->begun = true;
    s->parts = *parts;
    LOG_INFO("stopping", "serving=%d", gate_role(f->gate)->serving);
    member_copies_stop(parts->member_copies);
    group_address_leave(parts->group_address);
    if (!parts->group_address || parts->removed)
        take_no_more_requests(s);
    s->hand_over_until_ms = loop_now_ms(f->loop) + (uint64_t)f->settings->shutdown_handover_ms;
    on_step(s);
}

void stop_init(struct stop *s, struct loop *loop)
{
    *s = (struct stop){0};
    timer_init(&s->step, loop, on_step, s);
    timer_init(&s->finish, loop, finish, s);
    timer_init(&s->log_late, loop, on_log_late, s);
}

void stop_release(struct stop *s)
{
    timer_release(&s->step);
    timer_release(&s->finish);
    timer_release(&s->log_late);
}
