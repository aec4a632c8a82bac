/*
 * scrub.c - see scrub.h.
 *
 * Checks run on the read worker. Records are mended on the flush worker and the hard state on the meta worker, so that
 * no block ever has two writers. A crash while mending does no harm: good bytes are overwritten with themselves.
 */
#include "dledger/store/scrub.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/mem.h"
#include "dledger/store/load.h"

struct scrub_job {
    struct load load;
    dl_scrub_fn done;
    void *arg;
    struct dl_scrub *owners, walk; /* the worker moves a copy */
    struct segment *seg;           /* one reference; NULL: the hard state */
    char path[SEGMENT_PATH_MAX];
    bool sealed;    /* nothing is added to the segment any more */
    bool indexed;   /* and nobody is writing its index file, */
    bool index_due; /* which must be there by now */
    struct buf *records;
    bool may_pad; /* see stretch_write */
    bool remade[DL_PART_COUNT];
};

/* ---- whole blocks, as direct handles want them ---- */

struct stretch {
    uint8_t *blocks; /* malloced */
    uint64_t offset; /* of the blocks in the file */
    size_t len;
    uint8_t *bytes; /* those that were asked for */
    size_t good;    /* so many of them come before the first bad sector, and before the file's end */
    bool loses_before, loses_behind; /* bytes that share a block with them could not be read */
};

/* Blocks that cannot be read, and those behind the file's end, are zeros. */
static struct stretch stretch_read(struct disk *disk, int fd, uint64_t offset, size_t len)
{
    size_t lead = offset % DISK_BLOCK;
    struct stretch t = {.offset = offset - lead, .len = (size_t)blocks_round_up(lead + len), .good = len};
    t.blocks = aligned_alloc(DISK_BLOCK, t.len);
    ENSURE(t.blocks != NULL);
    t.bytes = t.blocks + lead;
    if (disk->ops->pread(disk, fd, t.blocks, t.len, t.offset) == (int64_t)t.len)
        return t;
    for (size_t at = 0; at < t.len; at += DISK_BLOCK) {
        int64_t n = disk->ops->pread(disk, fd, t.blocks + at, DISK_BLOCK, t.offset + at);
        size_t end = at + (n < 0 ? 0 : (size_t)n);
        memset(t.blocks + end, 0, at + DISK_BLOCK - end);
        if (n < DISK_BLOCK && end < lead + t.good)
            t.good = end > lead ? end - lead : 0;
        t.loses_before |= end < lead;
        t.loses_behind = n < 0 && lead + len < t.len;
    }
    return t;
}

static bool stretch_is(struct disk *disk, int fd, uint64_t offset, const uint8_t *bytes, size_t len)
{
    struct stretch t = stretch_read(disk, fd, offset, len);
    bool same = t.good == len && memcmp(t.bytes, bytes, len) == 0;
    free(t.blocks);
    return same;
}

/* Durably, and the file's name too, which may have been missing. 0 or -errno.
 * A bad sector is written as a whole, so what else it held becomes zeros. That is refused for bytes before these
 * (-ESTALE), and for bytes behind them (-EIO) unless `may_pad`. */
static int stretch_write(struct disk *disk, int fd, uint64_t offset, const uint8_t *bytes, size_t len,
                         bool may_pad)
{
    struct stretch t = stretch_read(disk, fd, offset, len);
    memcpy(t.bytes, bytes, len);
    int64_t written = t.loses_before ? -ESTALE
                      : t.loses_behind && !may_pad
                          ? -EIO
                          : disk->ops->pwritev(disk, fd, &(struct iovec){t.blocks, t.len}, 1, t.offset);
    free(t.blocks);
    int rc = written < 0 ? (int)written : disk->ops->fdatasync(disk, fd);
    return rc != 0 ? rc : disk->ops->sync_dir(disk, SEGMENT_DIR);
}

static int failed(struct scrub_job *j, const char *what, int64_t rc)
{
    return err_set(&j->walk.err, ERR_IO, "%s/%s: %s: %s", j->load.s->disk->root, j->path, what,
                   strerror((int)-rc));
}

static struct dl_scrub walk_of(const struct segment_head *head, dl_pos_t end)
{
    return (struct dl_scrub){.begin = head->first_pos,
                             .end = end,
                             .pos = head->first_pos,
                             .index = head->first_index,
                             .prev_crc = head->prev_crc};
}

static int overwrite(struct scrub_job *j, int fd, uint64_t offset, const uint8_t *bytes, size_t len)
{
    int rc = stretch_write(j->load.s->disk, fd, offset, bytes, len, j->may_pad);
    if (rc != -ESTALE)
        return rc != 0 ? failed(j, "write", rc) : 0;
    j->walk = walk_of(&j->seg->head, j->walk.end); /* records that it has passed have become unreadable */
    return 0;
}

/* ---- workers ---- */

/* Move the walk over the good records at the beginning of these bytes. Returns the length of the next one if it only
 * lacks its end, else 0. */
