/*
 * reader.h - what lies in a spool's directory: its slots, their segments, their records.
 *
 * It changes nothing and takes no lock, so tools may use it while the owner runs; a segment may then be gone by the
 * time it is read (ERR_NOT_FOUND). Waits for the disk. Any thread.
 */
#ifndef CLIENT_SPOOL_READER_H
#define CLIENT_SPOOL_READER_H

#include "client/spool/store/disk.h"
#include "client/spool/store/record.h"

#define SPOOL_SLOTS_MAX    256u    /* clients that share one directory */
#define SPOOL_SEGMENTS_MAX 262144u /* files of one slot */

void spool_slot_path(const char *dir, uint32_t slot, char path[SPOOL_PATH_MAX]);
/* Which slots the directory has. */
int spool_list_slots(struct spool_disk *disk, const char *dir, bool exists[SPOOL_SLOTS_MAX],
                     struct err *err) MUSTCHECK;

enum spool_kind {
    SPOOL_WAITING, /* records to be replayed */
    SPOOL_ASIDE,   /* records that will not be, each with its reason */
    SPOOL_DAMAGED, /* its good records have left the spool; it is kept for the bytes that are none */
};
struct spool_segment {
    uint64_t number;
    enum spool_kind kind;
    uint32_t end;           /* offset: the size of its file; after spool_walk, without a torn tail */
    struct spool_head head; /* after spool_walk */
};
void spool_segment_path(const char *slot, const struct spool_segment *s, char path[SPOOL_PATH_MAX]);
/* Oldest first. free(*out). */
int spool_list_segments(struct spool_disk *disk, const char *slot, struct spool_segment **out,
                        uint32_t *count, struct err *err) MUSTCHECK;

/* Neighbouring bytes of a segment: good records, or junk up to the next good one. */
struct spool_run {
    uint64_t segment;
    uint32_t offset, end;
    struct buf *records; /* one reference, for spool_record_next; NULL: junk */
};
/* The run that begins at `offset`, which is below s->end: at most max_records, and 1 MiB unless one record has more. */
int spool_read_run(struct spool_disk *disk, const char *slot, const struct spool_segment *s, uint32_t offset,
                   uint32_t max_records, struct spool_run *out, struct err *err) MUSTCHECK;

struct spool_visitor {
    void (*on_record)(void *arg, const struct spool_record *r); /* lent for the call */
    void (*on_damage)(void *arg, uint32_t offset, uint32_t bytes);
    void *arg;
};
/* Visit what has not left the segment yet, oldest first, and fill in s->head and s->end. A torn tail, the remains of
 * a write that was never confirmed, is no damage. ERR_VERSION. */
int spool_walk(struct spool_disk *disk, const char *slot, struct spool_segment *s,
               const struct spool_visitor *v, struct err *err) MUSTCHECK;

#endif
