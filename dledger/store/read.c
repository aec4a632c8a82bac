/*
 * read.c - bytes at positions, for pulls: from memory, from the page cache without waiting, or on the read
 * worker.
 *
 * Positions run through all segments, so a range may be in several files and partly in memory.
 */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "common/base/log.h"
#include "common/base/mem.h"
#include "dledger/store/load.h"

#define NEAR_BYTES     65536u /* A read that includes gaps is at most so long. */
#define NEAR_GAP_MAX   8192u  /* Copying so much takes as long as a system call. */
#define LOOP_SPAN_MAX  49152u /* The worker reads longer spans, so that producers do not wait. */
#define LOOP_READS_MAX 32u    /* It also takes all ranges of a pull that needs more system calls. */

static bool inside(const struct dl_store *s, dl_pos_t pos, uint32_t len)
{
    return pos >= s->log.segs[0]->head.first_pos && pos <= store_end(s) && len <= store_end(s) - pos;
}

/* Copy what begins at `pos` from memory: how many bytes, 0 when they are on disk. */
static uint32_t copy_cached(struct dl_store *s, dl_pos_t pos, uint32_t len, uint8_t *dst)
{
    const struct dl_entry *e = cache_find(&s->log.cache, pos);
    if (!e)
        return 0;
    uint32_t skip = (uint32_t)(pos - e->pos), n = e->len - skip < len ? e->len - skip : len;
    memcpy(dst, e->buf->data + e->offset + skip, n);
    return n;
}

/* How many of `len` bytes at `pos` are to be read from the file of one segment. */
static uint32_t on_disk(const struct dl_store *s, dl_pos_t pos, uint32_t len, struct segment **seg)
{
    *seg = store_segment_at(s, pos);
    return (uint32_t)MIN(len, MIN((*seg)->end, read_cached_from(s)) - pos);
}

int dl_store_read(struct dl_store *s, dl_pos_t pos, uint32_t len, uint8_t *dst, bool *from_file)
{
    if (!inside(s, pos, len))
        return ERR_NOT_FOUND;
    while (len > 0) {
        uint32_t n = copy_cached(s, pos, len, dst);
        if (n == 0) {
            struct segment *seg;
            n = on_disk(s, pos, len, &seg);
            int fd = files_pin_open(&s->files, &seg->file);
            if (fd < 0)
                return ERR_AGAIN;
            int64_t rc =
                s->disk->ops->pread_nowait(s->disk, fd, dst, n, segment_offset(seg->head.first_pos, pos));
            files_unpin(&s->files, &seg->file);
            if (rc != (int64_t)n)
                return ERR_AGAIN; /* also for an error: the read worker will meet it again, and can say so */
            *from_file = true;
            readahead_on_read(s, pos, n);
        }
        pos += n;
        dst += n;
        len -= n;
    }
    return 0;
}

/* ---- several ranges with one read ---- */

struct span {
    const struct dl_range *ranges;
    uint32_t count;
    uint32_t len;  /* from the beginning of the first range to the end of the last */
    bool has_gaps; /* in the log or between the destinations; it is then read into a buffer, and scattered */
};

/* Returns the first range with those that follow it closely and do not reach beyond `end`. */
static struct span find_span(const struct dl_range *ranges, uint32_t count, dl_pos_t end)
{
    struct span span = {ranges, 1, ranges->len, false};
    for (const struct dl_range *r = ranges + 1; r < ranges + count && r->pos + r->len <= end; r++) {
        uint64_t gap = r->pos - (ranges->pos + span.len); /* A step backwards wraps around. */
        uint64_t len = span.len + gap + r->len;
        bool has_gaps = span.has_gaps || gap > 0 || r->dst != ranges->dst + span.len;
        if (gap > NEAR_GAP_MAX || len > (has_gaps ? NEAR_BYTES : UINT32_MAX))
            break;
        span = (struct span){ranges, span.count + 1, (uint32_t)len, has_gaps};
    }
    return span;
}

