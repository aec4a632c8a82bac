/*
 * logstore.c - the roof of the store: appending, truncating, trimming, opening and closing. Loop thread; nothing here
 * waits for a disk but open and close.
 *
 * Here it is decided at which position and in which segment each record lies. The flush worker does the same on the
 * disk later, in the same order.
 */
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/mem.h"
#include "dledger/store/internal.h"

#define SEGMENT_BYTES_MIN (64u * 1024)
#define SEGMENT_BYTES_MAX (1024u * 1024 * 1024)

/* ---- append ---- */

/* The segment that takes a record of `len` bytes: the last one, or a new one behind it. A record larger than
 * a segment has one for itself. */
static struct segment *segment_for(struct dl_store *s, uint32_t len)
{
    struct segment *seg = s->log.segs[s->log.seg_count - 1];
    uint64_t used = segment_offset(seg->head.first_pos, seg->end);
    if (seg->last < seg->head.first_index || used + len + SEGMENT_MARK_BYTES <= store_segment_bytes(s, seg))
        return seg;
    struct segment_head head = {seg->end, seg->last + 1, store_term_at(s, seg->last), seg->last_crc,
                                rng_next(&s->rng)};
    seg = store_segment_new(&head);
    seg->sparse_complete = true;
    store_segments_push(s, seg);
    return seg;
}

/* Enter a record into the loop's view of the log. */
static void note_record(struct dl_store *s, struct segment *seg, const struct record_head *head,
                        struct buf *buf, uint32_t offset)
{
    struct dl_entry e = {.index = head->index,
                         .term = head->term,
                         .pos = head->pos,
                         .kind = head->kind,
                         .len = head->len,
                         .offset = offset,
                         .buf = buf_ref(buf)};
    cache_push(&s->log.cache, &e);
    store_sparse_add(s, seg, head->index, head->pos);
    store_runs_add(s, head->index, head->term);
    if (head->kind == DL_KIND_MEMBERSHIP)
        member_lists_add(s, head, buf->data + offset);
    seg->end += head->len;
    seg->last = head->index;
    seg->last_crc = head->crc;
    s->log.appended_bytes += head->len;
}

/* NOOPs and lists of members are never lazy: elections rely on their being synced (core/fenced.c). */
static bool is_lazy(const struct dl_store *s, uint32_t kind)
{
    return s->lazy && kind >= DL_KIND_FIRST_APP && s->opts.is_lazy(kind);
}

void dl_store_append(struct dl_store *s, dl_index_t index, dl_term_t term, uint32_t kind, struct buf *buf,
                     dl_pos_t *pos)
{
    ENSURE(index == store_last(s) + 1);
    ENSURE(term >= store_term_at(s, store_last(s)));
    ENSURE(buf->len >= DL_RECORD_HEAD);
    struct segment *seg = segment_for(s, buf->len);
    struct record_head head = {.len = buf->len,
                               .index = index,
                               .term = term,
                               .pos = seg->end,
                               .kind = kind,
                               .prev_crc = seg->last_crc,
                               .salt = s->salt};
    record_seal(buf->data, &head);
    note_record(s, seg, &head, buf, 0);
    struct item item = {.seg = seg,
                        .buf = buf_ref(buf),
                        .len = buf->len,
                        .pos = head.pos,
                        .last = index,
                        .term = term,
                        .last_crc = head.crc,
                        .lazy = is_lazy(s, kind)};
    flush_push(s, &item);
    flush_start(s);
    if (pos)
        *pos = head.pos;
}

/* Does this record follow the last one? */
static int check_chain(const struct dl_store *s, const struct record_head *head, struct err *err)
{
    const struct segment *seg = s->log.segs[s->log.seg_count - 1];
    if (head->index == seg->last + 1 && head->pos == seg->end && head->prev_crc == seg->last_crc &&
        head->term >= store_term_at(s, seg->last))
        return 0;
    return err_set(err, ERR_DAMAGED,
                   "entry %" PRIu64 " (position %" PRIu64 ", behind checksum %08" PRIx32
                   ") does not follow entry %" PRIu64 " (end %" PRIu64 ", checksum %08" PRIx32
                   "): the logs differ",
                   head->index, head->pos, head->prev_crc, seg->last, seg->end, seg->last_crc);
}

