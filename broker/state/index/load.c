/*
 * load.c - reads index blocks that are not in memory, on the state thread.
 *
 * The block goes into the cache, and whoever asked looks there again. When several ask for the same block, the later
 * ones read it too; the cache keeps one.
 */
#include <stdatomic.h>
#include <sys/param.h>
#include <utlist.h>

#include "broker/state/index/archived.h"
#include "broker/state/index/rows_ahead.h"
#include "broker/state/internal.h"

#define AHEAD_BLOCKS_MAX 4U              /* One call of state_load_rows_ahead looks at so many blocks. */
#define AHEAD_LOADS_MAX  (LOADS_MAX / 4) /* The other loads are kept for those who wait. */

/* One flush, one piece of deleted topics and LOADS_MAX loads are far fewer than a worker's queue holds. */
_Static_assert(LOADS_MAX + 2 < WORKER_QUEUE_MAX, "the worker takes all our jobs");

struct load {
    struct job job;      /* first */
    struct state *state; /* loop thread only; gone when abandoned */
    atomic_bool abandoned;
    struct checkpoint *checkpoint;
    struct load_order order;
    uint32_t first_number;  /* The load begins with this block. Unlike name.number, it never changes. */
    struct block_name name; /* of the block that was read last ... */
    uint32_t slot;
    struct buf *data; /* ... and its bytes; NULL: none is for the cache */
    int rc;
    struct load *prev, *next;
    uint32_t slots[]; /* order.count */
};

static int read_block(struct load *l)
{
    int rc = l->checkpoint->read_block(l->checkpoint->impl, l->slot, l->data->data);
    if (rc == 0 &&
        !block_valid(l->data->data, queue_uid(l->name.topic_uid, l->name.queue_id), l->name.number))
        return ERR_DAMAGED;
    return rc;
}

static void load_run(struct job *job)
{
    struct load *l = (struct load *)job;
    const struct load_order *o = &l->order;
    l->data = buf_new(CHECKPOINT_BLOCK_BYTES);
    l->data->len = CHECKPOINT_BLOCK_BYTES;
    for (uint32_t i = 0; i < o->count && !atomic_load(&l->abandoned); i++, l->name.number--) {
        l->slot = l->slots[i];
        l->rc = read_block(l);
        if (l->rc || !o->stops_at || o->stops_at(o->stops_arg, l->data->data))
            return;
    }
    buf_unref(l->data);
    l->data = NULL;
}

static void load_done(struct job *job)
{
    struct load *l = (struct load *)job;
    bool abandoned = atomic_load(&l->abandoned);
    if (!abandoned) {
        struct state *s = l->state;
        DL_DELETE(s->loads, l);
        s->load_count--;
        if (l->rc == 0 && l->data)
            block_cache_add(s->cache, l->slot, l->data, false);
        if (l->rc != 0 && s->on_suspect)
            s->on_suspect(s->on_suspect_arg, &l->name);
    }
    buf_unref(l->data);
    void (*done)(void *arg, int err) = l->order.done;
    void *arg = l->order.arg;
    int rc = l->rc;
    free(l);
    if (!abandoned)
        done(arg, rc);
}

int load_blocks(struct state *s, const struct topic_rec *t, uint32_t queue_id, const struct load_order *order)
{
    if (!s->worker)
        return ERR_CLOSED;
    if (s->load_count >= LOADS_MAX)
        return ERR_BUSY;
    const struct queue *q = &t->queues[queue_id];
    struct load *l = mem_new(1, sizeof *l + order->count * sizeof *l->slots);
    l->job.run = load_run;
    l->job.done = load_done;
    l->state = s;
    l->checkpoint = s->checkpoint;
    l->order = *order;
    l->name = (struct block_name){t->t.uid, queue_id, block_number(block_first(q, order->block))};
    l->first_number = l->name.number;
    for (uint32_t i = 0; i < order->count; i++)
        l->slots[i] = directory_at(q->blocks, order->block - i)->slot;
    DL_APPEND(s->loads, l);
    s->load_count++;
    int rc = worker_submit(s->worker, &l->job);
    ENSURE(rc == 0);
    return 0;
}

int state_load_rows(struct state *s, struct str topic, uint32_t queue_id, uint64_t offset,
                    void (*done)(void *arg, int err), void *arg)
{
    struct topic_rec *t;
    const struct queue *q = queue_find(s, topic, queue_id, &t);
    if (state_is_archived(s, topic, queue_id, offset))
        return archived_load(s, t, queue_id, offset, done, arg);
    if (!q || offset >= q->max || offset < queue_min(q, s->log_begin))
        return ERR_NOT_FOUND;
    uint32_t block = (uint32_t)((offset - q->first) / ROWS_PER_BLOCK), count;
    const uint8_t *rows;
    bool here = block_rows(s, q, block, &rows, &count) == 0;
    struct load_order order = {.block = block, .count = here ? 0 : 1, .done = done, .arg = arg};
    return load_blocks(s, t, queue_id, &order);
}

static bool is_loading(const struct state *s, struct block_name name)
{
    for (const struct load *l = s->loads; l; l = l->next)
        if (l->name.topic_uid == name.topic_uid && l->name.queue_id == name.queue_id &&
            l->first_number == name.number)
            return true;
    return false;
}

static void ignore_result(void *, int)
{
}

void state_load_rows_ahead(struct state *s, struct str topic, uint32_t queue_id, uint64_t from,
                           uint32_t count)
{
    struct topic_rec *t;
    const struct queue *q = queue_find(s, topic, queue_id, &t);
    if (!q || count == 0 || from >= q->max || from < queue_min(q, s->log_begin) ||
        state_is_archived(s, topic, queue_id, from))
        return;
    uint32_t first = (uint32_t)((from - q->first) / ROWS_PER_BLOCK);
    uint32_t last = (uint32_t)((MIN(from + count, q->max) - 1 - q->first) / ROWS_PER_BLOCK);
    last = MIN(last, first + AHEAD_BLOCKS_MAX - 1);
    for (uint32_t block = first; block <= last && s->load_count < AHEAD_LOADS_MAX; block++) {
        const uint8_t *rows;
        uint32_t row_count;
        if (block_rows(s, q, block, &rows, &row_count) != ERR_AGAIN ||
            is_loading(s, (struct block_name){t->t.uid, queue_id, block_number(block_first(q, block))}))
            continue;
        if (load_blocks(s, t, queue_id,
                        &(struct load_order){.block = block, .count = 1, .done = ignore_result}))
            return;
    }
}

void loads_abandon(struct state *s)
{
    struct load *l;
    DL_FOREACH(s->loads, l)
        atomic_store(&l->abandoned, true);
}
