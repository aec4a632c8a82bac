/* snapshot_segment.c - checks a segment and adds it to a snapshot; see snapshot_segment.h. */
#include "broker/storage/snapshot/snapshot_segment.h"

#include <stdio.h>

#include "broker/state/base/command.h"
#include "broker/state/base/compact.h"
#include "common/base/crc.h"
#include "common/protocol/message.h"
#include "dledger/store/segment.h"

#define PACE_STEP_BYTES (UINT64_C(256) * 1024)

struct pass {
    struct snapshot_file file; /* size and checksum so far */
    uint64_t newest_ms, paced_bytes;
    struct pace *pace;
};

/* Other commands carry messages too, but only to store again what a producer has sent earlier. */
static void note_message(struct pass *p, uint32_t kind, const uint8_t *body, size_t len)
{
    struct message m;
    size_t at = 0;
    if ((kind == CMD_MESSAGE_LATER || kind == CMD_HALF_PUT) && len >= CARRYING_HEAD)
        at = CARRYING_HEAD + (size_t)get_le32(body);
    else if (!command_has_only_messages(kind))
        return;
    if (at < len && compact_decode_either(body + at, len - at, &m) == 0)
        p->newest_ms = m.store_ms;
}

static void on_record(void *arg, const struct record_head *head, const uint8_t *record)
{
    struct pass *p = arg;
    p->file.crc = crc32c(p->file.crc, record, head->len);
    p->file.size += head->len;
    note_message(p, head->kind, record + DL_RECORD_HEAD, head->len - DL_RECORD_HEAD);
    /* A cancelled job makes pace_take fail at once. The caller sees that failure again after this segment. */
    if (p->file.size - p->paced_bytes >= PACE_STEP_BYTES &&
        pace_take(p->pace, p->file.size - p->paced_bytes) == 0)
        p->paced_bytes = p->file.size;
}

int snapshot_add_segment(struct snapshot *s, struct disk *disk, const struct dl_segment_file *segment,
                         uint64_t *newest_ms, struct pace *pace, struct err *err)
{
    char path[FILES_PATH_MAX];
    struct pass p = {.newest_ms = *newest_ms, .paced_bytes = SEGMENT_HEAD_BYTES, .pace = pace};
    snprintf(p.file.path, sizeof p.file.path, "%s", segment->path);
    path_join(path, disk->root, segment->path);
    int rc = pace->temporary ? 0 : file_sync(path, err);
    rc = rc != 0 ? rc : file_sum_more(path, SEGMENT_HEAD_BYTES, &p.file.size, &p.file.crc, pace, err);
    rc = rc != 0 ? rc : segment_check(disk, segment->path, s->group, segment->bytes, on_record, &p, err);
    if (rc == 0 && pace_take(pace, p.file.size - p.paced_bytes) != 0)
        rc = err_set(err, ERR_CLOSED, "%s: ended half-way", path);
    rc = rc != 0 ? rc : file_sum_more(path, UINT64_MAX, &p.file.size, &p.file.crc, pace, err);
    if (rc != 0)
        return rc;
    snapshot_append(s, &p.file);
    *newest_ms = p.newest_ms;
    return 0;
}
