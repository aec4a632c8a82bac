/* reader.c - see reader.h. */
#include "client/spool/store/reader.h"

#include <inttypes.h>
#include <stdio.h>
#include <sys/param.h>

#include "common/base/mem.h"

#define SLOT_PREFIX   "slot-"
#define NUMBER_DIGITS 12
#define RUN_BYTES     (1u << 20)
#define END_MAX       (1u << 30) /* far more than the library writes into one file */

static const char *const endings[] = {
    [SPOOL_WAITING] = ".spool", [SPOOL_ASIDE] = ".aside", [SPOOL_DAMAGED] = ".damaged"};

/* ---- names ---- */

void spool_slot_path(const char *dir, uint32_t slot, char path[SPOOL_PATH_MAX])
{
    snprintf(path, SPOOL_PATH_MAX, "%.560s/" SLOT_PREFIX "%u", dir, slot);
}

static void note_slot(void *arg, const char *name, uint64_t bytes)
{
    (void)bytes;
    bool *exists = arg;
    int64_t n;
    if (str_starts(str_of(name), SLOT_PREFIX) && str_to_i64(str_of(name + strlen(SLOT_PREFIX)), &n) &&
        n >= 0 && n < SPOOL_SLOTS_MAX)
        exists[n] = true;
}

int spool_list_slots(struct spool_disk *disk, const char *dir, bool exists[SPOOL_SLOTS_MAX], struct err *err)
{
    memset(exists, 0, SPOOL_SLOTS_MAX * sizeof *exists);
    return disk->list(disk, dir, note_slot, exists, err);
}

void spool_segment_path(const char *slot, const struct spool_segment *s, char path[SPOOL_PATH_MAX])
{
    snprintf(path, SPOOL_PATH_MAX, "%.600s/%0*" PRIu64 "%s", slot, NUMBER_DIGITS, s->number,
             endings[s->kind]);
}

struct listing {
    struct spool_segment *at;
    uint32_t count, cap;
};

static void note_segment(void *arg, const char *name, uint64_t bytes)
{
    struct listing *l = arg;
    if (strspn(name, "0123456789") != NUMBER_DIGITS || l->count > SPOOL_SEGMENTS_MAX)
        return;
    for (enum spool_kind kind = SPOOL_WAITING; kind <= SPOOL_DAMAGED; kind++) {
        if (strcmp(name + NUMBER_DIGITS, endings[kind]) != 0)
            continue;
        l->at = mem_grow(l->at, l->count, &l->cap, sizeof *l->at);
        l->at[l->count++] = (struct spool_segment){
            .number = strtoull(name, NULL, 10), .kind = kind, .end = (uint32_t)MIN(bytes, END_MAX)};
    }
}

static int compare_segments(const void *a, const void *b)
{
    uint64_t x = ((const struct spool_segment *)a)->number, y = ((const struct spool_segment *)b)->number;
    return x < y ? -1 : x > y;
}

int spool_list_segments(struct spool_disk *disk, const char *slot, struct spool_segment **out,
                        uint32_t *count, struct err *err)
{
    struct listing l = {0};
    int rc = disk->list(disk, slot, note_segment, &l, err);
    if (rc == 0 && l.count > SPOOL_SEGMENTS_MAX)
        rc = err_set(err, ERR_TOO_LARGE, "%s has more than %u segments", slot, SPOOL_SEGMENTS_MAX);
    if (rc != 0) {
        free(l.at);
        return rc;
    }
    if (l.count > 0)
        qsort(l.at, l.count, sizeof *l.at, compare_segments);
    *out = l.at;
    *count = l.count;
    return 0;
}

/* ---- runs ---- */

