/*
 * snapshot.c - what a snapshot of the log needs to know: which files there are, whether a copy is whole, and that a log
 * has been put into the place of another (dledger/snapshot/snapshot.h).
 */
#include <inttypes.h>
#include <string.h>

#include "common/base/mem.h"
#include "dledger/store/internal.h"

struct dl_segment_file *dl_store_segments(const struct dl_store *s, const struct dl_place *place,
                                          uint32_t *count)
{
    if (place->index < store_begin(s) || place->index > s->log.persisted)
        return NULL;
    *count = store_segment_number(s, place->index) + 1;
    struct dl_segment_file *files = mem_new(*count, sizeof *files);
    for (uint32_t i = 0; i < *count; i++) {
        const struct segment *seg = s->log.segs[i];
        segment_path(files[i].path, seg->head.first_pos);
        segment_index_path(files[i].index_path, seg->head.first_pos);
        files[i].begin = seg->head.first_pos;
        files[i].complete = i + 1 < *count;
        files[i].bytes = segment_offset(seg->head.first_pos, files[i].complete ? seg->end : place->end);
    }
    return files;
}

static int read_head(struct disk *disk, int fd, const char *path, const char *group,
                     struct segment_head *head, struct err *err)
{
    uint8_t bytes[SEGMENT_HEAD_BYTES];
    int64_t n = disk->ops->pread(disk, fd, bytes, sizeof bytes, 0);
    if (n != (int64_t)sizeof bytes)
        return err_set(err, n < 0 ? ERR_IO : ERR_DAMAGED, "%s/%s: its head cannot be read", disk->root, path);
    return segment_head_decode(bytes, path, group, head, NULL, err);
}

static int check_records(struct disk *disk, int fd, const char *path, const char *group, uint64_t bytes,
                         segment_record_fn each, void *arg, struct err *err)
{
    struct segment_head head;
    int rc = read_head(disk, fd, path, group, &head, err);
    if (rc != 0)
        return rc;
    if (bytes < SEGMENT_HEAD_BYTES)
        return err_set(err, ERR_DAMAGED, "%s/%s: is too short", disk->root, path);
    struct segment_scan scan =
        segment_scan_of(disk, fd, group, &head, head.first_pos + (bytes - SEGMENT_HEAD_BYTES));
    scan.each = each;
    scan.arg = arg;
    rc = segment_scan(&scan, err);
    if (rc == 0 && scan.pos != scan.limit)
        rc = err_set(err, ERR_DAMAGED, "%s/%s: entry %" PRIu64 " is damaged (offset %" PRIu64 ")", disk->root,
                     path, scan.index, segment_offset(scan.first_pos, scan.pos));
    return rc;
}

int segment_check(struct disk *disk, const char *path, const char *group, uint64_t bytes,
                  segment_record_fn each, void *arg, struct err *err)
{
    int fd = disk->ops->open(disk, path, false);
    if (fd < 0)
        return err_set(err, ERR_IO, "%s/%s: open: %s", disk->root, path, strerror(-fd));
    int rc = check_records(disk, fd, path, group, bytes, each, arg, err);
    disk->ops->close(disk, fd);
    return rc;
}

static void note_place(void *arg, const struct record_head *head, const uint8_t *record)
{
    struct dl_place *place = arg;
    (void)record;
    if (head->index == place->index)
        *place = (struct dl_place){head->index, head->term, head->pos + head->len, head->crc};
}

static int find_place(struct disk *disk, int fd, const char *path, const char *group, struct dl_place *place,
                      struct err *err)
{
    struct segment_head head;
    int rc = read_head(disk, fd, path, group, &head, err);
    int64_t size = disk->ops->size(disk, fd);
    if (rc == 0 && size < (int64_t)SEGMENT_HEAD_BYTES)
        rc = err_set(err, ERR_IO, "%s/%s: its size cannot be read", disk->root, path);
    if (rc != 0)
        return rc;
    if (place->index + 1 == head.first_index) {
        *place = (struct dl_place){place->index, head.prev_term, head.first_pos, head.prev_crc};
        return 0;
    }
    if (place->index < head.first_index)
        return ERR_NOT_FOUND;
    struct segment_scan scan =
        segment_scan_of(disk, fd, group, &head, head.first_pos + ((uint64_t)size - SEGMENT_HEAD_BYTES));
    scan.each = note_place;
    scan.arg = place;
    rc = segment_scan(&scan, err);
    return rc == 0 && place->term == 0 ? ERR_NOT_FOUND : rc;
}

int dl_segment_place(struct disk *disk, const char *path, const char *group, dl_index_t index,
                     struct dl_place *place, struct err *err)
{
    int fd = disk->ops->open(disk, path, false);
    if (fd < 0)
        return err_set(err, ERR_IO, "%s/%s: open: %s", disk->root, path, strerror(-fd));
    *place = (struct dl_place){.index = index};
    int rc = find_place(disk, fd, path, group, place, err);
    disk->ops->close(disk, fd);
    return rc;
}

/* A start believes the index files of what is known to be committed; else it would read the whole log. */
int dl_store_replaced(const struct dl_store_opts *opts, const struct dl_place *place,
                      const struct dl_members *members, struct err *err)
{
    struct meta meta;
    int rc = meta_open(&meta, opts->disk, opts->group, opts->self, &opts->members, false, err);
    if (rc != 0) {
        meta_close(&meta);
        return rc;
    }
    meta.slot.members = members && members->index > 0 ? *members : opts->members;
    meta.slot.begin = UINT64_MAX; /* the old note is of the old log */
    rc = meta_save(&meta, meta.slot.hard, place->index, place->end);
    if (rc == 0)
        rc = meta_mirror(&meta);
    meta_close(&meta);
    return rc == 0 ? 0
                   : err_set(err, disk_is_full(rc) ? ERR_NO_SPACE : ERR_IO, "%s/" META_PATH ": write: %s",
                             opts->disk->root, strerror(-rc));
}
