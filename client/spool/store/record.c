/* record.c - see record.h. */
#include "client/spool/store/record.h"

#include "common/base/crc.h"

#define HEAD_MAGIC   "LMQSPOOL"
#define HEAD_CRC_AT  (SPOOL_HEAD_BYTES - 4)
#define RECORD_MAGIC "\xD5REC"
#define MAGIC_BYTES  4u
/* A record begins with magic, checksum, its own offset and its length. */
#define CRC_AT      4u
#define OFFSET_AT   8u
#define LENGTH_AT   12u
#define FRAME_BYTES 16u
#define FIXED_BYTES (FRAME_BYTES + 44u + 7 * 4u) /* with the numbers, and the lengths of the texts */

/* ---- the head ---- */

void spool_head_write(const struct spool_head *h, uint8_t out[SPOOL_HEAD_BYTES])
{
    memset(out, 0, SPOOL_HEAD_BYTES);
    struct wr w = wr_of(out, SPOOL_HEAD_BYTES);
    wr_bytes(&w, HEAD_MAGIC, strlen(HEAD_MAGIC));
    wr_le32(&w, SPOOL_VERSION);
    wr_le32(&w, h->done);
    wr_le32(&w, h->synced);
    wr_le32(&w, h->damaged);
    put_le32(out + HEAD_CRC_AT, crc32c(0, out, HEAD_CRC_AT));
}

int spool_head_parse(struct str bytes, struct spool_head *h)
{
    struct rd r = rd_of(bytes.p, bytes.len);
    if (bytes.len < SPOOL_HEAD_BYTES || !str_is(rd_str(&r, strlen(HEAD_MAGIC)), HEAD_MAGIC) ||
        get_le32(bytes.p + HEAD_CRC_AT) != crc32c(0, bytes.p, HEAD_CRC_AT))
        return ERR_DAMAGED;
    if (rd_le32(&r) != SPOOL_VERSION)
        return ERR_VERSION;
    h->done = rd_le32(&r);
    h->synced = rd_le32(&r);
    h->damaged = rd_le32(&r) != 0;
    return h->done >= SPOOL_HEAD_BYTES && h->done <= h->synced ? 0 : ERR_DAMAGED;
}

/* ---- writing records ---- */

size_t spool_record_bytes(const struct spool_record *r)
{
    return FIXED_BYTES + r->broker.len + r->topic.len + r->producer_group.len + r->id.len + r->why.len +
           r->properties.len + r->body.len;
}

struct str spool_record_lane(const struct spool_record *r)
{
    return r->flags & SPOOL_UNROUTED ? r->topic : r->broker;
}

static void put_text(struct wr *w, struct str text)
{
    wr_le32(w, (uint32_t)text.len);
    wr_bytes(w, text.p, text.len);
}

void spool_record_write(struct bld *out, const struct spool_record *r)
{
    size_t len = spool_record_bytes(r);
    uint8_t *room = bld_room(out, len);
    ENSURE(room && len <= SPOOL_RECORD_MAX_BYTES);
    struct wr w = wr_of(room, len);
    wr_bytes(&w, RECORD_MAGIC, MAGIC_BYTES);
    wr_le64(&w, 0);
    wr_le32(&w, (uint32_t)len);
    wr_le32(&w, r->flags);
    wr_le32(&w, r->messages);
    wr_le64(&w, r->spooled_ms);
    wr_le64(&w, r->born_ms);
    wr_le32(&w, (uint32_t)r->queue_id);
    wr_le32(&w, (uint32_t)r->key_hash);
    wr_le32(&w, (uint32_t)r->sys_flag);
    wr_le32(&w, (uint32_t)r->flag);
    wr_le32(&w, (uint32_t)r->reconsume_times);
    put_text(&w, r->broker);
    put_text(&w, r->topic);
    put_text(&w, r->producer_group);
    put_text(&w, r->id);
    put_text(&w, r->why);
    put_text(&w, r->properties);
    put_text(&w, r->body);
    ENSURE(w.p == w.end && !w.full);
}

static uint32_t checksum(const void *record, uint32_t len, uint64_t segment)
{
    return crc32c(crc32c(0, &segment, sizeof segment), (const uint8_t *)record + OFFSET_AT, len - OFFSET_AT);
}

void spool_records_seal(uint8_t *records, size_t len, uint64_t segment, uint32_t offset)
{
    for (uint8_t *p = records; p < records + len; p += get_le32(p + LENGTH_AT)) {
        put_le32(p + OFFSET_AT, offset + (uint32_t)(p - records));
        put_le32(p + CRC_AT, checksum(p, get_le32(p + LENGTH_AT), segment));
    }
}

/* ---- reading records ---- */

static struct str take_text(struct rd *left)
{
    return rd_str(left, rd_le32(left));
}

bool spool_record_next(struct rd *left, struct spool_record *r)
{
    (void)rd_take(left, FRAME_BYTES);
    r->flags = rd_le32(left);
    r->messages = rd_le32(left);
    r->spooled_ms = rd_le64(left);
    r->born_ms = rd_le64(left);
    r->queue_id = (int32_t)rd_le32(left);
    r->key_hash = (int32_t)rd_le32(left);
    r->sys_flag = (int32_t)rd_le32(left);
    r->flag = (int32_t)rd_le32(left);
    r->reconsume_times = (int32_t)rd_le32(left);
    r->broker = take_text(left);
    r->topic = take_text(left);
    r->producer_group = take_text(left);
    r->id = take_text(left);
    r->why = take_text(left);
    r->properties = take_text(left);
    r->body = take_text(left);
    return !left->bad;
}

static bool is_name(struct str s)
{
    return s.len < SPOOL_NAME_MAX && !memchr(s.p, 0, s.len);
}

static bool is_good(const char *record, uint32_t len, uint64_t segment)
{
    struct rd left = rd_of(record, len);
    struct spool_record r;
    return get_le32(record + CRC_AT) == checksum(record, len, segment) && spool_record_next(&left, &r) &&
           rd_left(&left) == 0 && is_name(r.broker) && is_name(r.topic) && spool_record_lane(&r).len > 0;
}

enum spool_piece spool_cut(struct str bytes, uint64_t segment, uint32_t offset, uint32_t left, uint32_t *len)
{
    *len = FRAME_BYTES;
    if (left >= FIXED_BYTES && bytes.len < FRAME_BYTES)
        return SPOOL_SHORT;
    if (left >= FIXED_BYTES && memcmp(bytes.p, RECORD_MAGIC, MAGIC_BYTES) == 0 &&
        get_le32(bytes.p + OFFSET_AT) == offset) {
        *len = get_le32(bytes.p + LENGTH_AT);
        bool fits = *len >= FIXED_BYTES && *len <= SPOOL_RECORD_MAX_BYTES && *len <= left;
        if (fits && bytes.len < *len)
            return SPOOL_SHORT;
        if (fits && is_good(bytes.p, *len, segment))
            return SPOOL_RECORD;
    }
    const char *next = memchr(bytes.p + 1, RECORD_MAGIC[0], bytes.len - 1);
    *len = (uint32_t)(next ? (size_t)(next - bytes.p) : bytes.len);
    return SPOOL_JUNK;
}
