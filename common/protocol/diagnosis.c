/* diagnosis.c - see diagnosis.h. */
#include "common/protocol/diagnosis.h"

#define LOOKS             10u   /* at the lag, in slow_ms */
#define PACE_SPAN_MIN_MS  2000u /* A pace between two looks is taken over at least so long. */
#define FALLS             3u    /* so many looks in a row at a falling lag end its growth */
#define UNEVEN_QUEUES_MIN 3u    /* of two queues one nearly always has more than half */
#define UNEVEN_LAG_MIN    100u  /* a handful of messages is never spread evenly */

const char *lag_state_name(enum lag_state state)
{
    static const char *const names[LAG_STATES] = {"fine",   "relayed",   "neverCommitted", "tooSlow",
                                                  "uneven", "differing", "ahead",          "lost",
                                                  "nobody", "stuck"};
    return names[state];
}

static bool has_lasted(uint64_t since_ms, uint64_t now_ms, uint64_t span_ms)
{
    return since_ms > 0 && now_ms >= since_ms && now_ms - since_ms >= span_ms;
}

struct verdict place_verdict(const struct place *p, uint64_t now_ms, const struct patience *patience)
{
    if (p->relayed)
        return (struct verdict){p->offset < p->begin ? LAG_LOST : LAG_RELAYED, 0};
    if (!p->known)
        return (struct verdict){p->end > p->begin ? LAG_NEVER_COMMITTED : LAG_FINE, 0};
    if (p->offset >= p->end && p->kept == 0)
        return (struct verdict){p->offset > p->end ? LAG_AHEAD : LAG_FINE, 0};
    if (p->failing_ms > 0)
        return (struct verdict){LAG_STUCK, p->failing_ms};
    /* A client that hangs stops pulling when its buffer is full, so being online counts, not pulling. */
    if (place_is_stuck(p, now_ms, patience->stuck_ms))
        return (struct verdict){LAG_STUCK, p->still_ms};
    uint64_t alone_ms = p->pulled_ms > p->oldest_ms ? p->pulled_ms : p->oldest_ms;
    if (p->still_ms == 0 && has_lasted(alone_ms, now_ms, patience->nobody_ms))
        return (struct verdict){LAG_NOBODY, alone_ms};
    if (p->offset < p->begin)
        return (struct verdict){LAG_LOST, 0};
    if (p->kept > 0)
        return (struct verdict){LAG_DIFFERING, p->kept_ms};
    if (has_lasted(p->growing_ms, now_ms, patience->slow_ms))
        return (struct verdict){LAG_TOO_SLOW, p->growing_ms};
    return (struct verdict){LAG_FINE, 0};
}

bool diagnosis_add(struct diagnosis *d, const struct place *p, uint64_t now_ms,
                   const struct patience *patience)
{
    struct verdict v = place_verdict(p, now_ms, patience);
    uint64_t lag = place_lag(p);
    d->queues += p->pop != PLACE_POP_LITE; /* The lag of a lite group is not spread over queues. */
    d->committed += p->known != 0;
    d->lag += lag;
    d->in_flight += p->in_flight;
    d->pop |= p->pop != 0;
    d->retried += p->retried;
    d->kept += p->kept;
    if (p->max_attempt > d->max_attempt)
        d->max_attempt = p->max_attempt;
    if (p->oldest_ms > 0 && (d->oldest_ms == 0 || p->oldest_ms < d->oldest_ms))
        d->oldest_ms = p->oldest_ms;
    if (v.state < d->worst.state || (v.state == d->worst.state && lag <= d->worst_lag))
        return false;
    d->worst = v;
    d->worst_lag = lag;
    d->worst_is_old = has_lasted(p->oldest_ms, now_ms, patience->stuck_ms);
    return true;
}

static bool is_uneven(const struct diagnosis *d)
{
    return d->queues >= UNEVEN_QUEUES_MIN && d->worst_is_old && d->worst_lag >= UNEVEN_LAG_MIN &&
           d->worst_lag > d->lag / 2;
}

struct verdict diagnosis_verdict(const struct diagnosis *d, bool members_differ)
{
    /* Members that subscribe differently leave queues unread: that is the cause, whatever those queues look like. */
    if (members_differ)
        return (struct verdict){LAG_DIFFERING, d->worst.state == LAG_DIFFERING ? d->worst.since_ms : 0};
    if (d->worst.state < LAG_UNEVEN && d->worst.state != LAG_RELAYED && is_uneven(d))
        return (struct verdict){LAG_UNEVEN, d->worst.since_ms};
    return d->worst;
}

/* Producers send in bursts. If each lull ended the growth, a group that falls further behind for hours would be called
 * fine for slow_ms after each, or for ever. */
static void follow_growth(const struct lag_trend *last, struct lag_trend *next)
{
    uint64_t lag = next->end - next->offset, last_lag = last->end - last->offset;
    next->first_lag = last->growing_ms ? last->first_lag : last_lag;
    next->falls = lag < last_lag ? last->falls + 1 : 0;
    if (lag >= next->first_lag && next->falls < FALLS)
        next->growing_ms = last->growing_ms ? last->growing_ms : last->looked_ms;
}

/* Between two looks, the last one's pace stands in for the rest of the period. A backlog that is new has none. */
static void update_pace(struct lag_trend *t, uint64_t offset, uint64_t span_ms, uint64_t period_ms)
{
    uint64_t moved = (offset - t->offset) * 1000000;
    if (span_ms >= PACE_SPAN_MIN_MS)
        t->pace =
            t->last_pace > 0 ? (moved + t->last_pace * (period_ms - span_ms)) / period_ms : moved / span_ms;
}

void lag_trend_note(struct lag_trend *t, uint64_t offset, uint64_t end, uint64_t now_ms, uint64_t slow_ms)
{
    struct lag_trend next = {.looked_ms = now_ms, .offset = offset, .end = end};
    if (t->looked_ms > 0 && now_ms >= t->looked_ms && offset >= t->offset) {
        uint64_t span_ms = now_ms - t->looked_ms;
        if (span_ms <= slow_ms / LOOKS) {
            t->growing_ms = offset < end ? t->growing_ms : 0;
            update_pace(t, offset, span_ms, slow_ms / LOOKS);
            return;
        }
        next.pace = (offset - t->offset) * 1000000 / span_ms;
        bool keeps_up = offset >= t->end; /* all that waited at the last look is consumed */
        if (!keeps_up) {
            next.last_pace = next.pace;
            follow_growth(t, &next);
        }
    }
    *t = next;
}
