/* rewrite.c - see rewrite.h. */
#include "broker/storage/archive/rewrite.h"

#include <sys/param.h>

#include "broker/storage/archive/upload.h"
#include "common/base/mem.h"

struct work {
    struct rewrite *r;
    struct vault *vault;
    struct object_draft draft;
    bool has_wanted, has_unwanted;
};

static const struct archive_object *input_at(const struct rewrite *r, uint32_t index)
{
    return rows_at(&r->inputs, index);
}

bool rewrite_expires(const struct rewrite *r, const struct live_topic *topic)
{
    const struct archive_object *o = input_at(r, 0);
    return r->kind == REWRITE_EXPIRE && topic->expired.series == o->series && topic->expired.to == o->to;
}

/* Returns NULL if the topic is deleted, or its messages in this object have expired earlier. */
static const struct live_topic *reader_of(const struct rewrite *r, const struct archive_object *o,
                                          uint64_t queue)
{
    const struct live_topic *topic = rows_find(r->topics, archive_topic_uid(queue));
    return topic && topic->begin < o->to ? topic : NULL;
}

/* ---- the run tables ---- */

static void note_run(struct work *w, const struct archive_object *o, const struct run_row *run)
{
    struct change_contents *contents = &w->r->contents;
    const struct live_topic *topic = reader_of(w->r, o, run->queue);
    bool is_expiring = topic && rewrite_expires(w->r, topic);
    if (topic)
        rows_add(&contents->topics,
                 &(struct topic_change){.uid = topic->uid, .bytes = is_expiring ? run->bytes : 0});
    if (topic && !is_expiring) {
        rows_add(&w->draft.queues, &(struct queue_range){run->queue, run->first, run->end});
        w->has_wanted |= run->first < run->end;
        return;
    }
    w->has_unwanted |= run->bytes > 0;
    if (is_expiring)
        rows_add(&contents->mins, &(struct queue_min){run->queue, run->end});
}

/* Sorts the rows, and folds those with the same first column into one. */
static void fold(struct rows *rows, void (*add)(void *sum, const void *row))
{
    rows_sort(rows);
    uint32_t count = rows->count;
    rows->count = MIN(count, 1);
    for (uint32_t i = 1; i < count; i++) {
        uint64_t *last = rows_last(rows);
        const uint64_t *row = rows_at(rows, i);
        if (*row == *last)
            add(last, row);
        else
            memmove(rows_at(rows, rows->count++), row, rows->columns * sizeof *row);
    }
}

static void add_range(void *sum, const void *row)
{
    ((struct queue_range *)sum)->end = ((const struct queue_range *)row)->end;
}

static void add_min(void *sum, const void *row)
{
    ((struct queue_min *)sum)->offset = ((const struct queue_min *)row)->offset;
}

static void add_bytes(void *sum, const void *row)
{
    ((struct topic_change *)sum)->bytes += ((const struct topic_change *)row)->bytes;
}

static int read_directories(struct work *w, struct err *err)
{
    struct rewrite *r = w->r;
    for (r->failed_input = 0; r->failed_input < r->inputs.count; r->failed_input++) {
        const struct archive_object *o = input_at(r, r->failed_input);
        struct rows runs;
        int rc = object_fetch_runs(w->vault, o, &runs, err);
        for (uint32_t i = 0; rc == 0 && i < runs.count; i++)
            note_run(w, o, rows_at(&runs, i));
        rows_release(&runs);
        if (rc != 0)
            return rc;
    }
    fold(&w->draft.queues, add_range);
    fold(&r->contents.topics, add_bytes);
    fold(&r->contents.mins, add_min);
    return 0;
}

/* ---- the messages ---- */

static bool is_wanted(struct work *w, const struct archive_object *o, const struct message_row *m)
{
    struct rewrite *r = w->r;
    const struct live_topic *topic = reader_of(r, o, m->queue);
    struct topic_change *change = topic ? rows_find(&r->contents.topics, topic->uid) : NULL;
    if (!change || rewrite_expires(r, topic))
        return false;
    if (!r->keys || !key_map_supersedes(r->keys, m, w->draft.bytes + m->at))
        return true;
    change->bytes += m->size;
    w->has_unwanted = true;
    return false;
}

