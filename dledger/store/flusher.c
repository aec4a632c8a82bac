/*
 * flusher.c - the way of records to the disk: everything that waits is written with one pwrite and made durable with
 * one fdatasync per segment; then the loop is told.
 *
 *   loop: append -> shared.queue -> flush_start        worker: flush_run          loop: flush_done -> on_persisted
 *                                                      up to STORE_FLUSH_MAX
 *
 * While the worker waits for the disk the next batch gathers. There are two job structs, so that the worker can begin
 * the next batch before the loop has taken the report of the last one.
 *
 * With ASYNC_FLUSH a batch that has only lazy records (store.h) is written to the page cache and reported without a
 * sync.
 *
 * Invariants:
 *   - A batch's flush mark says how far the log was durable when it was written (segment.h): up to the batch itself,
 *     unless lazy ones stand before it. Only the newest segment has records that are not synced.
 *   - A segment's file is synced, named, and its directory entry durable before a record in it is reported.
 *   - What counts as persisted was covered by an fdatasync that returned 0. A failure ends the store; nothing is
 *     retried.
 *   - A full disk is no failure. It shows when a new segment needs a file (spare.c); at a write only where the file
 *     system cannot set room aside, or for a record that is larger than a segment. Nothing was reported then: the
 *     records go back to the head of the queue, wait until space.c finds room, and are written again as they are. To
 *     the rest of the program this is a disk that takes its time.
 */
#include <stdlib.h>
#include <string.h>

#include "common/base/clock.h"
#include "common/base/mem.h"
#include "dledger/store/internal.h"

#define WRITEBACK_BYTES (1024u * 1024)

/* ---- the queue (shared.mutex held) ---- */

static void queue_reserve(struct queue *q, uint32_t count)
{
    while (q->cap < count)
        q->items = mem_grow(q->items, q->cap, &q->cap, sizeof *q->items);
}

/* Move items from the front of the store's queue to `to` (empty), as many as make one batch. They are copied: if the
 * arrays changed places, each of them would in time grow to the size that a burst of messages once needed. */
static void queue_take(struct queue *from, struct queue *to)
{
    uint64_t bytes = 0;
    uint32_t n = 0;
    ENSURE(to->count == 0);
    while (n < from->count && (n == 0 || bytes + from->items[n].len <= STORE_FLUSH_MAX))
        bytes += from->items[n++].len;
    if (n == 0)
        return;
    queue_reserve(to, n);
    memcpy(to->items, from->items, n * sizeof *to->items);
    to->count = n;
    from->count -= n;
    memmove(from->items, from->items + n, from->count * sizeof *from->items);
}

/* Put the items of `from` behind the first `done` back to the front of the store's queue. */
static void queue_put_back(struct queue *to, struct queue *from, uint32_t done)
{
    uint32_t n = from->count - done;
    queue_reserve(to, to->count + n);
    memmove(to->items + n, to->items, to->count * sizeof *to->items);
    memcpy(to->items, from->items + done, n * sizeof *to->items);
    to->count += n;
    from->count = done;
}

void flush_push(struct dl_store *s, const struct item *item)
{
    pthread_mutex_lock(&s->shared.mutex);
    queue_reserve(&s->shared.queue, s->shared.queue.count + 1);
    s->shared.queue.items[s->shared.queue.count++] = *item;
    pthread_mutex_unlock(&s->shared.mutex);
}

void flush_start(struct dl_store *s)
{
    if (s->flush.corked || s->closed)
        return;
    struct flush_job *fj = s->flush.jobs[0].busy ? &s->flush.jobs[1] : &s->flush.jobs[0];
    if (fj->busy)
        return;
    pthread_mutex_lock(&s->shared.mutex);
    bool wanted = (s->shared.queue.count > 0 || s->shared.sync_wanted || s->shared.mark_wanted) &&
                  !s->shared.flush_waiting && !s->shared.failed && !s->shared.disk_full;
    s->shared.flush_waiting |= wanted;
    pthread_mutex_unlock(&s->shared.mutex);
    if (!wanted)
        return;
    fj->busy = true;
    int rc = store_submit(s, s->opts.flush, &fj->job);
    ENSURE(rc == 0); /* the worker serves this store only, and at most two jobs wait */
}

void dl_store_sync(struct dl_store *s)
{
    if (s->log.persisted == s->log.reported)
        return;
    pthread_mutex_lock(&s->shared.mutex);
    s->shared.sync_wanted = true;
    pthread_mutex_unlock(&s->shared.mutex);
    flush_start(s);
}