int dl_store_append_records(struct dl_store *s, struct buf *buf, uint32_t offset, uint32_t len,
                            dl_index_t from, struct err *err)
{
    struct item item = {0};
    ENSURE(offset <= buf->len && len <= buf->len - offset);
    for (uint32_t at = offset; at < offset + len;) {
        struct record_head head;
        ENSURE(offset + len - at >= DL_RECORD_HEAD && record_head_read(buf->data + at, &head));
        ENSURE(head.len <= offset + len - at);
        if (head.index < from) {
            at += head.len;
            continue;
        }
        /* Only the first can fail: dl_records_check has seen that the others follow it. */
        int rc = check_chain(s, &head, err);
        ENSURE(rc == 0 || !item.buf);
        if (rc != 0)
            return rc;
        struct segment *seg = segment_for(s, head.len);
        if (item.buf && (item.seg != seg || item.len + head.len > STORE_ITEM_MAX)) {
            flush_push(s, &item);
            item.buf = NULL;
        }
        if (!item.buf)
            item =
                (struct item){.seg = seg, .buf = buf_ref(buf), .offset = at, .pos = head.pos, .lazy = true};
        note_record(s, seg, &head, buf, at);
        item.len += head.len;
        item.last = head.index;
        item.term = head.term;
        item.last_crc = head.crc;
        item.lazy = item.lazy && is_lazy(s, head.kind);
        at += head.len;
    }
    if (item.buf)
        flush_push(s, &item);
    flush_start(s);
    return 0;
}

void dl_store_cork(struct dl_store *s, bool corked)
{
    s->flush.corked = corked;
    flush_start(s);
}

/* ---- truncate and trim ---- */

/* Head of a record that may yet be cut. It is in memory: entries stay there until they are applied, and a start keeps
 * those behind the known commit point. So the loop can cut without waiting for the disk. */
static struct record_head head_of(const struct dl_store *s, dl_index_t index)
{
    struct record_head head;
    const struct dl_entry *e = cache_get(&s->log.cache, index);
    ENSURE(e != NULL);
    ENSURE(record_head_read(e->buf->data + e->offset, &head));
    return head;
}

static void sparse_cut(struct dl_store *s, struct segment *seg, dl_pos_t from)
{
    pthread_mutex_lock(&s->shared.mutex);
    while (seg->sparse_count > 0 && seg->head.first_pos + seg->sparse[seg->sparse_count - 1].pos >= from)
        seg->sparse_count--;
    /* Do not read the rest from the index file, which still tells of what is cut off. A look-up that finds no place in
     * this list begins at the segment's first record. */
    seg->sparse_complete = true;
    pthread_mutex_unlock(&s->shared.mutex);
}

void dl_store_truncate(struct dl_store *s, dl_index_t from)
{
    if (from > store_last(s))
        return;
    ENSURE(from >= store_begin(s));
    ENSURE(from > s->log.commit);
    ENSURE(from > s->hard.hint.index); /* right after a start log.commit is still 0; this is not */
    struct record_head head = head_of(s, from);
    uint32_t keep = store_segment_number(s, from);
    struct segment *seg = s->log.segs[keep];
    struct cut *cut = mem_new(1, sizeof *cut);
    cut->intent =
        (struct meta_cut){seg->head.first_pos, head.pos, seg->end + SEGMENT_MARK_BYTES, from, head.prev_crc};
    cut->dead_count = s->log.seg_count - keep - 1;
    cut->dead = mem_new(cut->dead_count, sizeof *cut->dead);
    memcpy(cut->dead, s->log.segs + keep + 1, cut->dead_count * sizeof *cut->dead);

    s->log.seg_count = keep + 1;
    cache_cut(&s->log.cache, from);
    member_lists_cut(s, from);
    while (s->log.run_count > 0 && s->log.runs[s->log.run_count - 1].first >= from)
        s->log.run_count--;
    sparse_cut(s, seg, head.pos);
    seg->end = head.pos;
    seg->last = from - 1;
    seg->last_crc = head.prev_crc;
    seg->index_written = false;
    if (s->log.persisted >= from)
        s->log.persisted = from - 1;
    if (s->log.reported >= from)
        s->log.reported = from - 1;
    s->reads.next.index = 0;
    s->log.cut_count++;

    struct item item = {
        .seg = seg, .pos = head.pos, .last = from - 1, .term = store_term_at(s, from - 1), .cut = cut};
    flush_push(s, &item);
    flush_start(s);
}

