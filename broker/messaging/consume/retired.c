/* retired.c - looks for a group's messages above a topic's read queues, from the highest queue down. */
#include "broker/messaging/consume/retired.h"

#include <sys/param.h>

#include "broker/state/leases/leases.h"
#include "broker/state/tables/request_modes.h"

/* Returns the number of queues up to the last one below `end` that the group has not finished. */
static uint32_t count_unfinished(const struct state *s, struct str group, const struct topic *t, uint32_t end)
{
    struct str topic = {t->name, t->name_len};
    for (; end > t->read_queues; end--) {
        uint64_t min, max, offset;
        ENSURE(state_queue_bounds(s, topic, end - 1, &min, &max) == 0);
        if (max == 0)
            continue;
        if (state_offset(s, group, topic, end - 1, &offset) != 0)
            offset = 0;
        /* Leases of deleted messages remain until a pop drops them. */
        if (offset < max && (min < max || state_lease_queue(s, group, t, end - 1)))
            break;
    }
    return end;
}

uint32_t retired_queues_to_pop(const struct state *s, struct str group, const struct topic *t)
{
    return count_unfinished(s, group, t, t->queue_count);
}

/* Returns the group's offsets on the topic, or NULL. */
static const struct progress *find_progress(struct state *s, struct str group, const struct topic *t)
{
    struct walk topics;
    state_walk_progress_of_group(s, group, &topics);
    const struct progress *p = walk_next(&topics);
    while (p && p->topic != t)
        p = walk_next(&topics);
    walk_end(&topics);
    return p;
}

static bool consumes_by_pop(const struct state *s, struct str group, const struct topic *t,
                            const struct progress *p)
{
    for (uint32_t i = 0; p && i < p->count; i++)
        if (state_lease_queue(s, group, t, p->rows[i].queue_id))
            return true;
    const struct request_mode *mode = state_request_mode(s, group, t);
    return mode && mode->pop;
}

uint32_t retired_queues_to_count(struct state *s, struct str group, const struct topic *t)
{
    uint32_t count = retired_queues_to_pop(s, group, t);
    if (count == t->read_queues)
        return count;
    const struct progress *p = find_progress(s, group, t);
    if (consumes_by_pop(s, group, t, p))
        return count;
    /* A pull group that began after the topic had shrunk has nothing to do with the old queues. */
    uint32_t known = MAX(topic_queues(t), p ? p->rows[p->count - 1].queue_id + 1 : 0);
    return count_unfinished(s, group, t, MIN(count, known));
}