static void scatter(const struct span *span, const uint8_t *bytes)
{
    for (const struct dl_range *r = span->ranges; r < span->ranges + span->count; r++)
        memcpy(r->dst, bytes + (r->pos - span->ranges->pos), r->len);
}

static bool is_for_worker(const struct dl_range *ranges, uint32_t count, dl_pos_t cached_from)
{
    uint32_t reads = 0;
    for (uint32_t i = 0; i < count && ranges[i].pos < cached_from;) {
        struct span span = find_span(ranges + i, count - i, cached_from);
        if (span.len > LOOP_SPAN_MAX || ++reads > LOOP_READS_MAX)
            return true;
        i += span.count;
    }
    return false;
}

/* It stops at the first miss. A read that does not wait still starts the disk, which costs ten times as much as a
 * hit. */
uint32_t dl_store_read_ranges(struct dl_store *s, struct dl_range *ranges, uint32_t count, bool *from_file)
{
    uint8_t near[NEAR_BYTES];
    dl_pos_t cached_from = read_cached_from(s); /* From memory, each range is copied by itself. */
    if (count > 0 && inside(s, ranges->pos, 0))
        cache_note_reader(&s->log.cache, store_end(s) - ranges->pos, s->opts.cache_max_bytes);
    if (is_for_worker(ranges, count, cached_from))
        return count;
    uint32_t i = 0;
    while (i < count) {
        struct span span = find_span(ranges + i, count - i, cached_from);
        if (dl_store_read(s, ranges[i].pos, span.len, span.has_gaps ? near : ranges[i].dst, from_file) != 0)
            break;
        if (span.has_gaps)
            scatter(&span, near);
        i += span.count;
    }
    memmove(ranges, ranges + i, (count - i) * sizeof *ranges);
    return count - i;
}

/* ---- on the read worker ---- */

/* Consecutive ranges of a load that lie in one segment. */
struct read_piece {
    struct segment *seg; /* one reference */
    struct dl_range *ranges;
    uint32_t count, cap;
};

struct range_load {
    struct load load;
    void (*done)(void *arg, int err);
    void *arg;
    struct read_piece *pieces;
    uint32_t count, cap;
    bool has_failed; /* Some call has, even if the ranges could be read in the end. */
    dl_pos_t failed_at;
};

/* `result` is that of open or pread. */
static void note_failure(struct range_load *r, const struct segment *seg, dl_pos_t pos, int64_t result)
{
    char path[SEGMENT_PATH_MAX];
    segment_path(path, seg->head.first_pos);
    LOG_ERROR("cannot read the log", "file=%s/%s offset=%" PRIu64 " error=\"%s\"", r->load.s->disk->root,
              path, segment_offset(seg->head.first_pos, pos),
              result < 0 ? strerror((int)-result) : "file too short");
    r->has_failed = true;
    r->failed_at = pos;
}

/* Reads what is in the page cache, and leaves the other ranges in the piece. Each miss starts a read in the kernel, so
 * the disk works on all of them at once. */
static void read_without_waiting(struct disk *disk, struct read_piece *p, int fd)
{
    uint8_t near[NEAR_BYTES];
    uint32_t missing = 0;
    for (uint32_t i = 0; i < p->count;) {
        struct span span = find_span(p->ranges + i, p->count - i, UINT64_MAX);
        if (span.count == p->count) /* One read has nothing to overlap with. */
            return;
        if (disk->ops->pread_nowait(disk, fd, span.has_gaps ? near : span.ranges->dst, span.len,
                                    segment_offset(p->seg->head.first_pos, span.ranges->pos)) !=
            (int64_t)span.len) {
            memmove(p->ranges + missing, span.ranges, span.count * sizeof *p->ranges);
            missing += span.count;
        } else if (span.has_gaps) {
            scatter(&span, near);
        }
        i += span.count;
    }
    p->count = missing;
}

