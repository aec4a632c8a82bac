/* lag.c - see lag.h. */
#include "broker/messaging/consume/lag.h"

#include "broker/messaging/consume/failures.h"
#include "broker/messaging/consume/gather.h"
#include "broker/messaging/consume/group_progress.h"
#include "broker/messaging/consume/pop_progress.h"
#include "broker/messaging/groups/group_filters.h"
#include "broker/messaging/stats/pulls.h"
#include "broker/pipeline/clients/clients.h"
#include "broker/state/leases/leases.h"
#include "broker/state/tables/drains.h"
#include "common/base/clock.h"

/* After so many new starts at the same offset, a consumer that has just subscribed gets no further time for it. */
#define REWINDS_MAX 2u

static uint64_t later(uint64_t a, uint64_t b)
{
    return a > b ? a : b;
}

static uint64_t wall_ms(const struct front *f, uint64_t loop_ms)
{
    uint64_t age_ms = loop_now_ms(f->loop) - loop_ms;
    return clock_wall_ms() - age_ms;
}

static struct index_row row_at(const struct front *f, struct str topic, uint64_t offset, struct lag *lag)
{
    struct index_row row = {0};
    uint32_t queue_id = (uint32_t)lag->place.queue_id, n;
    if (state_is_archived(f->state, topic, queue_id, offset)) { /* Statistics never wait for the archive. */
        row.store_ms = state_store_time(f->state, topic, queue_id, offset);
    } else if (state_rows(f->state, topic, queue_id, offset, 1, &row, &n) == ERR_AGAIN) {
        lag->cold = true;
        lag->cold_offset = offset;
        row.store_ms = state_store_time(f->state, topic, queue_id, offset);
    }
    return row;
}

bool lag_is_at_work(const struct group_progress *group_progress, struct str group, const struct topic *t,
                    uint64_t *since_ms)
{
    const struct front *f = group_progress->f;
    const struct group *config = state_group(f->state, group);
    if (config && !config->consume_enable)
        return false;
    const struct client_group *g = clients_group(f->clients, CLIENT_CONSUMER, group);
    if (g && g->model.broadcasting)
        return false;
    const struct subscription *s = g ? clients_subscription(g, str_of(t->name)) : NULL;
    if (!s)
        return pulls_is_popping(group_progress->pulls, group, t->uid, loop_now_ms(f->loop), since_ms);
    *since_ms = s->since_ms;
    return true;
}

/* Counts the messages that wait for a member with another filter: the deferred ones, or the one that is withheld. */
static void count_kept(const struct group_progress *group_progress, struct str group, const struct topic *t,
                       const struct lease_queue *leases, struct place *p)
{
    const struct front *f = group_progress->f;
    uint32_t queue_id = (uint32_t)p->queue_id;
    const struct withheld *withheld =
        pulls_withheld(group_progress->pulls, (struct group_queue){group, t->uid, queue_id});
    if (withheld && loop_now_ms(f->loop) < withheld->until_ms &&
        (p->offset <= withheld->offset || str_starts(str_of(t->name), RETRY_PREFIX))) {
        p->kept = 1;
        p->kept_offset = withheld->offset;
        p->kept_ms = withheld->store_ms;
    } else if (leases && (!p->pop || group_filters_differ(group_progress->filter_sets, group, t))) {
        p->kept = state_leases_deferred(leases, &p->kept_offset);
        p->kept_ms = p->kept > 0 ? state_store_time(f->state, str_of(t->name), queue_id, p->kept_offset) : 0;
    }
}

