/* prefetch.c - see prefetch.h. */
#include "broker/state/prefetch.h"

#include "broker/state/base/compact.h"
#include "broker/state/internal.h"

#define BUSY_QUEUES_MIN 512u /* changed since the last flush; the buckets of the key index are half of that */

struct target {
    uint64_t hash;
    uint32_t queue_id;
    const struct topic_rec *topic;
    const struct queue *queue;
};

bool state_prefetch_pays(const struct state *s)
{
    return s->dirty_count >= BUSY_QUEUES_MIN;
}

static void fetch_queue(const struct state *s, struct target *to)
{
    const struct topic_rec *t = to->topic;
    if (!t || to->queue_id >= t->t.queue_count)
        return;
    to->queue = &t->queues[to->queue_id];
    __builtin_prefetch(&to->queue->first, 1);
    __builtin_prefetch(&to->queue->dirty, 1);
    if (t->traffic_at > 0)
        __builtin_prefetch(&s->traffic.rows[t->traffic_at - 1].bytes, 1);
}

void state_prefetch(const struct state *s, const struct str *bodies, uint32_t count)
{
    struct target all[PREFETCH_ENTRIES_MAX], *end = all;
    struct message m;
    ENSURE(count <= PREFETCH_ENTRIES_MAX);
    for (uint32_t i = 0; i < count; i++)
        if (compact_decode_either((const uint8_t *)bodies[i].p, bodies[i].len, &m) == 0)
            *end++ = (struct target){.hash = topic_index_hash(m.topic), .queue_id = (uint32_t)m.queue_id};
    for (struct target *to = all; to < end; to++)
        to->topic = topic_index_guess(&s->topics_by_name, to->hash);
    for (struct target *to = all; to < end; to++)
        fetch_queue(s, to);
    for (struct target *to = all; to < end; to++)
        if (to->queue)
            __builtin_prefetch(tail_end(to->queue), 1);
}
