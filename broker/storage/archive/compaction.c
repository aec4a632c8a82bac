/* compaction.c - see compaction.h. */
#include "broker/storage/archive/compaction.h"

#include "broker/storage/archive/plans.h"

#define KEYS_ENOUGH  500000u /* A pass reads no further object once it has this many keys (24 MiB). */
#define SOURCES_MAX  4096u
#define CLEAN_FACTOR 4u /* A pass waits until it reads at most so many old bytes for a new one ... */
#define WAIT_MAX_MS  (UINT64_C(24) * 3600000) /* ... but no longer than this. */

void compaction_end(struct compaction *pass)
{
    rows_release(&pass->sources);
    key_map_release(&pass->keys);
    pass->next = pass->end = 0;
}

/* Compacted messages are read from the archive even while the log has them. So recent ones are left alone: a consumer
 * that keeps up gets every message, and does not depend on the store. */
bool compaction_begin(struct compaction *pass, const struct census *c, const struct archive_context *a)
{
    const struct archive_series *series = state_archive_series(a->f->state, SERIES_COMPACTED);
    uint64_t clean_bytes = 0, dirty_bytes = 0;
    *pass = (struct compaction){.vault = a->vault, .sources = ROWS_OF(struct archive_object)};
    for (uint32_t i = 0; series && i < series->count && pass->sources.count < SOURCES_MAX; i++) {
        const struct archive_object *o = series->objects[i];
        if (o->to <= series->compacted_to) {
            clean_bytes += o->size;
        } else if (o->to > c->end ||
                   !expiry_object_is_older(&c->expiry, o, (uint64_t)a->settings->interval_ms)) {
            break;
        } else if (!census_is_damaged(c, o)) {
            dirty_bytes += o->size;
            rows_add(&pass->sources, o);
        }
    }
    bool is_due =
        dirty_bytes > 0 && (clean_bytes <= CLEAN_FACTOR * dirty_bytes + (uint64_t)a->settings->object_bytes ||
                            expiry_object_is_older(&c->expiry, rows_at(&pass->sources, 0), WAIT_MAX_MS));
    if (!is_due)
        compaction_end(pass);
    return is_due;
}

int compaction_read_keys(struct task *task)
{
    struct compaction *pass = (struct compaction *)task;
    for (; pass->read_count < pass->sources.count && pass->keys.count < KEYS_ENOUGH; pass->read_count++) {
        const struct archive_object *o = rows_at(&pass->sources, pass->read_count);
        struct rows messages = ROWS_OF(struct message_row);
        struct buf *bytes = buf_new(o->size);
        int rc = object_fetch_messages(pass->vault, o, bytes, &messages, &task->err);
        for (uint32_t i = 0; rc == 0 && i < messages.count; i++) {
            const struct message_row *m = rows_at(&messages, i);
            key_map_add(&pass->keys, m, bytes->data + m->at);
        }
        rows_release(&messages);
        buf_unref(bytes);
        if (rc != 0)
            return rc;
        pass->end = o->to;
    }
    return 0;
}

bool compaction_plan(struct compaction *pass, const struct census *c, const struct archive_context *a,
                     struct rewrite *r)
{
    const struct archive_series *series = state_archive_series(a->f->state, SERIES_COMPACTED);
    uint32_t first = series ? archive_series_find(series, pass->next) : 0;
    while (series && first < series->count && census_is_damaged(c, series->objects[first]))
        first++;
    if (!series || first == series->count || series->objects[first]->to > pass->end) {
        compaction_end(pass);
        return false;
    }
    plan_take_neighbours(c, a, series, first, pass->end, &r->inputs);
    r->kind = REWRITE_COMPACT;
    r->keys = &pass->keys;
    return true;
}
