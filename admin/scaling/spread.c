/*
 * spread.c - assigns queues to groups; see spread.h.
 *
 * Queues that must move go to the lightest target, the heaviest first. Then the move to the lightest target that lowers
 * the sum of squared loads most is made, again and again. No queue moves twice.
 */
#include "admin/scaling/spread.h"

#include "common/base/mem.h"

/* This fraction of the mean load is added to each queue's weight, so idle queues are spread by count. */
#define IDLE_SHARE 0.1
/* Measured loads vary, and must not move queues to and fro. So the two groups must differ by this much more than the
 * queue weighs, and by this part of the heavier one's load. */
#define WEIGHT_MARGIN 1.2
#define LOAD_MARGIN   0.05

struct balance {
    const struct spread *s;
    double idle_weight, load_margin;
    double *loads;    /* of each group */
    uint32_t *counts; /* of each topic's queues on each group */
};

static double weight_of(const struct balance *b, const struct spread_queue *q)
{
    return (double)q->load + b->idle_weight;
}

static uint32_t *count_of(const struct balance *b, const struct spread_queue *q, uint32_t group)
{
    return &b->counts[(size_t)q->topic * b->s->group_count + group];
}

static void place(struct balance *b, struct spread_queue *q, uint32_t group)
{
    if (q->to != SPREAD_NOWHERE) {
        b->loads[q->to] -= weight_of(b, q);
        --*count_of(b, q, q->to);
    }
    q->to = group;
    b->loads[group] += weight_of(b, q);
    ++*count_of(b, q, group);
}

static uint32_t lightest_target(const struct balance *b)
{
    uint32_t best = SPREAD_NOWHERE;
    for (uint32_t i = 0; i < b->s->group_count; i++)
        if (b->s->is_target[i] && (best == SPREAD_NOWHERE || b->loads[i] < b->loads[best]))
            best = i;
    ENSURE(best != SPREAD_NOWHERE);
    return best;
}

static struct spread_queue *heaviest_unplaced(const struct spread *s)
{
    struct spread_queue *best = NULL;
    for (struct spread_queue *q = s->queues; q < s->queues + s->queue_count; q++)
        if (q->to == SPREAD_NOWHERE && (!best || q->load > best->load))
            best = q;
    return best;
}

/* Returns 0 if the move is not worth it. Of similar moves, one that also spreads its topic gains more. */
static double gain_of(const struct balance *b, const struct spread_queue *q, uint32_t target)
{
    double weight = weight_of(b, q), gap = b->loads[q->to] - b->loads[target];
    if (q->is_pinned || q->to != q->from || gap < weight * WEIGHT_MARGIN ||
        gap < b->loads[q->to] * b->load_margin)
        return 0;
    double here = *count_of(b, q, q->to), there = *count_of(b, q, target);
    return weight * (gap - weight) * (4 + (here - there) / (here + there));
}

static bool make_best_move(struct balance *b)
{
    uint32_t target = lightest_target(b);
    struct spread_queue *best = NULL;
    double best_gain = 0;
    for (struct spread_queue *q = b->s->queues; q < b->s->queues + b->s->queue_count; q++) {
        double gain = gain_of(b, q, target);
        if (gain > best_gain) {
            best = q;
            best_gain = gain;
        }
    }
    if (best)
        place(b, best, target);
    return best != NULL;
}

void spread_queues(const struct spread *s)
{
    double total = 0;
    for (uint32_t i = 0; i < s->queue_count; i++)
        total += (double)s->queues[i].load;
    struct balance b = {.s = s,
                        .idle_weight = 1 + (total > 0 ? IDLE_SHARE * total / s->queue_count : 0),
                        .load_margin = total > 0 ? LOAD_MARGIN : 0,
                        .loads = mem_new(s->group_count, sizeof *b.loads),
                        .counts = mem_new((size_t)s->topic_count * s->group_count, sizeof *b.counts)};
    for (uint32_t i = 0; i < s->queue_count; i++) {
        struct spread_queue *q = &s->queues[i];
        q->to = SPREAD_NOWHERE;
        if (q->from != SPREAD_NOWHERE && (s->is_target[q->from] || q->is_pinned))
            place(&b, q, q->from);
    }
    for (struct spread_queue *q; s->queue_count > 0 && (q = heaviest_unplaced(s));)
        place(&b, q, lightest_target(&b));
    while (s->queue_count > 0 && !s->only_evicts && make_best_move(&b))
        continue;
    free(b.loads);
    free(b.counts);
}