void dl_store_on_idle(struct dl_store *s)
{
    if (s->log.persisted < store_last(s))
        return;
    pthread_mutex_lock(&s->shared.mutex);
    s->shared.mark_wanted = true;
    pthread_mutex_unlock(&s->shared.mutex);
    flush_start(s);
}

/* ---- the segment's file (flush worker) ---- */

/* Returns rc, so that it can be handed on. */
static int fail(struct dl_store *s, const struct segment *seg, const char *what, int64_t rc)
{
    char path[SEGMENT_PATH_MAX];
    segment_path(path, seg->head.first_pos);
    store_fail(s, path, what, rc);
    return (int)rc;
}

static int64_t write_head(struct dl_store *s, const struct segment *seg, int fd)
{
    struct iovec iov = {aligned_alloc(DISK_BLOCK, SEGMENT_HEAD_BYTES), SEGMENT_HEAD_BYTES};
    ENSURE(iov.iov_base != NULL);
    segment_head_encode(iov.iov_base, s->group, &seg->head);
    int64_t rc = s->disk->ops->pwritev(s->disk, fd, &iov, 1, 0);
    free(iov.iov_base);
    return rc;
}

/* Make a spare file the segment's: its head durable first, then its name, then the directory. */
static int make_file(struct dl_store *s, struct segment *seg, struct spare *file)
{
    const struct disk_ops *ops = s->disk->ops;
    char spare_path[SEGMENT_PATH_MAX], path[SEGMENT_PATH_MAX];
    int rc = spare_take(s, store_segment_bytes(s, seg), file);
    if (disk_is_full(rc))
        return rc;
    if (rc != 0)
        return fail(s, seg, "create", rc);
    segment_spare_path(spare_path, file->id);
    segment_path(path, seg->head.first_pos);
    int64_t written = write_head(s, seg, file->fd);
    if (disk_is_full(written)) {
        spare_give_back(s, file);
        return (int)written;
    }
    if (written < 0)
        return fail(s, seg, "write of the head", written);
    if ((rc = ops->fdatasync(s->disk, file->fd)) != 0)
        return fail(s, seg, "fdatasync", rc);
    if ((rc = ops->rename(s->disk, spare_path, path)) != 0)
        return fail(s, seg, "rename", rc);
    if ((rc = ops->sync_dir(s->disk, SEGMENT_DIR)) != 0)
        return fail(s, seg, "fsync of the directory", rc);
    if (file->size < SEGMENT_HEAD_BYTES)
        file->size = SEGMENT_HEAD_BYTES;
    return 0;
}

static int reopen_file(struct dl_store *s, struct segment *seg, struct spare *file)
{
    char path[SEGMENT_PATH_MAX];
    segment_path(path, seg->head.first_pos);
    file->fd = (s->lazy ? s->disk->ops->open : s->disk->ops->open_direct)(s->disk, path, false);
    int64_t size = file->fd < 0 ? file->fd : s->disk->ops->size(s->disk, file->fd);
    if (size < 0)
        return fail(s, seg, "open", size);
    file->size = (uint64_t)size / DISK_BLOCK * DISK_BLOCK;
    return 0;
}

/* Make `seg` the segment being written. */
static int switch_to(struct dl_store *s, struct segment *seg)
{
    struct spare file;
    if (seg == s->writer.seg)
        return 0;
    int rc = seg->created ? reopen_file(s, seg, &file) : make_file(s, seg, &file);
    if (rc == 0 && s->lazy && !seg->created) { /* a spare file's handle goes past the page cache */
        s->disk->ops->close(s->disk, file.fd);
        rc = reopen_file(s, seg, &file);
    }
    if (rc != 0)
        return rc;
    seg->created = true;
    if (s->writer.blocks.fd >= 0)
        s->disk->ops->close(s->disk, s->writer.blocks.fd);
    blocks_use(&s->writer.blocks, file.fd);
    s->writer.seg = seg;
    s->writer.mark_is_stale = false;
    s->writer.written = file.size;
    return 0;
}

/* The first write to a block changes the metadata of the file system, and each fdatasync has to wait for that, too.
 * So whoever writes to new blocks adds a stretch of zeros, and the next writes go over blocks that are there. */
