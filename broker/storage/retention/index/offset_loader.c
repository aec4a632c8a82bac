/* offset_loader.c - loads what a lookup in the queue index lacks; see offset_loader.h. */
#include "broker/storage/retention/index/offset_loader.h"

#define ATTEMPTS_MAX 16u /* A lookup needs two loads, unless the cache drops them meanwhile. */

static void on_loaded(void *arg, int err)
{
    struct offset_loader *l = arg;
    l->is_loading = false;
    l->rc = err;
    if (!l->f->stopped)
        pieces_start(l->f->pieces, l->work);
}

static int end_lookup(struct offset_loader *l, int rc)
{
    l->attempts = 0;
    l->rc = 0;
    return rc;
}

static int load(struct offset_loader *l, const struct topic *t, uint32_t queue_id, uint64_t offset)
{
    ENSURE(!l->is_loading);
    if (l->rc != 0 || l->attempts == ATTEMPTS_MAX)
        return end_lookup(l, l->rc != 0 && l->rc != ERR_AGAIN ? l->rc : ERR_BUSY);
    int rc = state_load_rows(l->f->state, str_of(t->name), queue_id, offset, on_loaded, l);
    l->is_loading = rc == 0;
    l->attempts += rc == 0;
    return rc == 0 || rc == ERR_BUSY ? ERR_AGAIN : end_lookup(l, rc); /* Other loads end soon. */
}

int offset_loader_find(struct offset_loader *l, const struct topic *t, uint32_t queue_id, dl_pos_t position,
                       uint64_t *offset)
{
    struct offset_range range = state_offset_at(l->f->state, t, queue_id, position);
    *offset = range.low;
    if (range.low == range.high)
        return end_lookup(l, 0);
    return load(l, t, queue_id, state_offset_to_load(l->f->state, t, queue_id, position));
}

int offset_loader_rows(struct offset_loader *l, const struct topic *t, uint32_t queue_id, uint64_t offset,
                       uint32_t max, struct index_row *rows, uint32_t *count)
{
    int rc = state_rows(l->f->state, str_of(t->name), queue_id, offset, max, rows, count);
    return rc == ERR_AGAIN ? load(l, t, queue_id, offset) : end_lookup(l, 0);
}
