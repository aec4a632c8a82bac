/*
 * spare.c - files for the segments to come. A spare file holds room on the disk for a whole segment, so that a
 * record written into it later cannot meet a full disk.
 *
 * One is always kept ready. It is full of zeros: the first write to a block changes the file system's metadata, and
 * an fdatasync that has to wait for that takes twice as long. When the next segment takes the file, another is made.
 * Files of trimmed segments are renamed and used again; what they hold carries positions that never come again.
 *
 * Records faster than we can write zeros: the flusher finds no spare file, takes an empty one, and writes zeros
 * itself, a stretch at a time (flusher.c). That costs some speed; nobody waits for this file.
 *
 * Large batches (store_skips_zeros): nobody writes zeros, and the spare file only holds its room. Zeros would take half
 * of the disk's bandwidth to save one small write for each sync.
 *
 * A full disk: no other file can be made, and the one kept ready becomes the reserve. As soon as that is known the
 * owner takes no more messages (store.h, dl_space). What is left of the current segment, and then the reserve, are
 * for elections and offsets, which need little. If other programs take the rest of the disk, the state's checkpoint
 * gets the room of trimmed segments first, since only a checkpoint lets more of them go.
 */
#include <errno.h>
#include <string.h>

#include "common/base/log.h"
#include "dledger/store/internal.h"

/* ---- any worker ---- */

static int spare_open(struct dl_store *s, uint32_t id, bool create)
{
    char path[SEGMENT_PATH_MAX];
    segment_spare_path(path, id);
    return s->disk->ops->open_direct(s->disk, path, create);
}

static void spare_remove(struct dl_store *s, const struct spare *spare)
{
    char path[SEGMENT_PATH_MAX];
    segment_spare_path(path, spare->id);
    s->disk->ops->close(s->disk, spare->fd);
    /* When it fails a few blocks are lost, until the next start finds them. */
    s->disk->ops->unlink(s->disk, path);
}

/* Make an empty spare file. -ENOSPC also when too little would be left for the others (STORE_LEAVE_FREE). */
static int spare_make(struct dl_store *s, uint64_t bytes, struct spare *spare)
{
    const struct disk_ops *ops = s->disk->ops;
    struct disk_space space;
    int rc = ops->space(s->disk, &space);
    if (rc != 0)
        return rc;
    store_note_space(s, &space);
    if (space.available < store_file_needs(s))
        return -ENOSPC;
    pthread_mutex_lock(&s->shared.mutex);
    *spare = (struct spare){.id = s->shared.spare_next_id++};
    pthread_mutex_unlock(&s->shared.mutex);
    spare->fd = spare_open(s, spare->id, true);
    if (spare->fd < 0)
        return spare->fd;
    rc = ops->allocate(s->disk, spare->fd, bytes);
    if (rc != 0) {
        spare_remove(s, spare);
        spare->fd = -1;
        return rc;
    }
    space.available -= bytes;
    space.used += bytes;
    store_note_space(s, &space);
    return 0;
}

/* Add a file to those ready for use; false when there are enough. */
static bool spare_put(struct dl_store *s, const struct spare *spare)
{
    pthread_mutex_lock(&s->shared.mutex);
    bool put = s->shared.spare_count < STORE_SPARES_MAX;
    if (put)
        s->shared.spares[s->shared.spare_count++] = *spare;
    pthread_mutex_unlock(&s->shared.mutex);
    return put;
}

int spare_take(struct dl_store *s, uint64_t bytes, struct spare *spare)
{
    pthread_mutex_lock(&s->shared.mutex);
    bool some = s->shared.spare_count > 0;
    if (some)
        *spare = s->shared.spares[--s->shared.spare_count];
    pthread_mutex_unlock(&s->shared.mutex);
    return some ? 0 : spare_make(s, bytes, spare);
}

void spare_give_back(struct dl_store *s, const struct spare *spare)
{
    if (!spare_put(s, spare))
        spare_remove(s, spare);
}

/* A file that was a segment. A snapshot may have it under another name (dl_store_segments): then it must not be written
 * again. To be asked when it has left its old name, so that nobody can take it for a snapshot any more. */
