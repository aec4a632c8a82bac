/* repair.c - reads from the local log what a lost chunk or object had, and uploads that. */
#include "broker/storage/archive/repair.h"

#include <sys/param.h>

#include "broker/state/archive/source.h"
#include "broker/storage/archive/stretch.h"
#include "broker/storage/archive/upload.h"
#include "common/base/mem.h"
#include "dledger/archive/chunks.h"
#include "dledger/store/store.h"

#define PIECE_BYTES     (1u << 20) /* of one read, between those of consumers */
#define PIECE_MESSAGES  256u
#define FILLER_BYTES    (8u << 20) /* A gap is filled with chunks of about this size. */
#define CHUNK_MAX_BYTES (FILLER_BYTES + DL_RECORD_MAX)

static int refuse_log(int rc, struct err *err)
{
    return err_set(err, rc == ERR_CLOSED ? rc : ERR_IO, "the local log cannot be read: %s", err_text(rc));
}

/* ---- chunks ---- */

struct chunk_repair {
    struct task task; /* first */
    struct archive_context *a;
    uint64_t origin;
    struct chunk_name wanted, name; /* The second describes `records`. */
    dl_term_t prev_term, last_term;
    struct bld records;
    repair_done_fn done;
    void *arg;
};

static void load_records(struct chunk_repair *c);

static void end_chunk(struct chunk_repair *c, int rc)
{
    if (rc != 0)
        archive_note_failure(c->a, "repairing the log", &c->task.err);
    c->done(c->arg, rc == 0 ? REPAIR_DONE : REPAIR_FAILED);
    bld_drop(&c->records);
    free(c);
}

static int put_chunk(struct task *task)
{
    const struct chunk_repair *c = (const struct chunk_repair *)task;
    struct str records = buf_str(c->records.b);
    return chunk_put(c->a->vault, c->a->group, c->origin, &c->name, c->prev_term, &records, 1, &task->err);
}

static void on_chunk_put(struct task *task)
{
    struct chunk_repair *c = (struct chunk_repair *)task;
    if (task->rc != 0 || c->name.last == c->wanted.last) {
        end_chunk(c, task->rc);
        return;
    }
    c->name.first = c->name.last + 1;
    c->prev_term = c->last_term;
    c->records.b->len = 0;
    load_records(c);
}

static void on_records(void *arg, int rc, struct buf *records, dl_index_t first, dl_index_t last)
{
    struct chunk_repair *c = arg;
    ENSURE(first == c->name.last + 1);
    struct record_head head;
    for (uint32_t at = 0; rc == 0 && c->name.last < MIN(last, c->wanted.last); at += head.len) {
        ENSURE(record_head_read(records->data + at, &head));
        bld_bytes(&c->records, records->data + at, head.len);
        c->name.last = head.index;
        c->name.end = head.pos + head.len;
        c->last_term = head.term;
    }
    buf_unref(records);
    if (rc != 0 || c->records.full)
        end_chunk(c, refuse_log(rc != 0 ? rc : ERR_TOO_LARGE, &c->task.err));
    else if (c->name.last == c->wanted.last || (c->wanted.end == 0 && c->records.b->len >= FILLER_BYTES))
        task_start(&c->task, c->a->shippers, put_chunk, on_chunk_put);
    else
        load_records(c);
}

static void load_records(struct chunk_repair *c)
{
    int rc = c->a->generation == 0
                 ? ERR_CLOSED
                 : dl_store_load(c->a->f->store, c->name.last + 1, PIECE_BYTES, on_records, c);
    if (rc != 0)
        end_chunk(c, refuse_log(rc, &c->task.err));
}

static dl_term_t term_before(const struct dl_store *store, dl_index_t index)
{
    struct dl_core_start start;
    dl_store_start(store, &start);
    dl_term_t term = start.begin_prev_term;
    for (uint32_t i = 0; i < start.run_count && start.runs[i].first < index; i++)
        term = start.runs[i].term;
    return term;
}

void repair_chunk(struct archive_context *a, const struct chunk_name *wanted, repair_done_fn done, void *arg)
{
    struct chunk_repair *c = mem_new(1, sizeof *c);
    *c = (struct chunk_repair){.a = a,
                               .origin = a->origin,
                               .wanted = *wanted,
                               .name = *wanted,
                               .prev_term = term_before(a->f->store, wanted->first),
                               .records = bld_of(CHUNK_MAX_BYTES),
                               .done = done,
                               .arg = arg};
    c->name.last = wanted->first - 1;
    if (wanted->end == 0) {
        c->name.writer = a->writer.id;
        c->name.since = a->writer.since;
    }
    /* The name comes from a listing, and only committed entries may be uploaded. */
    if (wanted->first > wanted->last || wanted->last > state_applied(a->f->state))
        end_chunk(c, refuse_log(ERR_NOT_FOUND, &c->task.err));
    else
        load_records(c);
}

/* ---- objects with messages ---- */

struct object_repair {
    struct change change; /* first */
    struct publisher *publisher;
    struct archive_object lost;
    uint64_t generation;
    struct stretch *stretch; /* It has one part. */
    struct buf *bytes;
    uint32_t read_count; /* of its messages */
    dl_pos_t damaged;
    bool is_unreadable; /* The disk has failed to read the local log. */
    repair_done_fn done;
    void *arg;
};

