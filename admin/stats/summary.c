/* summary.c - see summary.h. */
#include "admin/stats/summary.h"

#include "common/protocol/codes.h"
#include "common/protocol/reserve_time.h"

#define RATE_SPAN_MS 60000.0 /* brokers tell the mean of so long */
#define BACKLOG_MS   10000.0 /* A message that has waited for longer is not just awaiting its commit. */
#define RANK_STEP    1e14    /* more than any lag */

static const struct summary nothing = {.as_of_ms = UNKNOWN,
                                       .lag = UNKNOWN,
                                       .lag_ms = UNKNOWN,
                                       .in_rate = UNKNOWN,
                                       .out_rate = UNKNOWN,
                                       .consumed_ms = UNKNOWN,
                                       .messages = UNKNOWN,
                                       .bytes = UNKNOWN,
                                       .newest_ms = UNKNOWN};

/* ---- shares ---- */

const char *share_why(const struct share *share)
{
    return share->source->why ? share->source->why : share->told_ms == 0 ? "notAsked" : NULL;
}

uint64_t share_now_ms(const struct share *share)
{
    return share->source->row_by_row ? share->told_ms : share->source->now_ms;
}

double share_age_ms(const struct share *share, uint64_t ms)
{
    return ms > 0 && ms < share_now_ms(share) ? (double)(share_now_ms(share) - ms) : 0;
}

/* A topic that was not mentioned again has had no traffic since. */
double share_rate(const struct share *share, float rate)
{
    return (double)rate * figure_max(0, 1 - share_age_ms(share, share->told_ms) / RATE_SPAN_MS);
}

/* False: its numbers do not count. */
static bool add_share(struct summary *s, const struct share *share)
{
    s->queues += share->queue_count;
    s->as_of_ms = figure_min(s->as_of_ms, figure_time(share_now_ms(share)));
    if (share_why(share)) {
        s->why = s->known ? "partial" : share_why(share);
        return false;
    }
    s->known = true;
    s->why = s->why ? "partial" : NULL;
    s->in_rate = figure_sum(s->in_rate, share_rate(share, share->rate));
    return true;
}

/* ---- one group on one topic ---- */

static void add_bookmarks(struct summary *s, struct diagnosis *d, const struct share *share,
                          const struct reader *reader)
{
    double pace = 0;
    bool has_backlog = false;
    for (uint32_t i = 0; (reader || share->queues) && i < share->queue_count; i++) {
        struct place p = census_bookmark(share, reader, i).place;
        if (diagnosis_add(d, &p, share_now_ms(share), &share->source->patience)) {
            s->worst_share = share;
            s->worst_queue = i;
        }
        if (!p.known)
            continue;
        s->lag_ms = figure_max(s->lag_ms, share_age_ms(share, p.oldest_ms));
        s->consumed_ms = figure_max(s->consumed_ms, figure_time(p.consumed_ms));
        s->lost += p.offset < p.begin ? (double)(p.begin - p.offset) : 0;
        if (p.still_ms > 0 && !place_is_stuck(&p, share_now_ms(share), share->source->patience.stuck_ms)) {
            pace += (double)p.pace / 1000;
            has_backlog |= p.growing_ms > 0 || (p.pace > 0 && share_age_ms(share, p.oldest_ms) > BACKLOG_MS);
            s->falls_behind |= p.growing_ms > 0;
        } else if (place_lag(&p) == 0 && p.consumed_ms > 0 &&
                   share_age_ms(share, p.consumed_ms) < RATE_SPAN_MS) {
            pace += (double)p.pace / 1000;
        }
    }
    /* A slow client fetches at full speed until its buffer is full. Then what counts is what it commits. */
    s->out_rate = figure_sum(s->out_rate, has_backlog ? pace : reader ? share_rate(share, reader->rate) : 0);
    s->has_backlog |= has_backlog;
}

struct summary summary_of_reading(const struct reading *r)
{
    struct summary s = nothing;
    struct diagnosis d = {0};
    s.worst = r;
    for (const struct share *share = r->topic->shares; share; share = share->next)
        if (add_share(&s, share) && !r->group->broadcasting)
            add_bookmarks(&s, &d, share, census_reader(r, share));
    if (!s.known)
        return s;
    s.pop = d.pop;
    s.kept = d.kept;
    s.verdict = diagnosis_verdict(&d, r->group->differing && r->topic->type != TYPE_RETRY);
    if (r->group->broadcasting) /* its members keep their offsets themselves */
        s.why = "broadcasting";
    else if (d.committed == 0 && d.worst.state == LAG_NEVER_COMMITTED)
        s.why = "neverCommitted";
    else
        s.lag = (double)d.lag;
    return s;
}

/* ---- topics and groups ---- */

