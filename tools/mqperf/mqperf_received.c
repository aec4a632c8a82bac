/*
 * mqperf_received.c - what has come of each queue, and in which order.
 *
 * A message may come again, but it must not come late: it is *out of order* when
 *   - it comes for the first time, and a later one of its queue has come before;
 *   - it comes again, behind a later one, though its queue has not changed hands since that one came: a repeat is
 *     explained by a new owner who begins at what the group had committed, and by nothing else;
 *   - it comes from a member whose successor has already had messages of that queue.
 * Only orderly groups promise this.
 */
#include <stdlib.h>
#include <string.h>

#include "common/base/bytes.h"
#include "common/base/ensure.h"
#include "common/base/mem.h"
#include "tools/mqperf/mqperf_subscribe.h"

#define QUEUES_MAX    4096u
#define OFFSETS_FIRST 4096u

/* From the time when a member was given the queue to the time when it, or another, was given it anew. */
struct reign {
    uint32_t number; /* counts up for each member; 0: it never had the queue */
    bool over;       /* a successor has had messages */
};
struct queue_received {
    char broker[ROUTE_NAME_MAX];
    int32_t id;
    uint32_t owner;               /* member whose message came last */
    uint32_t owner_reign;         /* 0: nothing has come */
    int64_t last;                 /* what came last */
    int64_t highest;              /* of all that came */
    struct reign of[MEMBERS_MAX]; /* now, of each member */
    uint64_t cap;
    uint8_t *bits; /* of offsets */
};
struct received {
    struct received_counts counts;
    uint32_t queue_count;
    struct queue_received queues[QUEUES_MAX];
};

struct received *received_new(void)
{
    return mem_new(1, sizeof(struct received));
}

void received_free(struct received *r)
{
    for (uint32_t i = 0; i < r->queue_count; i++)
        free(r->queues[i].bits);
    free(r);
}

static const struct queue_received *find(const struct received *r, const char *broker, int32_t id)
{
    for (uint32_t i = 0; i < r->queue_count; i++)
        if (r->queues[i].id == id && strcmp(r->queues[i].broker, broker) == 0)
            return &r->queues[i];
    return NULL;
}

static struct queue_received *find_or_add(struct received *r, const char *broker, int32_t id)
{
    struct queue_received *q = (struct queue_received *)find(r, broker, id);
    if (q)
        return q;
    if (r->queue_count == QUEUES_MAX)
        fatal("more than %u queues", QUEUES_MAX);
    q = &r->queues[r->queue_count++];
    snprintf(q->broker, sizeof q->broker, "%s", broker);
    q->id = id;
    q->last = q->highest = -1;
    return q;
}

void received_owner(struct received *r, const char *broker, int32_t queue, uint32_t member)
{
    struct reign *reign = &find_or_add(r, broker, queue)->of[member];
    reign->number++;
    reign->over = false;
}

static bool is_known(const struct queue_received *q, uint64_t offset)
{
    return offset / 8 < q->cap && (q->bits[offset / 8] & 1u << (offset & 7)) != 0;
}

static void make_known(struct queue_received *q, uint64_t offset)
{
    while (offset / 8 >= q->cap) {
        uint64_t cap = q->cap == 0 ? OFFSETS_FIRST : q->cap * 2;
        q->bits = mem_resize(q->bits, cap, 1);
        memset(q->bits + q->cap, 0, cap - q->cap);
        q->cap = cap;
    }
    q->bits[offset / 8] |= (uint8_t)(1u << (offset & 7));
}

void received_note(struct received *r, const char *broker, int32_t queue, uint32_t member, int64_t offset)
{
    struct queue_received *q = find_or_add(r, broker, queue);
    struct reign *reign = &q->of[member];
    bool again = is_known(q, (uint64_t)offset);
    bool same_owner = q->owner == member && q->owner_reign == reign->number;
    if (!same_owner && q->owner_reign == q->of[q->owner].number)
        q->of[q->owner].over = true;
    r->counts.duplicates += again;
    r->counts.returns += offset <= q->last;
    r->counts.out_of_order +=
        reign->over || (!again && offset < q->highest) || (same_owner && offset <= q->last);
    make_known(q, (uint64_t)offset);
    q->owner = member;
    q->owner_reign = reign->number;
    q->last = offset;
    if (offset > q->highest)
        q->highest = offset;
}

uint64_t received_missing(const struct received *r, const char *broker, int32_t queue, uint64_t from,
                          uint64_t to)
{
    const struct queue_received *q = find(r, broker, queue);
    uint64_t missing = 0;
    for (uint64_t offset = from; offset < to; offset++)
        missing += !q || !is_known(q, offset);
    return missing;
}

struct received_counts received_count(const struct received *r)
{
    return r->counts;
}
