/*
 * base.c - what all files of this room stand on: jobs that close can wait for, the report of a failed disk, and the
 * loop's list of segments and terms. Calls nothing above itself.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "common/base/mem.h"
#include "dledger/store/internal.h"

/* ---- jobs and failure ---- */

bool store_enter(struct dl_store *s)
{
    pthread_mutex_lock(&s->shared.mutex);
    bool go = !s->shared.closing && !s->shared.failed;
    s->shared.running += go;
    pthread_mutex_unlock(&s->shared.mutex);
    return go;
}

void store_leave(struct dl_store *s)
{
    pthread_mutex_lock(&s->shared.mutex);
    s->shared.running--;
    pthread_cond_broadcast(&s->shared.left);
    pthread_mutex_unlock(&s->shared.mutex);
}

int store_submit(struct dl_store *s, struct worker *w, struct job *job)
{
    s->refs++;
    int rc = worker_submit(w, job);
    s->refs -= rc != 0;
    return rc;
}

void store_evict(struct dl_store *s)
{
    cache_evict(&s->log.cache, MAX(s->opts.cache_bytes, s->log.cache.reader_bytes),
                MIN(s->log.applied, s->log.persisted));
}

void store_unref(struct dl_store *s)
{
    ENSURE(s->refs > 0);
    if (--s->refs == 0)
        s->release(s);
}

void store_fail(struct dl_store *s, const char *path, const char *what, int64_t rc)
{
    char text[sizeof s->disk->root + 256];
    snprintf(text, sizeof text, "%s/%s: %s failed: %s", s->disk->root, path, what, strerror((int)-rc));
    pthread_mutex_lock(&s->shared.mutex);
    bool first = !s->shared.failed;
    s->shared.failed = true;
    pthread_mutex_unlock(&s->shared.mutex);
    if (s->lazy)
        (void)unsynced_spoil(s->disk);
    if (!s->opts.on_disk_failure)
        fatal("%s; durability is lost, the process ends", text);
    if (first)
        s->opts.on_disk_failure(s->opts.arg, text);
}

void dl_store_suspect(struct dl_store *s, dl_pos_t pos)
{
    if (s->opts.on_suspect && !s->closed)
        s->opts.on_suspect(s->opts.arg, pos);
}

void store_tell_remade(struct dl_store *s, enum dl_part part, dl_pos_t segment)
{
    char path[SEGMENT_PATH_MAX] = META_PATH;
    if (part == DL_PART_HEAD)
        segment_path(path, segment);
    if (part == DL_PART_INDEX)
        segment_index_path(path, segment);
    if (s->opts.on_remade)
        s->opts.on_remade(s->opts.arg, part, path);
}

void store_note_space(struct dl_store *s, const struct disk_space *space)
{
    pthread_mutex_lock(&s->shared.mutex);
    s->shared.space = *space;
    pthread_mutex_unlock(&s->shared.mutex);
}

/* ---- segments and terms ---- */

struct segment *store_segment_new(const struct segment_head *head)
{
    struct segment *seg = mem_new(1, sizeof *seg);
    seg->head = *head;
    seg->end = head->first_pos;
    seg->last = head->first_index - 1;
    seg->last_crc = head->prev_crc;
    seg->refs = 1;
    file_init(&seg->file);
    return seg;
}

void store_segment_unref(struct dl_store *s, struct segment *seg)
{
    ENSURE(seg->refs > 0);
    if (--seg->refs > 0)
        return;
    if (seg->file.fd >= 0)
        files_close(&s->files, &seg->file);
    free(seg->sparse);
    free(seg);
}

void store_segments_push(struct dl_store *s, struct segment *seg)
{
    s->log.segs = mem_grow(s->log.segs, s->log.seg_count, &s->log.seg_cap, sizeof *s->log.segs);
    s->log.segs[s->log.seg_count++] = seg;
}

/* Number of the last segment for which `first` (index or position) is not above `key`. */
static uint32_t segment_search(const struct dl_store *s, uint64_t key, bool by_index)
{
    uint32_t lo = 0, hi = s->log.seg_count;
    while (hi - lo > 1) {
        uint32_t mid = lo + (hi - lo) / 2;
        const struct segment_head *head = &s->log.segs[mid]->head;
        if ((by_index ? head->first_index : head->first_pos) <= key)
            lo = mid;
        else
            hi = mid;
    }
    return lo;
}

uint32_t store_segment_number(const struct dl_store *s, dl_index_t index)
{
    return segment_search(s, index, true);
}

struct segment *store_segment_of(const struct dl_store *s, dl_index_t index)
{
    if (index < store_begin(s) || index > store_last(s))
        return NULL;
    return s->log.segs[store_segment_number(s, index)];
}

struct segment *store_segment_at(const struct dl_store *s, dl_pos_t pos)
{
    if (pos < s->log.segs[0]->head.first_pos || pos >= store_end(s))
        return NULL;
    return s->log.segs[segment_search(s, pos, false)];
}

void store_sparse_add(struct dl_store *s, struct segment *seg, dl_index_t index, dl_pos_t pos)
{
    struct sparse here = {(uint32_t)(index - seg->head.first_index), (uint32_t)(pos - seg->head.first_pos)};
    uint32_t n = seg->sparse_count; /* changed by the loop only, as far as segments under construction go */
    if (here.pos < (n > 0 ? seg->sparse[n - 1].pos : 0) + STORE_SPARSE_GAP)
        return;
    pthread_mutex_lock(&s->shared.mutex);
    seg->sparse = mem_grow(seg->sparse, n, &seg->sparse_cap, sizeof *seg->sparse);
    seg->sparse[seg->sparse_count++] = here;
    pthread_mutex_unlock(&s->shared.mutex);
}

dl_term_t store_term_at(const struct dl_store *s, dl_index_t index)
{
    if (index + 1 == store_begin(s))
        return s->log.begin_prev_term;
    if (index < store_begin(s) || index > store_last(s))
        return 0;
    uint32_t lo = 0, hi = s->log.run_count;
    while (hi - lo > 1) {
        uint32_t mid = lo + (hi - lo) / 2;
        if (s->log.runs[mid].first <= index)
            lo = mid;
        else
            hi = mid;
    }
    return s->log.runs[lo].term;
}

void store_runs_add(struct dl_store *s, dl_index_t index, dl_term_t term)
{
    if (s->log.run_count > 0 && s->log.runs[s->log.run_count - 1].term == term)
        return;
    s->log.runs = mem_grow(s->log.runs, s->log.run_count, &s->log.run_cap, sizeof *s->log.runs);
    s->log.runs[s->log.run_count++] = (struct dl_term_run){index, term};
}
