/* failures.c - counts and logs failed deliveries, and keeps each queue's series in broker/messaging/stats/pulls.h. */
#include "broker/messaging/consume/failures.h"

#include "broker/messaging/consume/group_progress.h"
#include "broker/messaging/stats/flows.h"
#include "broker/pipeline/context/counters.h"
#include "broker/state/leases/leases.h"
#include "common/base/clock.h"
#include "common/base/log.h"

#define FAILURES_MIN 3u      /* So many failures in a series mark the queue as stuck. */
#define QUIET_MS     600000u /* A series ends after so long without a failure. */
#define LOG_EVERY_MS 10000u

static bool is_unfinished(const struct front *f, struct group_queue queue, const struct topic *t,
                          uint64_t offset)
{
    uint64_t cursor;
    return !state_lease_cursor(f->state, queue.group, t, queue.queue_id, &cursor) || offset >= cursor ||
           state_lease(state_lease_queue(f->state, queue.group, t, queue.queue_id), offset);
}

static bool goes_on(const struct front *f, struct group_queue queue, const struct topic *t,
                    const struct failure_series *series)
{
    return series->count > 0 && loop_now_ms(f->loop) - series->last_ms < QUIET_MS &&
           is_unfinished(f, queue, t, series->offset);
}

void failures_note(const struct group_progress *group_progress, struct group_queue queue, uint64_t offset,
                   const char *why)
{
    const struct front *f = group_progress->f;
    const struct topic *t = f->stopped ? NULL : state_topic_by_uid(f->state, queue.topic_uid);
    if (!t)
        return;
    metric_add(&f->counters->delivery_failures, 1);
    LOG_WARN_EVERY(LOG_EVERY_MS, "a message cannot be delivered",
                   "group=%.*s topic=%s queue=%d offset=%llu why=\"%s\"", (int)queue.group.len, queue.group.p,
                   t->name, (int32_t)queue.queue_id, (unsigned long long)offset, why);
    if (queue.queue_id >= t->queue_count)
        return;
    struct failure_series *series = pulls_on_failure(group_progress->pulls, queue);
    if (!goes_on(f, queue, t, series))
        *series = (struct failure_series){.offset = offset, .first_wall_ms = clock_wall_ms()};
    series->count++;
    series->last_ms = loop_now_ms(f->loop);
    flows_touch(group_progress->flows, t->uid);
}

void failures_describe(const struct group_progress *group_progress, struct str group, const struct topic *t,
                       struct place *p)
{
    struct group_queue queue = {group, t->uid, (uint32_t)p->queue_id};
    const struct failure_series *series = pulls_failures(group_progress->pulls, queue);
    if (!series || series->count < FAILURES_MIN || !goes_on(group_progress->f, queue, t, series))
        return;
    p->failures = series->count;
    p->failing_ms = series->first_wall_ms;
}