/* After a failure the ranges are read one by one, because the bad sector may lie in a gap. */
static int read_piece(struct range_load *r, const struct read_piece *p, int fd)
{
    struct disk *disk = r->load.s->disk;
    uint8_t near[NEAR_BYTES];
    for (uint32_t i = 0; i < p->count;) {
        struct span span = find_span(p->ranges + i, r->has_failed ? 1 : p->count - i, UINT64_MAX);
        int64_t n = disk->ops->pread(disk, fd, span.has_gaps ? near : span.ranges->dst, span.len,
                                     segment_offset(p->seg->head.first_pos, span.ranges->pos));
        if (n != (int64_t)span.len) {
            note_failure(r, p->seg, span.ranges->pos, n);
            if (span.count == 1)
                return ERR_IO;
            continue;
        }
        if (span.has_gaps)
            scatter(&span, near);
        i += span.count;
    }
    return 0;
}

static void range_read(struct load *load)
{
    struct range_load *r = (struct range_load *)load;
    struct dl_store *s = load->s;
    for (uint32_t i = 0; i < r->count && load->rc == 0; i++) {
        struct read_piece *p = &r->pieces[i];
        char path[SEGMENT_PATH_MAX];
        segment_path(path, p->seg->head.first_pos);
        int fd = files_pin(&s->files, &p->seg->file, path);
        if (fd < 0) {
            note_failure(r, p->seg, p->ranges->pos, fd);
            load->rc = ERR_IO;
            return;
        }
        read_without_waiting(s->disk, p, fd);
        load->rc = read_piece(r, p, fd);
        files_unpin(&s->files, &p->seg->file);
    }
}

static void range_finish(struct load *load, int rc)
{
    struct range_load *r = (struct range_load *)load;
    if (rc != ERR_CLOSED && r->has_failed)
        dl_store_suspect(load->s, r->failed_at);
    r->done(r->arg, rc);
}

static void range_release(struct load *load)
{
    struct range_load *r = (struct range_load *)load;
    for (uint32_t i = 0; i < r->count; i++) {
        store_segment_unref(load->s, r->pieces[i].seg);
        free(r->pieces[i].ranges);
    }
    free(r->pieces);
    free(r);
}

static void add_range(struct range_load *r, struct segment *seg, struct dl_range range)
{
    if (r->count == 0 || r->pieces[r->count - 1].seg != seg) {
        r->pieces = mem_grow(r->pieces, r->count, &r->cap, sizeof *r->pieces);
        r->pieces[r->count++] = (struct read_piece){.seg = seg};
        seg->refs++;
    }
    struct read_piece *p = &r->pieces[r->count - 1];
    p->ranges = mem_grow(p->ranges, p->count, &p->cap, sizeof *p->ranges);
    p->ranges[p->count++] = range;
}

int dl_store_read_async(struct dl_store *s, const struct dl_range *ranges, uint32_t count,
                        void (*done)(void *arg, int err), void *arg)
{
    for (uint32_t i = 0; i < count; i++)
        if (!inside(s, ranges[i].pos, ranges[i].len))
            return ERR_NOT_FOUND;
    struct range_load *r = mem_new(1, sizeof *r);
    r->load.read = range_read;
    r->load.finish = range_finish;
    r->load.release = range_release;
    r->done = done;
    r->arg = arg;
    for (uint32_t i = 0; i < count; i++) {
        struct dl_range p = ranges[i];
        for (uint32_t left = ranges[i].len; left > 0; left -= p.len, p.pos += p.len, p.dst += p.len) {
            p.len = copy_cached(s, p.pos, left, p.dst);
            if (p.len > 0)
                continue;
            struct segment *seg;
            p.len = on_disk(s, p.pos, left, &seg);
            add_range(r, seg, p);
            readahead_on_read(s, p.pos, p.len);
        }
    }
    return load_start(s, &r->load);
}