static void spare_keep_own(struct dl_store *s, const struct spare *spare)
{
    if (s->disk->ops->links(s->disk, spare->fd) == 1)
        spare_give_back(s, spare);
    else
        spare_remove(s, spare);
}

static bool take_surplus(struct dl_store *s, struct spare *spare)
{
    pthread_mutex_lock(&s->shared.mutex);
    bool some = s->shared.spare_count > (s->shared.awaits_checkpoint ? 0 : 1);
    if (some)
        *spare = s->shared.spares[--s->shared.spare_count];
    pthread_mutex_unlock(&s->shared.mutex);
    return some;
}

void spare_yield(struct dl_store *s)
{
    struct disk_space space;
    struct spare spare;
    while (s->disk->ops->space(s->disk, &space) == 0 &&
           space.available < STORE_LEAVE_FREE * s->opts.segment_bytes / 2 && take_surplus(s, &spare)) {
        spare_remove(s, &spare);
        int rc = s->disk->ops->sync_dir(s->disk, SEGMENT_DIR); /* Its blocks may not be free before. */
        if (rc != 0) {
            store_fail(s, SEGMENT_DIR, "fsync of the directory", rc);
            return;
        }
    }
}

/* ---- keeping one ready ---- */

/* Make the file, or write the next zeros to it; short jobs, because reads wait behind them. */
static void fill_run(struct job *job)
{
    struct dl_store *s = STORE_OF(job, ahead.fill);
    struct spare *file = &s->ahead.file;
    if (!store_enter(s))
        return;
    int rc = file->fd >= 0 ? 0 : spare_make(s, s->opts.segment_bytes, file);
    if (rc == 0 && store_skips_zeros(s)) {
        spare_give_back(s, file);
        file->fd = -1;
    } else if (rc == 0) {
        uint64_t left = s->opts.segment_bytes - file->size,
                 len = left < STORE_FILL_BYTES ? left : STORE_FILL_BYTES;
        rc = blocks_zero(s->disk, file->fd, file->size, len);
        if (rc == 0)
            rc = s->disk->ops->fdatasync(s->disk, file->fd);
        file->size += len;
        if (rc != 0)
            spare_remove(s, file);
        else if (file->size == s->opts.segment_bytes)
            spare_give_back(s, file);
        if (rc != 0 || file->size == s->opts.segment_bytes)
            file->fd = -1;
    }
    if (rc != 0 && !disk_is_full(rc)) /* of no record: nothing is lost */
        LOG_WARN("cannot prepare a segment", "dir=%s/" SEGMENT_DIR " error=\"%s\"", s->disk->root,
                 strerror(-rc));
    s->ahead.fill_rc = rc;
    store_leave(s);
}

static void fill_done(struct job *job)
{
    struct dl_store *s = STORE_OF(job, ahead.fill);
    s->ahead.filling = false;
    s->ahead.no_file = s->ahead.fill_rc != 0;
    spare_start(s);
    store_unref(s);
}

void spare_start(struct dl_store *s)
{
    if (s->ahead.filling || s->ahead.no_file || s->closed)
        return;
    pthread_mutex_lock(&s->shared.mutex);
    bool wanted = s->shared.spare_count == 0 && !s->shared.failed;
    pthread_mutex_unlock(&s->shared.mutex);
    if (wanted)
        s->ahead.filling = store_submit(s, s->opts.read, &s->ahead.fill) == 0; /* a full queue: next time */
}

/* ---- trimmed segments ---- */

