/* given_up.c - reads and records what operators have done about given-up transactions; see given_up.h. */
#include "broker/state/tables/given_up.h"

#include <sys/param.h>

#include "broker/state/internal.h"
#include "broker/state/tables/dispositions.h"

/* No consumer group owns these records, so they stand under the topic's name. `topic` is NULL if it does not exist. */
static struct disposition_queue queue_of(const struct state *s)
{
    return (struct disposition_queue){STR(TOPIC_GIVEN_UP), state_topic(s, STR(TOPIC_GIVEN_UP)), 0};
}

uint64_t given_up_count(const struct state *s)
{
    uint64_t min, max;
    if (s->level < LEVEL_OWED || state_queue_bounds(s, STR(TOPIC_GIVEN_UP), 0, &min, &max) != 0)
        return 0;
    struct disposition_queue q = queue_of(s);
    return max - min - state_disposition_count(s, &q, DISPOSITION_RESENT, min, max) -
           state_disposition_count(s, &q, DISPOSITION_DISCARDED, min, max);
}

static bool next_without(const struct state *s, uint32_t kind_bits, uint64_t *offset)
{
    uint64_t min, max;
    if (state_queue_bounds(s, STR(TOPIC_GIVEN_UP), 0, &min, &max) != 0)
        return false;
    struct disposition_queue q = queue_of(s);
    *offset = state_next_without_disposition(s, &q, MAX(*offset, min), kind_bits);
    return *offset < max;
}

bool given_up_next(const struct state *s, uint64_t *offset)
{
    return next_without(s, DISPOSITIONS_OF_LETTERS, offset);
}

bool given_up_next_resumable(const struct state *s, uint64_t *offset)
{
    return next_without(s, DISPOSITION_BIT(DISPOSITION_RESENT), offset);
}

/* Apply calls this, so it must not ask for the queue's first offset, which differs between replicas. */
bool given_up_is_resumable(const struct state *s, uint64_t offset)
{
    struct disposition_queue q = queue_of(s);
    if (!q.topic || offset >= ((const struct topic_rec *)q.topic)->queues[0].max)
        return false;
    const struct disposition *d = state_disposition(s, &q, offset);
    return !d || d->kind != DISPOSITION_RESENT;
}

void given_up_record_resume(struct state *s, uint64_t offset)
{
    ENSURE(s->level >= LEVEL_OWED && given_up_is_resumable(s, offset));
    struct disposition_queue q = queue_of(s);
    dispositions_record(s, &q, offset, offset + 1, DISPOSITION_RESENT);
}

void given_up_record_release(struct state *s)
{
    struct disposition_queue q = queue_of(s);
    ENSURE(s->level >= LEVEL_OWED);
    if (!q.topic)
        return;
    uint64_t end = ((const struct topic_rec *)q.topic)->queues[0].max;
    /* In a full table, the rest is still listed. */
    (void)dispositions_fill(s, &q, 0, end, DISPOSITION_DISCARDED);
}
