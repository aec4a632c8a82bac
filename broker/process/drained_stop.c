/* drained_stop.c - waits for the drain that a signal has asked for, within a deadline; see drained_stop.h. */
#include "broker/process/drained_stop.h"

#include "broker/pipeline/config/settings.h"
#include "broker/pipeline/replica/replica_drain.h"
#include "broker/protocols/remoting/admin/can_stop.h"
#include "common/audit/audit.h"
#include "common/base/log.h"

#define STEP_MS      100u
#define NO_QUORUM_MS 2000u  /* This limits the wait for an election, or for a replica that catches up. */
#define SPARE_MS     15000u /* This limits the wait beyond clientRouteRefreshMs. */

static void on_quorum(void *arg, const char *why_not)
{
    struct drained_stop *s = arg;
    const struct front *f = s->front;
    if (f->stopped)
        return;
    uint64_t now_ms = loop_now_ms(f->loop);
    if (!why_not)
        s->quorum_ms = now_ms;
    if (!why_not && !replica_drain_is_on(s->replica_drain, f->self))
        replica_drain_set(s->replica_drain, true);
    char waits_for[REPLICA_DRAIN_TEXT_MAX];
    if (replica_drain_is_complete(s->replica_drain, waits_for)) {
        s->stop(s->arg);
    } else if (now_ms >= s->quorum_ms + NO_QUORUM_MS || now_ms >= s->deadline_ms) {
        LOG_WARN("stops before it is drained", "cause=\"%s\"", why_not ? why_not : waits_for);
        s->stop(s->arg);
    } else {
        timer_start(&s->step, STEP_MS);
    }
}

static void step(void *arg)
{
    struct drained_stop *s = arg;
    can_stop_ask(s->raft_status, on_quorum, s);
}

void drained_stop_begin(struct drained_stop *s, const struct front *f, struct audit *audit,
                        struct replica_drain *replica_drain, const struct raft_status *raft_status)
{
    if (s->front)
        return;
    s->front = f;
    s->replica_drain = replica_drain;
    s->raft_status = raft_status;
    if (f->settings->group_address || f->members->count == 1) {
        s->stop(s->arg);
        return;
    }
    if (audit_begin_event(audit, "drainSignal"))
        audit_end_event(audit);
    s->quorum_ms = loop_now_ms(f->loop);
    s->deadline_ms = s->quorum_ms + (uint64_t)f->settings->client_route_refresh_ms + SPARE_MS;
    step(s);
}

void drained_stop_init(struct drained_stop *s, struct loop *loop, void (*stop)(void *arg), void *arg)
{
    *s = (struct drained_stop){.stop = stop, .arg = arg};
    timer_init(&s->step, loop, step, s);
}

void drained_stop_release(struct drained_stop *s)
{
    timer_release(&s->step);
}
