/*
 * gate_async.c - `async` senders are answered when their entry is in the leader's log, before it is committed.
 *
 * At the end of each turn the forecast (broker/state/forecast.h) is moved on to the entries of those who wait. If the
 * commit comes first, the sender gets the ordinary answer, with the stronger class. A request that was answered early
 * stays PROPOSED: it keeps its place among the writes of its connection, and a broker that stops waits for it.
 *
 * Answers run only so far ahead of the commit. That limits what the leader's death can cost, and slows senders down to
 * the speed of the disks.
 */
#include "broker/pipeline/request/gate_private.h"
#include "common/base/log.h"

#define AHEAD_ENTRIES_MAX 4096u
#define AHEAD_BYTES_MAX   (4u * 1024 * 1024)

/* Move the forecast on by one entry, and answer `p` if it is that one's. False: it cannot go on now. */
static bool forecast_one(struct gate *g, struct pending *p)
{
    struct dl_place applied = state_place(g->opts.state);
    dl_index_t index = forecast_next(&g->forecast, g->opts.state);
    struct state_result result;
    struct dl_entry e;
    if (index == 0 || index > p->proposal.waiter.index || index > applied.index + AHEAD_ENTRIES_MAX ||
        dl_store_entry(g->opts.store, index, &e) != 0)
        return false;
    bool near = e.pos + e.len <= applied.end + AHEAD_BYTES_MAX;
    bool known = near && forecast_take(&g->forecast, g->opts.state, dl_entry_place(&e), e.kind,
                                       dl_entry_body(&e), dl_entry_body_len(&e), &result);
    if (known && index == p->proposal.waiter.index) {
        TAILQ_REMOVE(&g->early, p, link);
        p->early = EARLY_ANSWERED;
        p->done(p, 0, &e, &result);
    }
    buf_unref(e.buf);
    return near;
}

void gate_on_turn_end(struct gate *g)
{
    proposals_on_turn_end(g->opts.proposals);
    /* Without the lease another replica may lead already, and all that we take is lost. */
    if (TAILQ_EMPTY(&g->early) || !gate_can_read(g))
        return;
    while (!TAILQ_EMPTY(&g->early) && forecast_one(g, TAILQ_FIRST(&g->early)))
        continue;
}

bool gate_async_settle(struct pending *p, int err)
{
    struct gate *g = p->gate;
    if (p->early == EARLY_WANTED) {
        TAILQ_REMOVE(&g->early, p, link);
        return false;
    }
    /* It is not proposed again: it would get another offset than its sender was told. */
    if (err) {
        metric_add(&g->counters.early_unconfirmed, 1);
        LOG_WARN_EVERY(1000, "async messages were acknowledged and may be lost", "why=\"%s\"", err_text(err));
    }
    gate_end(p);
    return true;
}
