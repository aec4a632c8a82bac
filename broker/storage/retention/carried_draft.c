/* carried_draft.c - lists the offsets and messages that a carried object must have; see carried_draft.h. */
#include "broker/storage/retention/carried_draft.h"

#include <sys/param.h>

#define ROWS_AT_ONCE 170u /* a block of the index */

void carried_draft_release(struct carried_draft *d)
{
    object_draft_release(&d->object);
    rows_release(&d->changes);
}

void carried_draft_begin(struct carried_draft *d, const struct deletion_order *order, dl_pos_t from,
                         dl_pos_t to)
{
    ENSURE(from < to);
    carried_draft_release(d);
    *d = (struct carried_draft){.order = order,
                                .from = from,
                                .to = to,
                                .object = object_draft_new(),
                                .changes = ROWS_OF(struct carried_change),
                                .lowest = UINT64_MAX,
                                .topic_uid = 1};
}

/* The offsets of one queue that the object keeps. */
struct kept {
    const struct topic *topic; /* It is NULL if the topic is not carried, and then nothing is kept. */
    uint64_t min;
    uint64_t all_from; /* Below it, only the messages of held light queues are. */
};

static struct kept kept_of(const struct carried_draft *d, uint64_t queue)
{
    const struct state *s = d->order->f->state;
    const struct owed *owed = d->order->owed;
    const struct topic *t = state_topic_by_uid(s, archive_topic_uid(queue));
    uint32_t queue_id = archive_queue_id(queue);
    uint64_t min, max;
    if (!t || !state_is_carried(t) || state_queue_bounds(s, str_of(t->name), queue_id, &min, &max) != 0)
        return (struct kept){NULL, UINT64_MAX, UINT64_MAX};
    bool is_sparse = !expiry_has_own_time(t) && owed_light_from(owed, t) != OWED_NONE;
    return (struct kept){t, min, is_sparse ? owed_from(owed_topic(owed, t->uid), queue_id) : min};
}

static bool is_kept(const struct carried_draft *d, const struct kept *kept, const struct message_row *m)
{
    return m->offset >= kept->min &&
           (m->offset >= kept->all_from || rows_find(&d->order->owed->positions, m->position));
}

static void add_message(struct carried_draft *d, const struct message_row *m)
{
    rows_add(&d->object.messages, m);
    d->bytes += m->size;
    d->lowest = MIN(d->lowest, m->position);
    d->highest = MAX(d->highest, m->position);
}

/* An empty range is listed too, because a search by offset must learn from each object on which side to go on. */
static void add_range(struct carried_draft *d, struct queue_range range, uint64_t min)
{
    if (range.end <= min)
        return;
    range.first = MAX(range.first, min);
    rows_add(&d->object.queues, &range);
    d->has_offsets |= range.first < range.end;
}

static void count_change(struct carried_draft *d, const struct message_row *m)
{
    struct carried_change *change = rows_last(&d->changes);
    if (!change || change->uid != archive_topic_uid(m->queue))
        change = rows_add(&d->changes, &(struct carried_change){.uid = archive_topic_uid(m->queue)});
    change->bytes += m->size;
    change->count++;
}

/* ---- from the index ---- */

static int collect_rows(struct carried_draft *d, struct offset_loader *loader, const struct kept *kept)
{
    struct index_row rows[ROWS_AT_ONCE];
    uint32_t count, i = 0;
    int rc = offset_loader_rows(loader, kept->topic, d->queue_id, d->range.end, ROWS_AT_ONCE, rows, &count);
    if (rc != 0)
        return rc;
    for (; i < count && rows[i].position < d->to; i++) {
        const struct index_row *row = &rows[i];
        ENSURE(row->size > 0 && row->position >= d->from);
        struct message_row m = {d->range.queue, d->range.end++,          row->position,
                                row->store_ms,  (uint32_t)row->tag_hash, 0,
                                row->size};
        if (is_kept(d, kept, &m)) {
            add_message(d, &m);
            count_change(d, &m);
        }
    }
    d->is_in_queue = count > 0 && i == count;
    if (!d->is_in_queue) {
        add_range(d, d->range, kept->min);
        d->queue_id++;
    }
    return 0;
}

int carried_draft_collect(struct carried_draft *d, struct offset_loader *loader)
{
    if (d->topic_uid > state_last_topic_uid(d->order->f->state))
        return ERR_NOT_FOUND;
    uint64_t queue = archive_queue(d->topic_uid, d->queue_id), first;
    struct kept kept = d->queue_id < QUEUES_MAX ? kept_of(d, queue) : (struct kept){0};
    if (!kept.topic) {
        d->topic_uid++;
        d->queue_id = 0;
        d->is_in_queue = false;
        return 0;
    }
    if (d->is_in_queue)
        return collect_rows(d, loader, &kept);
    int rc = offset_loader_find(loader, kept.topic, d->queue_id, d->from, &first);
    d->range = (struct queue_range){queue, first, first};
    d->is_in_queue = rc == 0;
    return rc;
}

/* ---- from earlier objects ---- */

void carried_draft_select(struct carried_draft *d, const struct rows *runs, const struct rows *messages)
{
    for (uint32_t run = 0, message = 0; run < runs->count;) {
        const struct run_row *first = rows_at(runs, run), *last = first;
        for (; run < runs->count && ((const struct run_row *)rows_at(runs, run))->queue == first->queue;
             run++)
            last = rows_at(runs, run);
        struct kept kept = kept_of(d, first->queue);
        add_range(d, (struct queue_range){first->queue, first->first, last->end}, kept.min);
        for (; message < messages->count; message++) {
            const struct message_row *m = rows_at(messages, message);
            if (m->queue != first->queue)
                break;
            if (is_kept(d, &kept, m))
                add_message(d, m);
            else if (kept.topic && m->position >= state_archived_topic(kept.topic)->spans[0].from)
                count_change(d, m);
        }
    }
}
