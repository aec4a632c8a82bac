/* cut.c - counts the messages that a deletion takes from one topic. */
#include "broker/storage/retention/cut.h"

#include <sys/param.h>

#include "broker/state/leases/leases.h"
#include "broker/state/static/static.h"
#include "broker/storage/retention/expiry.h"
#include "common/base/mem.h"

struct cut *cuts_find(struct cut *cuts, uint32_t topic_uid)
{
    struct cut *cut;
    HASH_FIND(hh, cuts, &topic_uid, sizeof topic_uid, cut);
    return cut;
}

struct cut *cuts_add(struct cut **cuts, const struct topic *t)
{
    ENSURE(!cuts_find(*cuts, t->uid));
    struct cut *cut = mem_new(1, sizeof *cut);
    cut->topic_uid = t->uid;
    cut->queue_count = t->queue_count;
    cut->queues = mem_new(t->queue_count, sizeof *cut->queues);
    HASH_ADD(hh, *cuts, topic_uid, sizeof cut->topic_uid, cut);
    return cut;
}

void cuts_free(struct cut **cuts)
{
    struct cut *cut = *cuts;
    HASH_CLEAR(hh, *cuts);
    for (struct cut *next; cut; cut = next) {
        next = cut->hh.next;
        for (uint32_t i = 0; i < cut->reader_count; i++)
            free(cut->readers[i].group);
        free(cut->readers);
        free(cut->queues);
        free(cut);
    }
}

/* Nobody can read a piece of a static topic that has left its chain. */
static bool is_dropped_piece(const struct topic *t, uint32_t queue_id)
{
    const struct static_piece *piece = t->static_topic ? t->static_topic->slots[queue_id].piece : NULL;
    return t->static_topic && (!piece || piece->is_gone);
}

void cut_take(struct cut *cut, const struct state *s, uint32_t queue_id, uint64_t end)
{
    const struct topic *t = state_topic_by_uid(s, cut->topic_uid);
    ENSURE(t);
    ENSURE(queue_id < cut->queue_count && cut->queues[queue_id].end == 0);
    uint64_t min, max;
    if (is_dropped_piece(t, queue_id) || state_queue_bounds(s, str_of(t->name), queue_id, &min, &max) != 0)
        return;
    end = MAX(min, MIN(end, max));
    cut->queues[queue_id] = (struct queue_cut){.first = min, .end = end};
    cut->messages += end - min;
    if (queue_id < topic_queues(t) && expiry_has_own_policy(t))
        cut->kept += end - min;
}

void cut_take_queues(struct cut *cut, const struct state *s, uint32_t first_id, uint32_t end_id)
{
    cut->is_whole_topic = first_id == 0 && end_id == cut->queue_count;
    for (uint32_t id = first_id; id < end_id; id++)
        cut_take(cut, s, id, UINT64_MAX);
}

uint64_t cut_count_unread(struct cut *cut, const struct state *s, struct str group, uint32_t queue_id,
                          uint64_t offset)
{
    if (queue_id >= cut->queue_count || offset >= cut->queues[queue_id].end)
        return 0;
    struct queue_cut *queue = &cut->queues[queue_id];
    offset = MAX(offset, queue->first);
    /* POP consumers acknowledge out of order. */
    const struct lease_queue *leases =
        state_lease_queue(s, group, state_topic_by_uid(s, cut->topic_uid), queue_id);
    uint64_t acknowledged = state_lease_settled(leases, offset) - state_lease_settled(leases, queue->end);
    uint64_t unread = queue->end - offset - MIN(acknowledged, queue->end - offset);
    if (unread > queue->unread) {
        cut->unread += unread - queue->unread;
        queue->unread = unread;
    }
    return unread;
}

void cut_add_reader(struct cut *cut, const char *group, uint64_t unread)
{
    cut->readers = mem_grow(cut->readers, cut->reader_count, &cut->reader_cap, sizeof *cut->readers);
    cut->readers[cut->reader_count++] = (struct cut_reader){mem_copy(group, strlen(group)), unread};
}
