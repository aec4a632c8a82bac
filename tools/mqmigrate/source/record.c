/* record.c - checks one record of RocketMQ's commit log: its size, magic, parts, checksum and position. */
#include "tools/mqmigrate/source/record.h"

#include <inttypes.h>

#define ENTRY_MAGIC        1u
#define ENTRY_FILLER_MAGIC 0xFFFFFFFFu
#define ENTRY_INDEX_AT     8u
#define ENTRY_TERM_AT      16u
#define ENTRY_POSITION_AT  24u
#define ENTRY_BODY_SIZE_AT 44u

static int damaged(uint64_t position, const char *reason, struct err *err)
{
    return err_set(err, ERR_DAMAGED, "the record at position %" PRIu64 " %s", position, reason);
}

static int too_large(uint64_t position, uint32_t size, struct err *err)
{
    return err_set(err, ERR_TOO_LARGE,
                   "the record at position %" PRIu64 " has %u bytes; LedgerMQ holds bodies of up to %u bytes",
                   position, size, MESSAGE_BODY_MAX);
}

static int check_message(const uint8_t *data, uint32_t size, uint64_t position, struct record *out,
                         struct err *err)
{
    struct message *m = &out->content.message;
    if (message_decode(data, size, false, m) != 0 || m->total_size != size)
        return size > MESSAGE_BODY_MAX ? too_large(position, size, err)
                                       : damaged(position, "has parts that do not add up to its size", err);
    if (m->position != position)
        return err_set(err, ERR_DAMAGED, "the record at position %" PRIu64 " belongs at position %" PRIu64,
                       position, m->position);
    if (!message_body_is_intact(m))
        return damaged(position, "has a body that does not match its checksum", err);
    /* No checksum covers what follows the body. A write that was cut short leaves zeros there. */
    if (m->topic.len == 0 || memchr(m->topic.p, 0, m->topic.len))
        return damaged(position, "has no valid topic", err);
    if (m->queue_id < 0 || m->queue_offset > INT64_MAX)
        return damaged(position, "has a negative queue id or queue offset", err);
    out->kind = RECORD_MESSAGE;
    out->content.bytes = (struct str){(const char *)data, size};
    return 0;
}

static int check_entry(const uint8_t *data, uint64_t position, struct record *out, struct err *err)
{
    uint32_t body_bytes = out->size - RECORD_ENTRY_BYTES;
    if (get_be64(data + ENTRY_POSITION_AT) != position || get_be32(data + ENTRY_BODY_SIZE_AT) != body_bytes)
        return damaged(position, "has a DLedger header with a wrong position or size", err);
    out->index = get_be64(data + ENTRY_INDEX_AT);
    out->term = get_be64(data + ENTRY_TERM_AT);
    if (body_bytes > 0)
        return check_message(data + RECORD_ENTRY_BYTES, body_bytes, position + RECORD_ENTRY_BYTES, out, err);
    out->kind = RECORD_FILLER; /* A new leader may append an empty entry to commit older ones. */
    return 0;
}

int record_check(struct str bytes, uint64_t position, uint64_t file_bytes, enum record_framing framing,
                 struct record *out, struct err *err)
{
    const uint8_t *data = (const uint8_t *)bytes.p;
    uint64_t room = file_bytes ? file_bytes - position % file_bytes : INT32_MAX;
    *out = (struct record){.kind = RECORD_SHORT, .size = RECORD_HEAD_BYTES};
    if (room < RECORD_HEAD_BYTES)
        return damaged(position, "is too near the end of its file", err);
    if (bytes.len < RECORD_HEAD_BYTES)
        return 0;
    bool is_entry = framing == RECORD_DLEDGER;
    uint32_t magic = get_be32(is_entry ? data : data + 4);
    out->size = get_be32(is_entry ? data + 4 : data);
    if (magic == 0 && out->size == 0) {
        out->kind = RECORD_ZEROS;
        return 0;
    }
    if (magic == (is_entry ? ENTRY_FILLER_MAGIC : RECORD_FILLER_MAGIC)) {
        if (out->size < RECORD_HEAD_BYTES || out->size > room || (file_bytes && out->size != room))
            return damaged(position, "is a filler that does not end with its file", err);
        out->kind = RECORD_FILLER;
        return 0;
    }
    if (is_entry ? magic != ENTRY_MAGIC : magic != MESSAGE_MAGIC_V1 && magic != MESSAGE_MAGIC_V2)
        return damaged(position, "has an unknown magic number", err);
    if (out->size < (is_entry ? RECORD_ENTRY_BYTES : MESSAGE_FIXED_BYTES) || out->size > room)
        return damaged(position, "has an impossible size", err);
    if (out->size > RECORD_BYTES_MAX)
        return too_large(position, out->size, err);
    if (bytes.len < out->size)
        return 0;
    return is_entry ? check_entry(data, position, out, err)
                    : check_message(data, out->size, position, out, err);
}