static int write_ahead(struct dl_store *s, uint64_t end)
{
    end = blocks_round_up(end);
    if (end <= s->writer.written)
        return 0;
    if (store_skips_zeros(s)) {
        s->writer.written = end;
        return 0;
    }
    uint64_t ahead = (end + STORE_AHEAD_BYTES - 1) / STORE_AHEAD_BYTES * STORE_AHEAD_BYTES,
             size = store_segment_bytes(s, s->writer.seg);
    if (ahead > size)
        ahead = end > size ? end : size;
    int rc = blocks_zero(s->disk, s->writer.blocks.fd, end, ahead - end);
    s->writer.written = rc == 0 ? ahead : end;
    return disk_is_full(rc) ? 0 : rc; /* the records are written, the zeros are a help only */
}

/* ---- writing (flush worker) ---- */

/* Rewrites the last batch's mark to say that this batch is durable, too. It is not synced, and a full disk is no
 * error. If it is lost, recovery cuts a corrupt last batch off instead of repairing it (core/doubt.c). */
static int refresh_mark(struct dl_store *s)
{
    struct writer *w = &s->writer;
    uint8_t bytes[SEGMENT_MARK_BYTES];
    if (!w->mark_is_stale)
        return 0;
    w->mark_is_stale = false;
    segment_mark_encode(bytes, w->seg->head.secret, &w->mark);
    int rc = blocks_seek(&w->blocks, segment_offset(w->seg->head.first_pos, w->mark.end));
    rc = rc != 0 ? rc : blocks_put(&w->blocks, bytes, sizeof bytes);
    rc = rc != 0 ? rc : blocks_end(&w->blocks);
    if (!disk_is_full(rc))
        return rc;
    blocks_use(&w->blocks, w->blocks.fd); /* This discards the staged bytes. */
    return 0;
}

/* Write the items (all of one segment, one behind the other) and the mark. */
static int write_items(struct dl_store *s, struct segment *seg, const struct item *items, uint32_t count,
                       const struct segment_mark *mark)
{
    uint8_t mark_bytes[SEGMENT_MARK_BYTES];
    segment_mark_encode(mark_bytes, seg->head.secret, mark);
    int rc = blocks_seek(&s->writer.blocks, segment_offset(seg->head.first_pos, items[0].pos));
    for (uint32_t i = 0; i < count && rc == 0; i++)
        rc = blocks_put(&s->writer.blocks, items[i].buf->data + items[i].offset, items[i].len);
    rc = rc != 0 ? rc : blocks_put(&s->writer.blocks, mark_bytes, sizeof mark_bytes);
    return rc != 0 ? rc : blocks_end(&s->writer.blocks);
}

static uint64_t unsynced_bytes(const struct dl_store *s)
{
    return s->writer.mark.end - s->writer.mark.start;
}

/* ASYNC_FLUSH: hands each completed chunk between these file offsets to the disk. Otherwise the disk would idle until
 * the next sync, and all writes would then wait for it. */
static void start_writeback(struct dl_store *s, uint64_t begin, uint64_t end)
{
    begin -= begin % WRITEBACK_BYTES;
    end -= end % WRITEBACK_BYTES;
    if (begin < end)
        s->disk->ops->start_writeback(s->disk, s->writer.blocks.fd, begin, end - begin);
}

static int write_run(struct dl_store *s, const struct item *items, uint32_t count)
{
    struct segment *seg = items[0].seg;
    const struct item *last = &items[count - 1];
    struct segment_mark mark = {items[0].pos - unsynced_bytes(s), last->pos + last->len, last->last,
                                last->last_crc};
    uint64_t end = segment_offset(seg->head.first_pos, mark.end) + SEGMENT_MARK_BYTES;
    int rc = switch_to(s, seg);
    if (rc != 0)
        return rc;
    rc = write_items(s, seg, items, count, &mark);
    rc = rc != 0 ? rc : write_ahead(s, end);
    if (disk_is_full(rc)) {
        /* Nobody knows how much was written: forget the last block, which the next write begins in. */
        blocks_use(&s->writer.blocks, s->writer.blocks.fd);
        return rc;
    }
    if (rc != 0)
        return fail(s, seg, "write", rc);
    s->writer.mark = mark;
    s->writer.mark_is_stale = false;
    if (s->lazy)
        start_writeback(s, segment_offset(seg->head.first_pos, items[0].pos), end - SEGMENT_MARK_BYTES);
    return 0;
}