/* *worst_rank begins unknown. */
static void add_reading(struct summary *s, const struct summary *part, double *worst_rank)
{
    s->lag_ms = figure_max(s->lag_ms, part->lag_ms);
    s->out_rate = figure_sum(s->out_rate, part->out_rate);
    if (summary_rank(part) <= *worst_rank)
        return;
    *worst_rank = summary_rank(part);
    s->verdict = part->verdict;
    s->worst = part->worst;
    s->worst_share = part->worst_share;
    s->worst_queue = part->worst_queue;
}

static void add_queues(struct summary *s, const struct share *share)
{
    double messages = 0;
    for (uint32_t i = 0; share->queues && i < share->queue_count; i++) {
        messages += (double)(share->queues[i].max - share->queues[i].min);
        s->newest_ms = figure_max(s->newest_ms, figure_time(share->queues[i].newest_ms));
    }
    s->messages = figure_sum(s->messages, messages);
    if (messages == 0 || share->mean_bytes > 0)
        s->bytes = figure_sum(s->bytes, messages * (double)share->mean_bytes);
    else
        s->lacks_bytes = true;
}

struct summary summary_of_topic(const struct census_topic *t)
{
    struct summary s = nothing;
    for (const struct share *share = t->shares; share; share = share->next)
        if (add_share(&s, share))
            add_queues(&s, share);
    double worst_rank = UNKNOWN;
    const char *why = NULL;
    for (const struct reading *r = LIST_FIRST(&t->readings); r; r = LIST_NEXT(r, of_topic), s.readings++) {
        struct summary part = summary_of_reading(r);
        add_reading(&s, &part, &worst_rank);
        s.lag = figure_max(s.lag, part.lag);
        why = part.why;
    }
    if (s.known && s.readings == 0)
        s.lag = s.lag_ms = s.out_rate = 0;
    if (s.known && !is_known(s.lag))
        s.why = why;
    return s;
}

struct summary summary_of_group(const struct census_group *g)
{
    struct summary s = nothing;
    double worst_rank = UNKNOWN;
    bool lacks_broker = false;
    for (const struct reading *r = LIST_FIRST(&g->readings); r; r = LIST_NEXT(r, of_group)) {
        struct summary part = summary_of_reading(r);
        if (!summary_is_shown(&part))
            continue; /* its 0 would hide that the lag on the real topics is unknown */
        add_reading(&s, &part, &worst_rank);
        s.readings += r->topic->type != TYPE_RETRY;
        s.lag = figure_sum(s.lag, part.lag);
        if (part.verdict.state != LAG_RELAYED) /* the same messages come in at the target */
            s.in_rate = figure_sum(s.in_rate, part.in_rate);
        s.as_of_ms = figure_min(s.as_of_ms, part.as_of_ms);
        s.known |= part.known;
        s.why = part.why ? part.why : s.why;
        lacks_broker |= !part.known || str_is(str_of(part.why), "partial");
    }
    if (is_known(s.lag))
        s.why = lacks_broker ? "partial" : NULL;
    if (!s.worst) {
        s.why = g->set_up.source ? g->set_up.source->why : NULL;
        s.known = !s.why;
        s.lag = s.lag_ms = s.in_rate = s.out_rate = figure_if(s.known, 0);
    }
    return s;
}

uint64_t summary_dead_letters(const struct census *c, const struct census_group *g)
{
    const struct census_topic *t = census_topic_of(c, DLQ_PREFIX, g);
    uint64_t count = 0;
    for (const struct share *share = t ? t->shares : NULL; share; share = share->next)
        for (uint32_t i = 0; share->queues && i < share->queue_count; i++)
            count += share->queues[i].waiting;
    return count;
}

/* ---- what it means ---- */

static bool has_only_dead_letters(const struct summary *s)
{
    return s->verdict.state == LAG_FINE && s->dead_letters > 0;
}

/* A group that hangs at one broker group does not become fine when that one dies. */
const char *summary_state(const struct summary *s)
{
    bool only_seems_fine = !lag_is_fault(s->verdict.state) && str_is(str_of(s->why), "partial");
    if (!s->known || only_seems_fine)
        return "unknown";
    return has_only_dead_letters(s) ? "deadLetters" : lag_state_name(s->verdict.state);
}

bool summary_is_shown(const struct summary *s)
{
    return s->worst->topic->type != TYPE_RETRY || s->lag > 0 || s->kept > 0;
}

double summary_rank(const struct summary *s)
{
    return s->known
               ? (s->verdict.state + (has_only_dead_letters(s) ? 0.5 : 0)) * RANK_STEP + figure_max(s->lag, 0)
               : -1;
}

double summary_done_in_ms(const struct summary *s)
{
    if (s->lag == 0)
        return 0;
    bool falls =
        s->out_rate > s->in_rate && s->verdict.state < LAG_NOBODY && s->verdict.state != LAG_TOO_SLOW;
    return falls ? 1000 * s->lag / (s->out_rate - s->in_rate) : UNKNOWN;
}

struct bookmark summary_bookmark(const struct summary *s)
{
    if (!s->worst_share)
        return (struct bookmark){0};
    return census_bookmark(s->worst_share, census_reader(s->worst, s->worst_share), s->worst_queue);
}