void dl_store_trim(struct dl_store *s, dl_index_t index)
{
    if (index > member_lists_first_unsaved(s))
        index = member_lists_first_unsaved(s);
    uint32_t gone = 0;
    /* Not the segment with the last persisted entry: the flush worker may still be writing to it. */
    while (gone + 1 < s->log.seg_count && s->log.segs[gone]->last < index &&
           s->log.segs[gone]->last < s->log.persisted && s->log.segs[gone]->last <= s->log.applied)
        gone++;
    if (gone == 0)
        return;
    dl_index_t begin = s->log.segs[gone]->head.first_index;
    s->log.begin_prev_term = s->log.segs[gone]->head.prev_term;
    cache_evict(&s->log.cache, 0, begin - 1);
    member_lists_trim(s, begin);
    uint32_t runs = 0;
    while (runs + 1 < s->log.run_count && s->log.runs[runs + 1].first <= begin)
        runs++;
    memmove(s->log.runs, s->log.runs + runs, (s->log.run_count - runs) * sizeof *s->log.runs);
    s->log.run_count -= runs;
    if (s->log.run_count > 0 && s->log.runs[0].first < begin)
        s->log.runs[0].first = begin;
    for (uint32_t i = 0; i < gone; i++)
        spare_retire(s, s->log.segs[i]);
    memmove(s->log.segs, s->log.segs + gone, (s->log.seg_count - gone) * sizeof *s->log.segs);
    s->log.seg_count -= gone;
    dl_store_note_begin(s);
}

dl_index_t dl_store_first_at(const struct dl_store *s, dl_pos_t pos)
{
    if (pos >= store_end(s))
        return store_last(s) + 1;
    const struct segment *seg = store_segment_at(s, pos);
    return seg ? seg->head.first_index : store_begin(s);
}

dl_pos_t dl_store_segment_of(const struct dl_store *s, dl_index_t index)
{
    if (index > store_last(s))
        return store_end(s);
    return index < store_begin(s) ? s->log.segs[0]->head.first_pos
                                  : s->log.segs[store_segment_number(s, index)]->head.first_pos;
}

/* ---- facts ---- */

void dl_store_note(struct dl_store *s, dl_index_t commit, dl_index_t applied)
{
    ENSURE(commit >= s->log.commit);
    ENSURE(applied >= s->log.applied);
    s->log.commit = commit;
    s->log.applied = applied;
    hard_hint(s); /* looks at the entry while it is in memory */
    store_evict(s);
}

void dl_store_start(const struct dl_store *s, struct dl_core_start *start)
{
    *start = (struct dl_core_start){
        .hard = s->shared.hard_wanted.hard,
        .begin_index = store_begin(s),
        .begin_prev_term = s->log.begin_prev_term,
        .end_index = store_last(s),
        .runs = s->log.runs,
        .run_count = s->log.run_count,
        .members = dl_store_members(s)->index > 0 ? dl_store_members(s) : NULL,
    };
}

void dl_store_view(const struct dl_store *s, struct dl_store_view *view)
{
    pthread_mutex_lock((pthread_mutex_t *)&s->shared.mutex);
    uint32_t spares = s->shared.spare_count;
    pthread_mutex_unlock((pthread_mutex_t *)&s->shared.mutex);
    *view = (struct dl_store_view){
        .begin = store_begin(s),
        .last = store_last(s),
        .committed = s->log.commit > s->hard.hint.index ? s->log.commit : s->hard.hint.index,
        .persisted = s->log.persisted,
        .begin_pos = s->log.segs[0]->head.first_pos,
        .end_pos = store_end(s),
        .noted_begin_pos = s->shared.hard_wanted.begin,
        .segments = s->log.seg_count,
        .cache_bytes = s->log.cache.bytes,
        .disk_bytes = (uint64_t)(s->log.seg_count + spares) * s->opts.segment_bytes,
        .fsyncs = s->log.fsyncs,
        .appended_bytes = s->log.appended_bytes,
    };
}

