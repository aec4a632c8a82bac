/* scrub.c - see scrub.h. */
#include "broker/state/scrub.h"

#include <stdio.h>

#include "broker/state/internal.h"

#define PIECE_QUEUES 500u

/* NULL also while the block is in memory only, and when the log has forgotten its messages. */
static const struct block_ref *find(const struct state *s, struct block_name name)
{
    const struct topic_rec *t = owner_find_uid(s, name.topic_uid);
    if (!t || name.queue_id >= t->t.queue_count)
        return NULL;
    const struct queue *q = &t->queues[name.queue_id];
    uint32_t i = name.number - block_number(q->first);
    const struct block_ref *ref = i < directory_count(q->blocks) ? directory_at(q->blocks, i) : NULL;
    return ref && ref->position >= s->log_begin && ref->position < s->checkpointed_end ? ref : NULL;
}

int state_next_block(const struct state *s, struct block_walk *walk, struct block_name *name)
{
    for (uint32_t i = 0; i < PIECE_QUEUES; i++) {
        const struct topic_rec *t = owner_find(s, str_of(walk->topic));
        if (!t || walk->queue_id >= t->t.queue_count) {
            const struct topic *next = state_topic_after(s, str_of(walk->topic));
            if (!next)
                return ERR_NOT_FOUND;
            snprintf(walk->topic, sizeof walk->topic, "%s", next->name);
            walk->queue_id = walk->number = 0;
            continue;
        }
        uint32_t first = block_number(queue_min(&t->queues[walk->queue_id], s->log_begin));
        *name = (struct block_name){t->t.uid, walk->queue_id, walk->number > first ? walk->number : first};
        walk->number = name->number + 1;
        if (find(s, *name))
            return 0;
        walk->queue_id++;
        walk->number = 0;
    }
    return ERR_AGAIN;
}

struct block_job {
    struct job job; /* first */
    struct checkpoint *checkpoint;
    struct block_name name;
    uint32_t slot;
    struct buf *data;
    bool mends;
    int rc;
    state_block_fn done;
    void *arg;
};

static bool is_block(const void *data, struct block_name name)
{
    return block_valid(data, queue_uid(name.topic_uid, name.queue_id), name.number);
}

static void block_run(struct job *job)
{
    struct block_job *j = (struct block_job *)job;
    j->rc = j->checkpoint->scrub_block(j->checkpoint->impl, j->slot, j->mends, j->data->data);
    if (j->rc == 0 && !is_block(j->data->data, j->name))
        j->rc = ERR_DAMAGED;
}

static void block_done(struct job *job)
{
    struct block_job *j = (struct block_job *)job;
    j->done(j->arg, j->rc, j->rc == 0 ? j->data : NULL);
    buf_unref(j->data);
    free(j);
}

int state_scrub_block(struct state *s, struct block_name name, struct str mend, state_block_fn done,
                      void *arg)
{
    const struct block_ref *ref = find(s, name);
    if (!ref || !s->worker)
        return ref ? ERR_CLOSED : ERR_NOT_FOUND;
    if (mend.p && (mend.len != CHECKPOINT_BLOCK_BYTES || !is_block(mend.p, name)))
        return ERR_MALFORMED;
    struct block_job *j = mem_new(1, sizeof *j);
    *j = (struct block_job){.job = {.run = block_run, .done = block_done},
                            .checkpoint = s->checkpoint,
                            .name = name,
                            .slot = ref->slot,
                            .data = mend.p ? buf_copy(mend.p, mend.len) : buf_new(CHECKPOINT_BLOCK_BYTES),
                            .mends = mend.p != NULL,
                            .done = done,
                            .arg = arg};
    j->data->len = CHECKPOINT_BLOCK_BYTES;
    int rc = worker_submit(s->worker, &j->job);
    if (rc != 0) {
        buf_unref(j->data);
        free(j);
    }
    return rc;
}

void state_block_text(const struct state *s, struct block_name name, char *out, size_t size)
{
    const struct topic_rec *t = topics_find_uid(s, name.topic_uid);
    if (name.topic_uid == 0)
        snprintf(out, size, "state/index: block %u of bucket %u of the key index", name.number,
                 name.queue_id);
    else
        snprintf(out, size, "state/index: block %u of queue %u of topic %s", name.number, name.queue_id,
                 t ? t->t.name : "(deleted)");
}