static int read_messages(struct work *w, struct buf *bytes, struct err *err)
{
    struct rewrite *r = w->r;
    w->draft.bytes = bytes->data;
    for (r->failed_input = 0; r->failed_input < r->inputs.count; r->failed_input++) {
        const struct archive_object *o = input_at(r, r->failed_input);
        struct rows messages = ROWS_OF(struct message_row);
        int rc = object_fetch_messages(w->vault, o, bytes, &messages, err);
        for (uint32_t i = 0; rc == 0 && i < messages.count; i++)
            if (is_wanted(w, o, rows_at(&messages, i)))
                rows_add(&w->draft.messages, rows_at(&messages, i));
        rows_release(&messages);
        if (rc != 0)
            return rc;
    }
    rows_sort(&w->draft.messages);
    return 0;
}

static bool changes_something(const struct work *w)
{
    return w->has_unwanted || w->r->inputs.count > 1;
}

/* The new object keeps the times of the old ones, even if compaction has left it no message. */
static int write_object(struct work *w, struct err *err)
{
    struct rewrite *r = w->r;
    struct archive_object o =
        change_object(&r->change, input_at(r, 0)->series, r->contents.from, r->contents.to);
    dl_pos_t damaged;
    r->failed_input = UINT32_MAX;
    int rc = upload_object(w->vault, &w->draft, &o, &damaged, err);
    for (uint32_t i = 0; i < r->inputs.count; i++) {
        o.oldest_ms = MIN(o.oldest_ms, input_at(r, i)->oldest_ms);
        o.newest_ms = MAX(o.newest_ms, input_at(r, i)->newest_ms);
    }
    rows_add(&r->contents.objects, &o);
    return rc;
}

static int copy_wanted(struct work *w, struct err *err)
{
    size_t size = 0;
    for (uint32_t i = 0; i < w->r->inputs.count; i++)
        size += input_at(w->r, i)->size;
    struct buf *bytes = buf_new(size);
    int rc = read_messages(w, bytes, err);
    if (rc == 0 && changes_something(w))
        rc = write_object(w, err);
    buf_unref(bytes);
    return rc;
}

static void pack(struct rewrite *r, bool replaces)
{
    Ledgermq__Command__ArchiveRewrite m = LEDGERMQ__COMMAND__ARCHIVE_REWRITE__INIT;
    m.series = input_at(r, 0)->series;
    m.replaces = replaces;
    m.compacts = r->kind == REWRITE_COMPACT;
    m.purges = r->kind == REWRITE_PURGE || r->kind == REWRITE_SKIP;
    m.purged_from = r->purged_from;
    m.expired = mem_new(r->topics->count, sizeof *m.expired);
    for (uint32_t i = 0; i < r->topics->count; i++) {
        const struct live_topic *topic = rows_at(r->topics, i);
        if (rewrite_expires(r, topic))
            m.expired[m.n_expired++] = (uint32_t)topic->uid;
    }
    change_pack(&r->change, &r->contents, &m.base, &m.change);
    free(m.expired);
}

int rewrite_run(struct task *task)
{
    struct rewrite *r = (struct rewrite *)task;
    if (r->kind == REWRITE_DROP || r->kind == REWRITE_SKIP) {
        pack(r, r->kind == REWRITE_DROP);
        return 0;
    }
    struct work w = {.r = r, .vault = r->change.publisher->a->vault, .draft = object_draft_new()};
    int rc = read_directories(&w, &task->err);
    if (rc == 0 && w.has_wanted && (changes_something(&w) || r->keys))
        rc = copy_wanted(&w, &task->err);
    if (rc == 0)
        pack(r, !w.has_wanted || changes_something(&w));
    object_draft_release(&w.draft);
    return rc;
}
