/* segment_writer.c - see segment_writer.h. */
#include "tools/mqrecover/segment_writer.h"

#include <fcntl.h>
#include <inttypes.h>
#include <unistd.h>

#include "common/base/rng.h"
#include "dledger/store/store.h"

struct segment_writer segment_writer_of(const char *dir, const char *group, dl_pos_t begin,
                                        uint64_t segment_bytes)
{
    return (struct segment_writer){.dir = dir,
                                   .group = group,
                                   .begin = begin,
                                   .segment_bytes = segment_bytes,
                                   .fd = -1,
                                   .buffer =
                                       bld_of(FILES_PIECE_MAX + DL_RECORD_MAX + 2 * SEGMENT_HEAD_BYTES)};
}

static int write_buffer(struct segment_writer *w, struct err *err)
{
    int rc = file_write(w->fd, w->path, w->buffer.b->data, w->buffer.b->len, err);
    w->buffer.b->len = 0;
    return rc;
}

static int open_segment(struct segment_writer *w, const struct chunk_entry *first, struct err *err)
{
    char name[SEGMENT_PATH_MAX];
    w->head = (struct segment_head){first->head.pos, first->head.index, first->prev_term,
                                    first->head.prev_crc, rng_entropy()};
    segment_path(name, w->head.first_pos);
    path_join(w->path, w->dir, name);
    segment_head_encode(bld_room(&w->buffer, SEGMENT_HEAD_BYTES), w->group, &w->head);
    w->fd = open(w->path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    return w->fd < 0 ? file_failed(w->path, "cannot be made", err) : 0;
}

/* The file ends with a mark that calls all of it durable, and with zeros up to a whole block. */
static int close_segment(struct segment_writer *w, struct err *err)
{
    uint64_t size = segment_offset(w->head.first_pos, w->mark.end) + SEGMENT_MARK_BYTES;
    size_t zeros = (DISK_BLOCK - size % DISK_BLOCK) % DISK_BLOCK;
    segment_mark_encode(bld_room(&w->buffer, SEGMENT_MARK_BYTES), w->head.secret, &w->mark);
    memset(bld_room(&w->buffer, zeros), 0, zeros);
    int rc = write_buffer(w, err);
    if (rc == 0 && fsync(w->fd) != 0)
        rc = file_failed(w->path, "cannot be synced", err);
    close(w->fd);
    w->fd = -1;
    return rc;
}

int segment_writer_add(void *writer, const struct chunk_entry *entry, struct err *err)
{
    struct segment_writer *w = writer;
    const struct record_head *head = &entry->head;
    dl_pos_t end = head->pos + head->len;
    if (end <= w->begin)
        return 0;
    if (!w->has_begun && head->pos > w->begin)
        return err_set(err, ERR_DAMAGED, "the archive lacks the chunk of the log before entry %" PRIu64,
                       head->index);
    w->has_begun = true;
    bool is_full =
        w->fd >= 0 && segment_offset(w->head.first_pos, end) + SEGMENT_MARK_BYTES > w->segment_bytes;
    int rc = is_full ? close_segment(w, err) : 0;
    rc = rc != 0 || w->fd >= 0 ? rc : open_segment(w, entry, err);
    if (rc != 0)
        return rc;
    bld_bytes(&w->buffer, entry->record, head->len);
    w->mark = (struct segment_mark){.start = end, .end = end, .last = head->index, .last_crc = head->crc};
    return w->buffer.b->len >= FILES_PIECE_MAX ? write_buffer(w, err) : 0;
}

int segment_writer_end(struct segment_writer *w, int rc, struct err *err)
{
    if (w->fd >= 0 && rc == 0)
        rc = close_segment(w, err);
    else if (w->fd >= 0)
        close(w->fd);
    bld_drop(&w->buffer);
    return rc;
}