static bool is_in_catalog(const struct state *s, const struct archive_object *lost)
{
    const struct archive_series *series = state_archive_series(s, lost->series);
    uint32_t index = series ? archive_series_find(series, lost->from) : 0;
    return series && index < series->count && memcmp(series->objects[index], lost, sizeof *lost) == 0;
}

bool repair_can_rebuild(const struct state *s, const struct archive_object *lost)
{
    if (!is_in_catalog(s, lost) || lost->to <= state_log_begin(s))
        return false;
    bool has_topic = false;
    for (uint32_t uid = 1; uid <= state_last_topic_uid(s); uid++) {
        const struct topic *t = state_topic_by_uid(s, uid);
        dl_pos_t from = t ? stretch_topic_begin(t, lost) : lost->to;
        if (from < lost->to && from < state_local_begin(s, t))
            return false;
        has_topic |= from < lost->to;
    }
    return has_topic;
}

static void end_object(struct change *change, bool is_published)
{
    struct object_repair *r = (struct object_repair *)change;
    if (change->task.rc == ERR_MALFORMED && !archive_is_stopped(r->publisher->a))
        dl_store_suspect(r->publisher->a->f->store, r->damaged);
    bool is_log_damaged = change->task.rc == ERR_MALFORMED || r->is_unreadable;
    r->done(r->arg, is_published ? REPAIR_DONE : is_log_damaged ? REPAIR_FAILED : REPAIR_NEEDS_LOG);
    buf_unref(r->bytes);
    if (r->stretch)
        stretch_free(r->stretch);
    free(r);
}

static void fail_object(struct object_repair *r, const struct err *err)
{
    archive_note_failure(r->publisher->a, "repairing an object", err);
    end_object(&r->change, false);
}

static int put_object(struct task *task)
{
    struct object_repair *r = (struct object_repair *)task;
    struct object_draft *draft = &r->stretch->parts[0].draft;
    struct archive_object o = change_object(&r->change, r->lost.series, r->lost.from, r->lost.to);
    draft->bytes = r->bytes->data;
    int rc = upload_again(r->publisher->a->vault, draft, &r->lost, &o, &r->damaged, &task->err);
    if (rc != 0)
        return rc;
    struct change_contents contents = change_contents_new(o.from, o.to);
    Ledgermq__Command__ArchiveRewrite m = LEDGERMQ__COMMAND__ARCHIVE_REWRITE__INIT;
    m.series = o.series;
    m.replaces = memcmp(&o, &r->lost, sizeof o) != 0;
    if (m.replaces)
        rows_add(&contents.objects, &o);
    change_pack(&r->change, &contents, &m.base, &m.change);
    change_contents_release(&contents);
    return 0;
}

/* The cleaner may have rewritten the object meanwhile, and what it has removed must not come back. */
static bool is_outdated(const struct change *change)
{
    const struct object_repair *r = (const struct object_repair *)change;
    return !is_in_catalog(r->publisher->a->f->state, &r->lost);
}

/* Only the messages are read, because a merged object may span far more log than fits into memory. */
static void read_messages(void *arg, int rc)
{
    struct object_repair *r = arg;
    struct archive_context *a = r->publisher->a;
    const struct rows *messages = &r->stretch->parts[0].draft.messages;
    struct dl_range ranges[PIECE_MESSAGES];
    uint32_t count = 0, end = r->bytes->len + PIECE_BYTES;
    for (; r->read_count < messages->count && count < PIECE_MESSAGES && r->bytes->len < end;
         r->read_count++) {
        struct message_row *m = rows_at(messages, r->read_count);
        m->at = r->bytes->len;
        ranges[count++] = (struct dl_range){m->position, (uint32_t)m->size, r->bytes->data + m->at};
        r->bytes->len += (uint32_t)m->size;
    }
    r->is_unreadable = rc != 0;
    if (a->generation != r->generation || (count == 0 && !repair_can_rebuild(a->f->state, &r->lost)))
        rc = ERR_CLOSED;
    if (rc == 0 && count > 0)
        rc = dl_store_read_async(a->f->store, ranges, count, read_messages, r);
    if (rc != 0) {
        struct err err;
        refuse_log(rc, &err);
        fail_object(r, &err);
    } else if (count == 0) {
        publisher_add(r->publisher, &r->change, CMD_ARCHIVE_REWRITE, end_object);
        r->change.is_outdated = is_outdated;
        task_start(&r->change.task, a->builders, put_object, publisher_on_ready);
    }
}

static void on_collected(void *arg, struct stretch *stretch, const struct err *err)
{
    struct object_repair *r = arg;
    r->stretch = stretch;
    if (!stretch) {
        fail_object(r, err);
        return;
    }
    ENSURE(stretch->part_count == 1);
    uint64_t size = 0;
    for (uint32_t i = 0; i < stretch->contents.topics.count; i++)
        size += ((const struct topic_change *)rows_at(&stretch->contents.topics, i))->bytes;
    r->bytes = buf_new(size);
    read_messages(r, 0);
}

void repair_object(struct publisher *p, const struct archive_object *lost, repair_done_fn done, void *arg)
{
    ENSURE(p->a->generation != 0);
    struct object_repair *r = mem_new(1, sizeof *r);
    *r = (struct object_repair){
        .publisher = p, .lost = *lost, .generation = p->a->generation, .done = done, .arg = arg};
    stretch_collect_again(p->a, &r->lost, on_collected, r);
}