/* Let the run grow by what `b`, read at its end, begins with. Returns how many bytes to read next; 0: it is whole. */
static uint32_t extend(struct spool_run *run, struct buf *b, uint32_t segment_end, uint32_t max_records)
{
    bool in_junk = run->end > run->offset;
    uint32_t at = 0, count = 0, len = 0;
    enum spool_piece piece = SPOOL_JUNK;
    for (; at < b->len && count < max_records; at += len, run->end += len) {
        struct str rest = {(const char *)b->data + at, b->len - at};
        piece = spool_cut(rest, run->segment, run->end, segment_end - run->end, &len);
        if (piece == SPOOL_SHORT || (piece == SPOOL_RECORD ? in_junk : count > 0))
            break;
        in_junk = piece == SPOOL_JUNK;
        count += piece == SPOOL_RECORD;
    }
    if (count > 0) {
        b->len = at;
        run->records = buf_ref(b);
    }
    return count > 0 || piece == SPOOL_RECORD ? 0 : MIN(MAX(len, RUN_BYTES), segment_end - run->end);
}

int spool_read_run(struct spool_disk *disk, const char *slot, const struct spool_segment *s, uint32_t offset,
                   uint32_t max_records, struct spool_run *out, struct err *err)
{
    char path[SPOOL_PATH_MAX];
    spool_segment_path(slot, s, path);
    *out = (struct spool_run){s->number, offset, offset, NULL};
    for (uint32_t wanted = MIN(RUN_BYTES, s->end - offset); wanted > 0;) {
        struct buf *b = buf_new(wanted);
        size_t len = wanted;
        int rc = disk->read(disk, path, out->end, b->data, &len, err);
        b->len = (uint32_t)len;
        /* When the file is shorter than it was, what is missing is junk. */
        uint32_t end = len < wanted ? out->end + b->len : s->end;
        wanted = rc == 0 ? extend(out, b, end, max_records) : 0;
        buf_unref(b);
        if (rc != 0)
            return rc;
        if (!out->records && out->end == end)
            out->end = s->end;
    }
    if (out->records && out->records->len < out->records->cap / 2) { /* it may be kept for a long time */
        struct buf *large = out->records;
        out->records = buf_copy(large->data, large->len);
        buf_unref(large);
    }
    return 0;
}

/* ---- walking ---- */

static int read_head(struct spool_disk *disk, const char *slot, struct spool_segment *s, struct err *err)
{
    char path[SPOOL_PATH_MAX], bytes[SPOOL_HEAD_BYTES];
    size_t len = sizeof bytes;
    spool_segment_path(slot, s, path);
    int rc = disk->read(disk, path, 0, bytes, &len, err);
    if (rc != 0)
        return rc;
    rc = spool_head_parse((struct str){bytes, len}, &s->head);
    if (rc == ERR_VERSION)
        return err_set(err, rc, "%s was written by a later version of the library", path);
    /* The head is damaged. So all records count as not yet sent, and all bad bytes as damage rather than as a torn
     * tail. */
    if (rc != 0 || s->head.synced > END_MAX)
        s->head = (struct spool_head){.done = SPOOL_HEAD_BYTES, .synced = MAX(s->end, SPOOL_HEAD_BYTES)};
    s->end = MAX(s->end, s->head.synced);
    return 0;
}

int spool_walk(struct spool_disk *disk, const char *slot, struct spool_segment *s,
               const struct spool_visitor *v, struct err *err)
{
    int rc = read_head(disk, slot, s, err);
    struct spool_run run = {.end = s->head.done};
    while (rc == 0 && run.end < s->end) {
        rc = spool_read_run(disk, slot, s, run.end, UINT32_MAX, &run, err);
        struct spool_record r;
        if (run.records) {
            for (struct rd left = rd_of(run.records->data, run.records->len); spool_record_next(&left, &r);)
                v->on_record(v->arg, &r);
            buf_unref(run.records);
        } else if (rc == 0 && run.end == s->end && run.offset >= s->head.synced) {
            s->end = run.offset;
        } else if (rc == 0) {
            v->on_damage(v->arg, run.offset, run.end - run.offset);
        }
    }
    return rc;
}
