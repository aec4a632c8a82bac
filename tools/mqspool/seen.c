/*
 * seen.c - see seen.h. A generation is a hash table with linear probing, at most half full. The low half of a digest
 * chooses the slot, and the slot holds the high half. So about one new key in 10^9 is taken for an old one; that
 * message is stored, too, and only lacks the protection against duplicates.
 */
#include "tools/mqspool/seen.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#include "common/base/buf.h"
#include "common/base/log.h"
#include "common/base/mem.h"

#define NEW_NAME            "keys"
#define OLD_NAME            "keys.old"
#define DIGEST_BYTES        8u
#define UNWRITTEN_MAX_BYTES (8u << 20) /* what comes beyond, while the disk hangs, stays in memory only */

enum { SLOT_EMPTY, SLOT_REMOVED, SLOT_FIRST_MARK };

struct seen {
    struct job job;        /* first */
    struct worker *worker; /* NULL: stopped */
    uint32_t count, slots;
    uint32_t *newer, *older;
    uint32_t used; /* slots of `newer` */
    struct bld unwritten;
    struct buf *writing; /* the job's; NULL: none runs */
    /* the job's */
    int dir_fd, fd;
    uint64_t file_bytes;
};

/* ---- the tables ---- */

/* FNV-1a, and a last mix as in SplitMix64: keys differ in their last characters only. */
uint64_t seen_digest(uint64_t digest, struct str text)
{
    uint64_t h = digest ^ 0xcbf29ce484222325u;
    for (size_t i = 0; i < text.len; i++)
        h = (h ^ (uint8_t)text.p[i]) * 0x100000001b3u;
    h = (h ^ h >> 30) * 0xbf58476d1ce4e5b9u;
    h = (h ^ h >> 27) * 0x94d049bb133111ebu;
    return h ^ h >> 31;
}

static uint32_t mark_of(uint64_t digest)
{
    uint32_t mark = (uint32_t)(digest >> 32);
    return mark < SLOT_FIRST_MARK ? SLOT_FIRST_MARK : mark;
}

/* The slot that has it, or the empty one where it belongs. */
static uint32_t *slot_of(const struct seen *s, uint32_t *table, uint64_t digest)
{
    uint32_t i = (uint32_t)digest % s->slots, mark = mark_of(digest);
    while (table[i] != SLOT_EMPTY && table[i] != mark)
        i = (i + 1) % s->slots;
    return &table[i];
}

static void begin_generation(struct seen *s)
{
    free(s->older);
    s->older = s->newer;
    s->newer = mem_new(s->slots, sizeof *s->newer);
    s->used = 0;
}

/* A key of the older generation enters the newer one: a program may send one object for ever. */
bool seen_add(struct seen *s, uint64_t digest)
{
    if (*slot_of(s, s->newer, digest) != SLOT_EMPTY)
        return false;
    bool is_new = *slot_of(s, s->older, digest) == SLOT_EMPTY;
    if (s->used == s->count)
        begin_generation(s);
    *slot_of(s, s->newer, digest) = mark_of(digest);
    s->used++;
    return is_new;
}

void seen_remove(struct seen *s, uint64_t digest)
{
    uint32_t *slots[] = {slot_of(s, s->newer, digest), slot_of(s, s->older, digest)};
    for (size_t i = 0; i < 2; i++)
        if (*slots[i] != SLOT_EMPTY)
            *slots[i] = SLOT_REMOVED;
}

/* ---- the files ---- */

/* Returns the bytes of its whole digests. */
static uint64_t read_file(struct seen *s, const char *name)
{
    int fd = openat(s->dir_fd, name, O_RDONLY | O_CLOEXEC);
    FILE *f = fd >= 0 ? fdopen(fd, "r") : NULL;
    uint64_t bytes = 0;
    if (!f)
        return 0;
    for (uint8_t digest[DIGEST_BYTES]; fread(digest, sizeof digest, 1, f) == 1; bytes += sizeof digest)
        (void)seen_add(s, get_le64(digest));
    fclose(f);
    return bytes;
}

/* On the worker. */
static void append(struct job *job)
{
    struct seen *s = (struct seen *)job;
    if (s->file_bytes >= (uint64_t)s->count * DIGEST_BYTES) {
        (void)renameat(s->dir_fd, NEW_NAME, s->dir_fd, OLD_NAME);
        if (s->fd >= 0)
            close(s->fd);
        s->fd = -1;
        s->file_bytes = 0;
    }
    if (s->fd < 0)
        s->fd = openat(s->dir_fd, NEW_NAME, O_WRONLY | O_CREAT | O_CLOEXEC, 0666);
    ssize_t written = s->fd < 0 ? -1 : pwrite(s->fd, s->writing->data, s->writing->len, (off_t)s->file_bytes);
    if (written >= 0)
        s->file_bytes += (uint64_t)written / DIGEST_BYTES * DIGEST_BYTES;
    else
        LOG_WARN_EVERY(60000, "unique keys not saved", "file=" NEW_NAME " cause=\"%s\"", strerror(errno));
}

static bool take_unwritten(struct seen *s)
{
    if (!s->unwritten.b)
        return false;
    s->writing = bld_take(&s->unwritten);
    s->unwritten = bld_of(UNWRITTEN_MAX_BYTES);
    return true;
}

static void write_soon(struct seen *s)
{
    if (s->worker && !s->writing && take_unwritten(s))
        ENSURE(worker_submit(s->worker, &s->job) == 0);
}

static void on_appended(struct job *job)
{
    struct seen *s = (struct seen *)job;
    buf_unref(s->writing);
    s->writing = NULL;
    write_soon(s);
}

void seen_confirm(struct seen *s, uint64_t digest)
{
    if (!s->unwritten.b || s->unwritten.b->len < UNWRITTEN_MAX_BYTES)
        put_le64(bld_room(&s->unwritten, DIGEST_BYTES), digest);
    write_soon(s);
}

/* ---- life ---- */

struct seen *seen_open(int dir_fd, uint32_t count, struct worker *worker)
{
    struct seen *s = mem_new(1, sizeof *s);
    *s = (struct seen){.job = {.run = append, .done = on_appended},
                       .worker = worker,
                       .count = count,
                       .slots = 2 * count,
                       .unwritten = bld_of(UNWRITTEN_MAX_BYTES),
                       .dir_fd = dir_fd,
                       .fd = -1};
    s->newer = mem_new(s->slots, sizeof *s->newer);
    s->older = mem_new(s->slots, sizeof *s->older);
    (void)read_file(s, OLD_NAME);
    s->file_bytes = read_file(s, NEW_NAME);
    return s;
}

void seen_stop(struct seen *s)
{
    s->worker = NULL;
}

void seen_close(struct seen *s)
{
    if (!s)
        return;
    buf_unref(s->writing);
    if (take_unwritten(s)) {
        append(&s->job);
        buf_unref(s->writing);
    }
    if (s->fd >= 0)
        close(s->fd);
    free(s->newer);
    free(s->older);
    free(s);
}