static uint32_t pass_records(uint32_t salt, struct dl_scrub *walk, const uint8_t *bytes, size_t len)
{
    struct record_head head;
    while (len >= DL_RECORD_HEAD && record_head_read(bytes, &head) && head.pos == walk->pos &&
           head.index == walk->index && head.prev_crc == walk->prev_crc && head.salt == salt &&
           head.len <= walk->end - walk->pos) {
        if (head.len > len)
            return head.len;
        if (!record_crc_good(bytes, &head))
            break;
        walk->pos += head.len;
        walk->index++;
        walk->prev_crc = head.crc;
        bytes += head.len;
        len -= head.len;
    }
    return 0;
}

/* Good records before a bad one are a success: the next job begins with the bad one. */
static int check_records(struct scrub_job *j, int fd)
{
    struct dl_store *s = j->load.s;
    struct dl_scrub *walk = &j->walk;
    dl_pos_t from = walk->pos;
    uint64_t offset = segment_offset(walk->begin, from);
    size_t len = walk->end - from < DL_SCRUB_PIECE_BYTES ? (size_t)(walk->end - from) : DL_SCRUB_PIECE_BYTES;
    while (len > 0 && walk->pos == from) { /* a second time for a record that is larger than a piece */
        struct stretch t = stretch_read(s->disk, fd, offset, len);
        size_t wanted = pass_records(s->salt, walk, t.bytes, t.good);
        len = wanted > len ? wanted : 0;
        free(t.blocks);
    }
    if (walk->pos > from)
        return 0;
    return err_set(&walk->err, ERR_DAMAGED, "%s/%s: entry %" PRIu64 " is damaged (offset %" PRIu64 ")",
                   s->disk->root, j->path, walk->index, offset);
}

static int check_head(struct scrub_job *j, int fd)
{
    uint8_t head[SEGMENT_HEAD_BYTES];
    segment_head_encode(head, j->load.s->group, &j->seg->head);
    bool good = stretch_is(j->load.s->disk, fd, 0, head, sizeof head);
    int rc = good ? 0 : overwrite(j, fd, 0, head, sizeof head);
    j->remade[DL_PART_HEAD] = !good && rc == 0;
    return rc;
}

static int check_piece(struct scrub_job *j, int fd)
{
    struct dl_store *s = j->load.s;
    if (j->walk.drop_cache)
        s->disk->ops->drop_cache(s->disk, fd);
    j->walk.drop_cache = false;
    int rc = j->walk.pos == j->walk.begin ? check_head(j, fd) : 0;
    rc = rc != 0 ? rc : check_records(j, fd);
    int index = j->indexed && j->walk.pos == j->walk.end ? index_check(s, j->walk.begin) : 0;
    if (index == ERR_DAMAGED || (index != 0 && j->index_due))
        j->remade[DL_PART_INDEX] = index_remake(s, &j->seg->head, j->walk.end);
    return rc;
}

/* A sealed segment whose file has vanished gets an empty one, which is then mended like any other. */
static void segment_run(struct load *load)
{
    struct scrub_job *j = (struct scrub_job *)load;
    struct disk *disk = load->s->disk;
    int fd = disk->ops->open_direct(disk, j->path, false);
    if (fd == -ENOENT && j->sealed)
        fd = disk->ops->open_direct(disk, j->path, true);
    if (fd < 0) {
        load->rc = failed(j, "open", fd);
        return;
    }
    uint64_t offset = segment_offset(j->walk.begin, j->walk.pos);
    load->rc = j->records ? overwrite(j, fd, offset, j->records->data, j->records->len) : check_piece(j, fd);
    disk->ops->close(disk, fd);
}

static void hard_run(struct load *load)
{
    struct scrub_job *j = (struct scrub_job *)load;
    int rc = meta_scrub(&load->s->meta, &j->remade[DL_PART_HARD]);
    if (rc != 0)
        store_fail(load->s, META_PATH, "write and fdatasync", rc);
}

/* ---- the loop ---- */

static void job_finish(struct load *load, int rc)
{
    struct scrub_job *j = (struct scrub_job *)load;
    for (enum dl_part part = 0; part < DL_PART_COUNT; part++)
        if (j->remade[part])
            store_tell_remade(load->s, part, j->walk.begin);
    if (j->owners)
        *j->owners = j->walk;
    j->done(j->arg, rc);
}

static void job_release(struct load *load)
{
    struct scrub_job *j = (struct scrub_job *)load;
    if (j->seg)
        store_segment_unref(load->s, j->seg);
    buf_unref(j->records);
    free(j);
}

static struct scrub_job *job_new(struct worker *worker, void (*run)(struct load *load), dl_scrub_fn done,
                                 void *arg)
{
    struct scrub_job *j = mem_new(1, sizeof *j);
    j->load = (struct load){.worker = worker, .read = run, .finish = job_finish, .release = job_release};
    j->done = done;
    j->arg = arg;
    return j;
}

static bool is_over(const struct dl_store *s, const struct dl_scrub *walk)
{
    return walk->pos >= walk->end || !store_segment_at(s, walk->pos);
}