static int sync_written(struct dl_store *s, struct flush_job *fj)
{
    if (unsynced_bytes(s) == 0)
        return 0;
    uint64_t began_us = s->opts.on_fsync ? clock_mono_us() : 0;
    int rc = s->disk->ops->fdatasync(s->disk, s->writer.blocks.fd);
    if (rc != 0) {
        fail(s, s->writer.seg, "fdatasync", rc);
        return -EIO; /* also for a full disk: a sync is never tried again */
    }
    fj->us += s->opts.on_fsync ? clock_mono_us() - began_us : 0;
    fj->bytes += unsynced_bytes(s);
    fj->fsyncs++;
    s->shared.bytes_per_sync =
        (s->shared.bytes_per_sync * (STORE_BULK_SYNCS - 1) + unsynced_bytes(s)) / STORE_BULK_SYNCS;
    s->writer.mark.start = s->writer.mark.end;
    s->writer.mark_is_stale = true;
    return 0;
}

/* Carry out a truncation, in its place between the records before and behind it. */
static int run_cut(struct dl_store *s, const struct item *item)
{
    struct segment *seg = item->seg;
    const struct cut *cut = item->cut;
    if (!seg->created)
        return 0; /* nothing of it, nor of those behind it, was written */
    int rc = switch_to(s, seg);
    if (rc != 0)
        return rc;
    s->writer.mark_is_stale = false; /* The truncation writes a mark of its own. */
    dl_pos_t dead[cut->dead_count + 1];
    uint32_t count = 0;
    for (uint32_t i = 0; i < cut->dead_count; i++)
        if (cut->dead[i]->created)
            dead[count++] = cut->dead[i]->head.first_pos;
    char path[SEGMENT_PATH_MAX];
    segment_path(path, seg->head.first_pos);
    int fd = files_pin(&s->files, &seg->file, path);
    if (fd < 0)
        return fail(s, seg, "open", fd);
    if ((rc = meta_cut_write(&s->meta, &cut->intent)) == 0)
        rc = cut_finish(s, fd, &seg->head, &cut->intent, dead, count);
    files_unpin(&s->files, &seg->file);
    blocks_use(&s->writer.blocks, s->writer.blocks.fd); /* the file was changed by another handle */
    return rc != 0 ? fail(s, seg, "truncation", rc) : 0;
}

/* ---- the job ---- */

static struct flush_job *job_of(struct job *job)
{
    return (struct flush_job *)(void *)((char *)job - offsetof(struct flush_job, job));
}

/* Write the batch: how many of its items are done. Fewer than all when the disk is full or has failed. */
static uint32_t write_batch(struct dl_store *s, struct flush_job *fj)
{
    const struct item *items = fj->taken.items;
    uint32_t count = fj->taken.count;
    for (uint32_t i = 0, n; i < count; i += n) {
        for (n = 1; items[i].buf && i + n < count && items[i + n].buf && items[i + n].seg == items[i].seg;)
            n++;
        if (!items[i].buf || items[i].seg != s->writer.seg)
            fj->rc = sync_written(s, fj);
        if (fj->rc == 0)
            fj->rc = items[i].buf ? write_run(s, items + i, n) : run_cut(s, items + i);
        if (fj->rc != 0)
            return i;
    }
    return count;
}

static bool may_stay_unsynced(const struct dl_store *s, const struct queue *batch)
{
    for (uint32_t i = 0; i < batch->count; i++)
        if (!batch->items[i].lazy)
            return false;
    return unsynced_bytes(s) < STORE_LAZY_BYTES;
}