static struct lag measure(const struct group_progress *group_progress, struct str group,
                          const struct topic *t, uint32_t queue_id, bool follow_drain)
{
    const struct front *f = group_progress->f;
    struct str topic = {t->name, t->name_len};
    struct last_pull pull = pulls_last(group_progress->pulls, (struct group_queue){group, t->uid, queue_id});
    struct lag lag = {.place.queue_id = queue_id, .client = pull.client};
    struct place *p = &lag.place;
    (void)!state_queue_bounds(f->state, topic, queue_id, &p->begin, &p->end);
    p->pulled_ms = pull.client ? wall_ms(f, pull.pulled_ms) : 0;
    p->known = gather_offset(group_progress->gather, group, topic, queue_id, &p->offset) == 0;
    const struct drain *drain = state_drain_of(f->state, group, t->uid);
    if (drain && follow_drain && queue_id < drain_queues(drain)) {
        p->offset = drain_has_begun(drain) || !p->known ? drain->next[queue_id] : p->offset;
        p->known = p->relayed = true;
    }
    struct lease_counts counts = {0};
    bool pops = !p->relayed && pop_progress_count(f, group, t, p, &counts);
    if (!p->known)
        return lag;
    const struct lease_queue *leases = p->relayed ? NULL : state_lease_queue(f->state, group, t, queue_id);
    count_kept(group_progress, group, t, leases, p);
    if (p->offset > p->begin)
        p->consumed_ms = row_at(f, topic, p->offset - 1, &lag).store_ms;
    if (later(p->offset, p->begin) >= p->end)
        return lag;

    failures_describe(group_progress, group, t, p);
    struct index_row first = row_at(f, topic, later(p->offset, p->begin), &lag);
    lag.position = first.size > 0 ? first.position : 0;
    p->oldest_ms = first.store_ms;
    p->growing_ms = pull.trend.growing_ms ? wall_ms(f, pull.trend.growing_ms) : 0;
    p->pace = pull.trend.pace;
    /* After a reset the last pull counts only once a consumer has begun at the new offset; that is a move, too. */
    const struct reset_mark *reset = state_reset_mark(f->state, group, topic, queue_id);
    uint64_t begun_ms = reset && reset->until_ms ? reset->until_ms - RESET_GUARD_MS : 0;
    p->at_reset = reset && reset->offset == p->offset;
    /* The member that pulls has read on past the deferred messages, and is not stuck at them. */
    uint64_t reached = later(later(p->offset, p->begin), !pops && leases ? leases->cursor : 0);
    if (!pops && (!reset || begun_ms) && pull.offset > reached && pull.offset <= p->end)
        p->in_flight = pull.offset - reached;
    uint64_t online_ms = 0;
    bool is_at_work = reached < p->end && lag_is_at_work(group_progress, group, t, &online_ms);
    uint64_t waits_ms = pops     ? pop_progress_still_ms(f, group, t, p)
                        : leases ? state_store_time(f->state, topic, queue_id, reached)
                                 : first.store_ms;
    if (!is_at_work || drain) /* during a drain its offsets are meant to stand still */
        return lag;
    uint64_t since_ms =
        !pops && pull.rewinds >= REWINDS_MAX ? pull.moved_ms : later(pull.moved_ms, online_ms);
    p->still_ms = later(later(waits_ms, begun_ms), wall_ms(f, since_ms));
    if (pops)
        pop_progress_note_unfinished(f, &counts, wall_ms(f, online_ms), p);
    if (p->unfinished && lag_is_stuck(f, &lag)) {
        struct index_row row = row_at(f, topic, p->unfinished_offset, &lag);
        lag.position = row.size > 0 ? row.position : 0;
        lag.client = pop_progress_holder(f, group, counts.unfinished, pull.client);
    }
    return lag;
}

struct lag lag_of(const struct group_progress *group_progress, struct str group, const struct topic *t,
                  uint32_t queue_id)
{
    return measure(group_progress, group, t, queue_id, true);
}

struct lag lag_as_committed(const struct group_progress *group_progress, struct str group,
                            const struct topic *t, uint32_t queue_id)
{
    return measure(group_progress, group, t, queue_id, false);
}

bool lag_is_stuck(const struct front *f, const struct lag *lag)
{
    return place_is_stuck(&lag->place, clock_wall_ms(), (uint64_t)f->settings->stuck_after_ms);
}

struct patience lag_patience(const struct front *f)
{
    const struct settings *s = f->settings;
    return (struct patience){(uint64_t)s->stuck_after_ms, (uint64_t)s->nobody_after_ms,
                             (uint64_t)s->slow_after_ms};
}