static int start_in_segment(struct dl_store *s, struct scrub_job *j, struct dl_scrub *walk)
{
    j->owners = walk;
    j->walk = *walk;
    j->seg = store_segment_at(s, walk->pos);
    j->sealed = j->seg->last < s->hard.hint.index;
    j->indexed = j->sealed && j->seg->end == walk->end && j->seg->index_jobs == 0;
    j->index_due = j->seg->index_written;
    j->seg->refs++;
    segment_path(j->path, walk->begin);
    return load_start(s, &j->load);
}

static dl_pos_t committed_end(const struct dl_store *s, const struct segment *seg)
{
    return seg->end < s->hard.hint.pos ? seg->end : s->hard.hint.pos;
}

bool dl_scrub_begin(const struct dl_store *s, dl_pos_t pos, struct dl_scrub *walk)
{
    dl_pos_t first = s->log.segs[0]->head.first_pos, committed = s->hard.hint.pos;
    pos = pos > first ? pos : first;
    if (pos >= committed)
        return false;
    const struct segment *seg = store_segment_at(s, pos);
    *walk = walk_of(&seg->head, committed_end(s, seg));
    return true;
}

int dl_scrub_check(struct dl_store *s, struct dl_scrub *walk, dl_scrub_fn done, void *arg)
{
    if (is_over(s, walk))
        return ERR_NOT_FOUND;
    return start_in_segment(s, job_new(s->opts.read, segment_run, done, arg), walk);
}

/* How many bytes of these good records are entries of our log. Same index and term: same entry (Raft paper, 5.3). */
static size_t bytes_of_ours(const struct dl_store *s, const uint8_t *records, size_t len)
{
    struct record_head head;
    size_t at = 0;
    while (at < len && record_head_read(records + at, &head) && head.term == store_term_at(s, head.index))
        at += head.len;
    return at;
}

int dl_scrub_mend(struct dl_store *s, struct dl_scrub *walk, struct str records, dl_scrub_fn done, void *arg)
{
    if (is_over(s, walk))
        return ERR_NOT_FOUND;
    const struct segment *seg = store_segment_at(s, walk->pos);
    walk->end = committed_end(s, seg);
    struct dl_scrub behind = *walk;
    pass_records(s->salt, &behind, (const uint8_t *)records.p, records.len);
    size_t len = bytes_of_ours(s, (const uint8_t *)records.p, (size_t)(behind.pos - walk->pos));
    if (len == 0)
        return ERR_MALFORMED;
    struct scrub_job *j = job_new(s->opts.flush, segment_run, done, arg);
    j->records = buf_copy(records.p, len);
    /* Zeros may only go where this walk will find them. In place of the log's last records they would look like its
     * end to the next start, and the replica would vote without entries that it has acknowledged. */
    dl_pos_t end = walk->pos + len;
    j->may_pad = end == seg->end || seg->last < s->hard.hint.index ||
                 walk->begin + blocks_round_up(end - walk->begin) <= walk->end;
    return start_in_segment(s, j, walk);
}

int dl_scrub_hard(struct dl_store *s, dl_scrub_fn done, void *arg)
{
    return load_start(s, &job_new(s->opts.meta, hard_run, done, arg)->load);
}

/* ---- a store that does not open ---- */

/* Nobody knows which terms the lost entries had. But when our file has the very head of one of these good records, the
 * two logs are the same up to that one (Raft paper, 5.3). */
static bool mend_up_to_a_common_head(struct disk *disk, int fd, uint64_t offset, const uint8_t *records,
                                     size_t len)
{
    struct stretch ours = stretch_read(disk, fd, offset, len);
    struct record_head head;
    size_t same = 0;
    for (size_t at = 0; at < len && record_head_read(records + at, &head); at += head.len)
        if (memcmp(ours.bytes + at, records + at, DL_RECORD_HEAD) == 0)
            same = at + head.len;
    free(ours.blocks);
    return same > 0 && stretch_write(disk, fd, offset, records, same, false) == 0 &&
           stretch_is(disk, fd, offset, records, same);
}

bool dl_scrub_mend_closed(const struct dl_store_opts *opts, const struct dl_scrub *bad_record,
                          struct str records)
{
    struct disk *disk = opts->disk;
    struct dl_scrub behind = *bad_record;
    pass_records(record_salt(opts->group), &behind, (const uint8_t *)records.p, records.len);
    size_t len = (size_t)(behind.pos - bad_record->pos);
    int lock = len > 0 ? disk->ops->lock(disk, DL_STORE_LOCK) : -1;
    if (lock < 0)
        return false;
    char path[SEGMENT_PATH_MAX];
    segment_path(path, bad_record->begin);
    uint64_t offset = segment_offset(bad_record->begin, bad_record->pos);
    int fd = disk->ops->open_direct(disk, path, false);
    bool mended = fd >= 0 && mend_up_to_a_common_head(disk, fd, offset, (const uint8_t *)records.p, len);
    if (fd >= 0)
        disk->ops->close(disk, fd);
    disk->ops->close(disk, lock);
    return mended;
}
