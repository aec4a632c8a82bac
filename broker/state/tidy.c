/*
 * tidy.c - clears the index of messages that the log has forgotten.
 *
 * A queue that grows forgets its oldest blocks by itself (qindex.c). Here those are visited where nothing comes any
 * more, a piece at a time; there may be a million queues. Then it is known which is the oldest block that any queue
 * has. The files before it go with the next flush, since from then on no record names a block in them.
 */
#include <stdio.h>

#include "broker/state/internal.h"

#define PIECE_QUEUES 200u
#define PIECE_BLOCKS 200u

/* The queue after the last one visited; false: all have been. */
static bool next_queue(struct state *s, struct topic_rec **t, uint32_t *queue_id)
{
    struct tidy *tidy = &s->tidy;
    *t = owner_find(s, str_of(tidy->topic));
    while (!*t || tidy->queue_id >= (*t)->t.queue_count) {
        const struct topic *next = state_topic_after(s, str_of(tidy->topic));
        if (!next)
            return false;
        snprintf(tidy->topic, sizeof tidy->topic, "%s", next->name);
        tidy->queue_id = 0;
        *t = topics_find(s, str_of(tidy->topic));
    }
    *queue_id = tidy->queue_id;
    return true;
}

static void begin(struct state *s)
{
    s->tidy = (struct tidy){.busy = true, .upto = s->log_begin, .first_slot = s->next_slot};
}

/* No queue has a block before this slot. */
static void finish(struct state *s)
{
    s->tidy.busy = false;
    s->tidy.done = s->tidy.upto;
    s->delta.first_slot = s->tidy.first_slot;
}

bool state_tidy(struct state *s)
{
    struct topic_rec *t;
    uint32_t queue_id, blocks = PIECE_BLOCKS;
    if (!s->tidy.busy && s->tidy.done == s->log_begin)
        return false;
    if (!s->tidy.busy)
        begin(s);
    for (uint32_t i = 0; i < PIECE_QUEUES; i++) {
        if (!next_queue(s, &t, &queue_id)) {
            finish(s);
            return false;
        }
        struct queue *q = &t->queues[queue_id];
        if (t != s->keys && queue_min(q, s->tidy.done) != queue_min(q, s->log_begin))
            traffic_note(s, t, NULL);
        queue_forget(s, t, queue_id, q, &blocks);
        if (blocks == 0)
            return true; /* there may be more in this queue */
        if (directory_count(q->blocks) > 0 && directory_at(q->blocks, 0)->slot < s->tidy.first_slot)
            s->tidy.first_slot = directory_at(q->blocks, 0)->slot;
        s->tidy.queue_id++;
    }
    return true;
}
