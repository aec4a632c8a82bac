/*
 * space.c - is there room on the disk? The owner asks every second or so. A worker looks, because a file system that
 * does not answer must not stop the loop. What waited for room goes on here when there is some again.
 */
#include <string.h>

#include "common/base/libc.h"
#include "common/base/log.h"
#include "dledger/store/internal.h"

/* A segment can get a new file (shared.mutex held). */
static bool room_for_a_file(const struct dl_store *s)
{
    return s->shared.space.available >= store_file_needs(s);
}

void dl_store_space(struct dl_store *s, struct dl_space *space)
{
    pthread_mutex_lock(&s->shared.mutex);
    *space = (struct dl_space){
        .used = s->shared.space.used,
        .available = s->shared.space.available,
        .needed = store_file_needs(s),
        .room = !s->shared.disk_full && (s->shared.spare_count > 1 || room_for_a_file(s)),
        .look = s->look.known,
    };
    pthread_mutex_unlock(&s->shared.mutex);
}

void dl_store_note_checkpoint(struct dl_store *s, dl_index_t index)
{
    pthread_mutex_lock(&s->shared.mutex);
    s->shared.awaits_checkpoint = s->log.seg_count > 1 && s->log.segs[0]->last >= index;
    pthread_mutex_unlock(&s->shared.mutex);
}

/* A snapshot links all sealed segments from the oldest on, so the oldest tells. If it cannot be opened, the last
 * answer stands. */
static void look_for_link(struct dl_store *s)
{
    if (!s->look.sealed_path[0]) {
        s->look.found.oldest_is_linked = false;
        return;
    }
    int fd = s->disk->ops->open(s->disk, s->look.sealed_path, false);
    if (fd < 0)
        return;
    s->look.found.oldest_is_linked = s->disk->ops->links(s->disk, fd) > 1;
    s->disk->ops->close(s->disk, fd);
}

static void look_run(struct job *job)
{
    struct dl_store *s = STORE_OF(job, look.job);
    struct disk_space space;
    if (!store_enter(s))
        return;
    spare_yield(s);
    int rc = s->disk->ops->space(s->disk, &space);
    if (rc == 0)
        store_note_space(s, &space);
    else
        LOG_WARN_EVERY(60000, "cannot tell how full the disk is", "dir=%s error=\"%s\"", s->disk->root,
                       strerror(-rc));
    s->look.found.used = rc == 0 ? space.used : 0;
    look_for_link(s);
    store_leave(s);
}

static void look_done(struct job *job)
{
    struct dl_store *s = STORE_OF(job, look.job);
    s->look.busy = false;
    s->look.known = s->look.found;
    if (!s->closed) {
        pthread_mutex_lock(&s->shared.mutex);
        bool waited = s->shared.disk_full, room = s->shared.spare_count > 0 || room_for_a_file(s);
        if (room)
            s->shared.disk_full = false;
        pthread_mutex_unlock(&s->shared.mutex);
        if (waited && !s->look.told)
            LOG_ERROR("disk is full: the log waits for room", "dir=%s/" SEGMENT_DIR, s->disk->root);
        if (!waited && s->look.told)
            LOG_INFO("the log has room again", "dir=%s/" SEGMENT_DIR, s->disk->root);
        s->look.told = waited;
        if (room)
            s->ahead.no_file = false; /* try again */
        spare_start(s);
        spare_retire_next(s);
        flush_start(s);
    }
    store_unref(s);
}

/* What the cache has kept for readers is far more than the allocator will need again, so it goes back to the kernel. */
static void shrink_cache(struct dl_store *s)
{
    uint64_t had_bytes = s->log.cache.bytes;
    cache_decay(&s->log.cache);
    store_evict(s);
    if (s->log.cache.bytes < had_bytes)
        (void)malloc_trim(0);
}

void dl_store_look(struct dl_store *s)
{
    if (s->closed)
        return;
    s->reads.seconds++;
    shrink_cache(s);
    if (s->look.busy)
        return;
    const struct segment *oldest = s->log.seg_count > 0 ? s->log.segs[0] : NULL;
    s->look.sealed_path[0] = '\0';
    if (oldest && s->log.seg_count > 1)
        segment_path(s->look.sealed_path, oldest->head.first_pos);
    if (s->ahead.retiring || s->ahead.retired) /* Trimmed, and still on the disk. */
        oldest = s->ahead.retiring ? s->ahead.retiring : s->ahead.retired;
    s->look.found.begin_pos = oldest ? oldest->head.first_pos : 0;
    s->look.busy = store_submit(s, s->opts.read, &s->look.job) == 0; /* a full queue: next time */
}

void space_init(struct dl_store *s)
{
    s->look.job = (struct job){.run = look_run, .done = look_done};
}