/* ---- open and close ---- */

static int check_opts(const struct dl_store_opts *opts, struct err *err)
{
    size_t len = strlen(opts->group);
    if (len == 0 || len > SEGMENT_GROUP_MAX)
        return err_set(err, ERR_INVALID, "the group's name must have 1..%u bytes", SEGMENT_GROUP_MAX);
    bool listed = false;
    for (uint32_t i = 0; i < opts->members.count && i < DL_PEERS_MAX; i++)
        listed = listed || opts->members.id[i] == opts->self;
    if (opts->self == DL_NOBODY || opts->members.count > DL_PEERS_MAX || !listed)
        return err_set(err, ERR_INVALID, "a replica needs an id, and must be one of its group's");
    if (opts->segment_bytes < SEGMENT_BYTES_MIN || opts->segment_bytes > SEGMENT_BYTES_MAX)
        return err_set(err, ERR_INVALID, "segment size %" PRIu64 " is not within %u..%u", opts->segment_bytes,
                       SEGMENT_BYTES_MIN, SEGMENT_BYTES_MAX);
    return 0;
}

static void store_free(struct dl_store *s)
{
    flush_release(s);
    cache_release(&s->log.cache);
    for (uint32_t i = 0; i < s->log.seg_count; i++)
        store_segment_unref(s, s->log.segs[i]);
    while (s->ahead.retired) {
        struct segment *seg = s->ahead.retired;
        s->ahead.retired = seg->next_retired;
        store_segment_unref(s, seg);
    }
    free(s->log.segs);
    free(s->log.runs);
    free(s->lists.all);
    pthread_mutex_destroy(&s->shared.mutex);
    pthread_cond_destroy(&s->shared.left);
    free(s);
}

int dl_store_open(const struct dl_store_opts *opts, struct dl_store **out, struct err *err)
{
    int rc = check_opts(opts, err);
    if (rc != 0)
        return rc;
    struct dl_store *s = mem_new(1, sizeof *s);
    s->opts = *opts;
    s->opts.segment_bytes = opts->segment_bytes / DISK_BLOCK * DISK_BLOCK;
    strcpy(s->group, opts->group);
    s->opts.group = s->group;
    s->salt = record_salt(s->group);
    rng_seed(&s->rng, opts->seed);
    s->disk = opts->disk;
    s->release = store_free;
    s->refs = 1;
    s->meta.fd = s->lock_fd = -1;
    ENSURE(pthread_mutex_init(&s->shared.mutex, NULL) == 0);
    ENSURE(pthread_cond_init(&s->shared.left, NULL) == 0);
    files_init(&s->files, s->disk);
    flush_init(s);
    hard_init(s);
    spare_init(s);
    space_init(s);
    rc = recovery_run(s, err);
    if (rc != 0) {
        dl_store_close(s);
        return rc;
    }
    *out = s;
    return 0;
}

void dl_store_close(struct dl_store *s)
{
    pthread_mutex_lock(&s->shared.mutex);
    s->shared.closing = true;
    pthread_cond_broadcast(&s->shared.left);
    while (s->shared.running > 0)
        pthread_cond_wait(&s->shared.left, &s->shared.mutex);
    pthread_mutex_unlock(&s->shared.mutex);
    s->closed = true;
    load_cancel_all(s);
    buf_unref(s->reads.replay.buf);
    s->reads.replay.buf = NULL;
    spare_release(s);
    flush_close(s);
    meta_close(&s->meta);
    files_release(&s->files);
    if (s->lock_fd >= 0)
        s->disk->ops->close(s->disk, s->lock_fd);
    store_unref(s);
}