static struct advice advice_for_nobody(const struct census_group *g)
{
    if (g->paused)
        return (struct advice){"paused", {"resumeGroup", "skipBacklog"}};
    if (g->members > 0)
        return (struct advice){"notSubscribed", {"startClient", "skipBacklog"}};
    return (struct advice){"clientsLeft", {"startClient", "skipBacklog", "deleteGroup"}};
}

/* POP lets all clients share the queues, but gives up the order of a queue. */
static bool would_gain_by_pop(const struct summary *s)
{
    return s->worst->group->members > s->queues && s->worst->topic->type != TYPE_FIFO &&
           !summary_bookmark(s).lock_holder;
}

/* The incoming rate remembers a burst for a minute, so a backlog that does not grow is being caught up with, too. */
static const char *cause_of_lag(const struct summary *s)
{
    if (summary_done_in_ms(s) > 0)
        return "catchingUp";
    return s->falls_behind ? "fallingBehind" : s->has_backlog ? "catchingUp" : "none";
}

struct advice summary_advice(const struct summary *s)
{
    switch (s->verdict.state) {
    case LAG_STUCK:
        if (summary_bookmark(s).place.failing_ms > 0)
            return (struct advice){"deliveryFails", {"readBrokerLog"}};
        if (summary_bookmark(s).place.leases_full)
            return (struct advice){"leasesFull", {"showStack", "restartClient", "skipMessage"}};
        if (summary_bookmark(s).place.unfinished)
            return (struct advice){"messageHangs", {"showStack", "restartClient", "skipMessage"}};
        if (s->pop)
            return (struct advice){"notReceived", {"showStack", "restartClient"}};
        if (summary_bookmark(s).place.in_flight == 0)
            return (struct advice){"notPulled", {"showStack", "restartClient"}};
        /* An orderly listener may still hang in a skipped message, and then has never seen this one. */
        if (summary_bookmark(s).place.at_reset && summary_bookmark(s).lock_holder)
            return (struct advice){"stuckSinceReset", {"showStack", "restartClient"}};
        return (struct advice){"messageHangs", {"showStack", "restartClient", "skipMessage"}};
    case LAG_NOBODY:
        return advice_for_nobody(s->worst->group);
    case LAG_LOST:
        return (struct advice){"expired", {"setToMin"}};
    case LAG_AHEAD:
        return (struct advice){"offsetBeyondEnd", {"setToMax"}};
    case LAG_DIFFERING:
        if (!s->worst->group->differing)
            return (struct advice){"memberLeft", {"startClient"}};
        return (struct advice){"subscriptionsDiffer", {"alignSubscriptions"}};
    case LAG_UNEVEN:
        if (s->pop)
            return (struct advice){"hotQueue", {"showKeys", "addPopClients"}};
        return (struct advice){"hotQueue", {"showKeys", "showStack", "relayTopic"}};
    case LAG_TOO_SLOW:
        if (s->pop)
            return (struct advice){"fewPopClients", {"addPopClients", "skipBacklog"}};
        if (would_gain_by_pop(s))
            return (struct advice){"fewQueues", {"usePop", "relayTopic", "widenTopic", "skipBacklog"}};
        if (s->worst->group->members < s->queues)
            return (struct advice){"fewClients", {"addClients", "relayTopic", "skipBacklog"}};
        return (struct advice){"fewQueues", {"relayTopic", "widenTopic", "skipBacklog"}};
    case LAG_NEVER_COMMITTED:
        return (struct advice){"noOffset", {"resetOffset"}};
    case LAG_RELAYED:
        return (struct advice){.cause = "relayed"};
    default:
        return (struct advice){cause_of_lag(s), {has_only_dead_letters(s) ? "listLetters" : NULL}};
    }
}

/* Compaction counts only in an archive. */
struct kept_time share_kept(const struct share *share)
{
    const struct source *s = share->source;
    if (!s->has_retention)
        return (struct kept_time){-1, NULL, false};
    bool is_only_compacted = share->traits & TRAIT_COMPACTED && share->kept_minutes == RESERVE_FOREVER;
    bool has_policy = share->kept_minutes != RESERVE_DEFAULT && (s->has_archive || !is_only_compacted);
    if (share->traits & TRAIT_ARCHIVED && has_policy)
        return (struct kept_time){share->kept_minutes, "topic", false};
    if (share->traits & TRAIT_ARCHIVED && s->has_archive)
        return (struct kept_time){s->archive_hours * INT64_C(60), "archive", false};
    return (struct kept_time){s->log_hours * INT64_C(60), "log", false};
}

struct kept_time topic_kept(const struct census_topic *t)
{
    struct kept_time least = t->shares ? share_kept(t->shares) : (struct kept_time){0};
    for (const struct share *share = t->shares; share; share = share->next) {
        struct kept_time kept = share_kept(share);
        bool differs = least.differs || kept.minutes != least.minutes;
        least = kept.minutes < least.minutes ? kept : least;
        least.differs = differs;
    }
    return least;
}