/* Remove the segment's name. Its file becomes a spare one when one more is of use. */
static int recycle(struct dl_store *s, const char *path)
{
    const struct disk_ops *ops = s->disk->ops;
    pthread_mutex_lock(&s->shared.mutex);
    bool wanted = s->shared.spare_count < STORE_SPARES_MAX;
    struct spare spare = {.id = wanted ? s->shared.spare_next_id++ : 0, .fd = -1};
    pthread_mutex_unlock(&s->shared.mutex);
    spare.fd = wanted ? ops->open_direct(s->disk, path, false) : -1;
    int64_t size = spare.fd >= 0 ? ops->size(s->disk, spare.fd) : -1;
    /* A file made for one large record is too much to keep. One that is copied on write reserves nothing. */
    bool keep = size >= 0 && (uint64_t)size <= 2 * s->opts.segment_bytes &&
                !(ops->copies_on_write && ops->copies_on_write(s->disk, spare.fd)) &&
                ops->allocate(s->disk, spare.fd, s->opts.segment_bytes) == 0;
    char spare_path[SEGMENT_PATH_MAX];
    segment_spare_path(spare_path, spare.id);
    int rc = keep ? ops->rename(s->disk, path, spare_path) : ops->unlink(s->disk, path);
    /* Before the file is written again: a power cut must not bring the old name back with new content. And before
     * the next segment goes: a crash leaves no hole in the log. */
    if (rc == 0 || (rc == -ENOENT && !keep))
        rc = ops->sync_dir(s->disk, SEGMENT_DIR);
    if (rc == 0 && keep) {
        spare.size = (uint64_t)size / DISK_BLOCK * DISK_BLOCK;
        spare_keep_own(s, &spare);
    } else if (spare.fd >= 0) {
        ops->close(s->disk, spare.fd);
    }
    return rc;
}

static void retire_run(struct job *job)
{
    struct dl_store *s = STORE_OF(job, ahead.retire);
    struct segment *seg = s->ahead.retiring;
    char path[SEGMENT_PATH_MAX];
    if (!store_enter(s))
        return;
    files_close(&s->files, &seg->file);
    segment_index_path(path, seg->head.first_pos);
    int rc = s->disk->ops->unlink(s->disk, path);
    if (rc == 0) /* a start takes an index file without its segment for damage (recovery.c) */
        rc = s->disk->ops->sync_dir(s->disk, SEGMENT_DIR);
    segment_path(path, seg->head.first_pos);
    if (rc == 0 || rc == -ENOENT)
        rc = recycle(s, path);
    if (rc != 0)
        store_fail(s, path, "removal", rc);
    else
        spare_yield(s);
    store_leave(s);
}

static void retire_done(struct job *job)
{
    struct dl_store *s = STORE_OF(job, ahead.retire);
    struct segment *seg = s->ahead.retiring;
    s->ahead.retiring = NULL;
    store_segment_unref(s, seg);
    spare_retire_next(s);
    store_unref(s);
}

void spare_retire_next(struct dl_store *s)
{
    struct segment *seg = s->ahead.retired;
    if (s->ahead.retiring || s->closed || !seg || seg->refs > 1 || seg->end > s->hard.begin_saved)
        return;
    s->ahead.retiring = seg;
    if (store_submit(s, s->opts.read, &s->ahead.retire) == 0)
        s->ahead.retired = seg->next_retired;
    else
        s->ahead.retiring = NULL;
}

void spare_retire(struct dl_store *s, struct segment *seg)
{
    struct segment **at = &s->ahead.retired;
    while (*at)
        at = &(*at)->next_retired;
    *at = seg;
    seg->next_retired = NULL;
    spare_retire_next(s);
}

/* ---- start and end ---- */

void spare_adopt(struct dl_store *s, uint32_t id)
{
    struct spare spare = {.id = id, .fd = spare_open(s, id, false)};
    if (id >= s->shared.spare_next_id)
        s->shared.spare_next_id = id + 1;
    if (spare.fd < 0)
        return;
    int64_t size = s->disk->ops->size(s->disk, spare.fd);
    spare.size = size < 0 ? 0 : (uint64_t)size / DISK_BLOCK * DISK_BLOCK;
    /* The process may have been killed before it had room for the whole file. */
    if (size >= 0 && s->disk->ops->allocate(s->disk, spare.fd, s->opts.segment_bytes) == 0)
        spare_keep_own(s, &spare);
    else
        spare_remove(s, &spare);
}

void spare_init(struct dl_store *s)
{
    s->ahead.fill = (struct job){.run = fill_run, .done = fill_done};
    s->ahead.file.fd = -1;
    s->ahead.retire = (struct job){.run = retire_run, .done = retire_done};
}

void spare_release(struct dl_store *s)
{
    for (uint32_t i = 0; i < s->shared.spare_count; i++)
        s->disk->ops->close(s->disk, s->shared.spares[i].fd);
    s->shared.spare_count = 0;
    if (s->ahead.file.fd >= 0)
        s->disk->ops->close(s->disk, s->ahead.file.fd);
    s->ahead.file.fd = -1;
}