static void flush_run(struct job *job)
{
    struct flush_job *fj = job_of(job);
    struct dl_store *s = fj->s;
    if (!store_enter(s))
        return;
    pthread_mutex_lock(&s->shared.mutex);
    bool sync_wanted = s->shared.sync_wanted, mark_wanted = s->shared.mark_wanted;
    s->shared.flush_waiting = s->shared.sync_wanted = s->shared.mark_wanted = false;
    queue_take(&s->shared.queue, &fj->taken);
    pthread_mutex_unlock(&s->shared.mutex);
    uint32_t done = write_batch(s, fj);
    if (disk_is_full(fj->rc)) {
        pthread_mutex_lock(&s->shared.mutex);
        queue_put_back(&s->shared.queue, &fj->taken, done);
        s->shared.disk_full = true;
        pthread_mutex_unlock(&s->shared.mutex);
        fj->rc = sync_written(s, fj); /* no job runs until there is room */
        mark_wanted = true;           /* No later batch will mark this one. */
    } else if (fj->rc == 0 && unsynced_bytes(s) > 0 && (sync_wanted || !may_stay_unsynced(s, &fj->taken))) {
        fj->rc = sync_written(s, fj);
        mark_wanted = false; /* The report must not wait for a second write. */
    }
    if (fj->rc == 0 && mark_wanted && (fj->rc = refresh_mark(s)) != 0)
        fail(s, s->writer.seg, "write", fj->rc);
    fj->synced = fj->rc == 0 && unsynced_bytes(s) == 0;
    for (uint32_t i = 0; i < fj->taken.count; i++)
        buf_unref(fj->taken.items[i].buf);
    if (fj->rc == 0 && done > 0) {
        fj->index = fj->taken.items[done - 1].last;
        fj->term = fj->taken.items[done - 1].term;
    }
    store_leave(s);
}

/* ---- the report (loop) ---- */

static void release_cuts(struct dl_store *s, struct queue *q)
{
    for (uint32_t i = 0; i < q->count; i++) {
        struct cut *cut = q->items[i].cut;
        if (!cut)
            continue;
        for (uint32_t d = 0; d < cut->dead_count; d++)
            store_segment_unref(s, cut->dead[d]);
        free(cut->dead);
        free(cut);
    }
    q->count = 0;
}

static void report(struct dl_store *s, const struct flush_job *fj)
{
    struct log *log = &s->log;
    /* Entries may have been cut off and replaced since. Then a later batch reports. */
    bool written =
        fj->index > log->reported && fj->index <= store_last(s) && store_term_at(s, fj->index) == fj->term;
    if (written)
        log->reported = fj->index;
    bool synced = fj->synced && log->persisted < log->reported;
    if (synced)
        log->persisted = log->reported;
    if (written || synced)
        s->opts.on_persisted(s->opts.arg, log->reported, store_term_at(s, log->reported));
}

static void flush_done(struct job *job)
{
    struct flush_job *fj = job_of(job);
    struct dl_store *s = fj->s;
    struct flush_job was = *fj;
    /* After a failure `writer` may still point to a segment that was cut off, so they stay until the store goes. */
    if (fj->rc == 0)
        release_cuts(s, &fj->taken);
    fj->busy = fj->synced = false;
    fj->index = fj->term = fj->us = fj->bytes = fj->fsyncs = 0;
    s->log.fsyncs += was.fsyncs;
    flush_start(s);
    if (!s->closed && was.fsyncs > 0 && s->opts.on_fsync)
        s->opts.on_fsync(s->opts.arg, was.us, was.bytes);
    if (!s->closed)
        report(s, &was);
    if (!s->closed) {
        hard_hint(s); /* looks at the entry while it is in memory */
        store_evict(s);
        index_start(s);
        spare_start(s);
        spare_retire_next(s);
        flush_start(s);
    }
    store_unref(s);
}

/* ---- start and end ---- */

void flush_init(struct dl_store *s)
{
    blocks_init(&s->writer.blocks, s->disk);
    for (uint32_t i = 0; i < STORE_FLUSH_JOBS; i++) {
        s->flush.jobs[i].s = s;
        s->flush.jobs[i].job = (struct job){.run = flush_run, .done = flush_done};
    }
}

void flush_close(struct dl_store *s)
{
    struct flush_job last = {0};
    /* If the file stays, the replica is fenced without need after the machine's next start. */
    if (s->lazy && !s->shared.failed && sync_written(s, &last) == 0)
        (void)unsynced_remove(s->disk);
    if (!s->shared.failed)
        (void)refresh_mark(s);
    if (s->writer.blocks.fd >= 0)
        s->disk->ops->close(s->disk, s->writer.blocks.fd);
}

void flush_release(struct dl_store *s)
{
    for (uint32_t i = 0; i < s->shared.queue.count; i++)
        buf_unref(s->shared.queue.items[i].buf);
    release_cuts(s, &s->shared.queue);
    blocks_release(&s->writer.blocks);
    free(s->shared.queue.items);
    for (uint32_t i = 0; i < STORE_FLUSH_JOBS; i++) {
        release_cuts(s, &s->flush.jobs[i].taken);
        free(s->flush.jobs[i].taken.items);
    }
}
