/*
 * record.c - builds and checks keys and values of the checkpoint.
 */
#include "broker/state/base/record.h"

#include "common/base/crc.h"

static struct wr key_begin(struct key *k, char letter)
{
    struct wr w = wr_of(k->bytes, sizeof k->bytes);
    wr_u8(&w, (uint8_t)letter);
    return w;
}

static void key_end(struct key *k, const struct wr *w)
{
    ENSURE(!w->full);
    k->len = (uint32_t)(w->p - k->bytes);
}

struct key key_named(char letter, struct str name)
{
    struct key k;
    struct wr w = key_begin(&k, letter);
    wr_bytes(&w, name.p, name.len);
    key_end(&k, &w);
    return k;
}

struct key key_of_topic(char letter, uint32_t uid)
{
    struct key k;
    struct wr w = key_begin(&k, letter);
    wr_be32(&w, uid);
    key_end(&k, &w);
    return k;
}

static struct wr key_begin_queue(struct key *k, char letter, uint32_t uid, uint32_t queue_id)
{
    struct wr w = key_begin(k, letter);
    ENSURE(queue_id <= UINT16_MAX);
    wr_be32(&w, uid);
    wr_be16(&w, (uint16_t)queue_id);
    return w;
}

struct key key_of_queue(char letter, uint32_t uid, uint32_t queue_id)
{
    struct key k;
    struct wr w = key_begin_queue(&k, letter, uid, queue_id);
    key_end(&k, &w);
    return k;
}

struct key key_of_block(char letter, uint32_t uid, uint32_t queue_id, uint32_t block)
{
    struct key k;
    struct wr w = key_begin_queue(&k, letter, uid, queue_id);
    wr_be32(&w, block);
    key_end(&k, &w);
    return k;
}

struct key key_of_group(char letter, uint32_t uid, uint32_t queue_id, struct str group)
{
    struct key k;
    struct wr w = key_begin_queue(&k, letter, uid, queue_id);
    wr_bytes(&w, group.p, group.len);
    key_end(&k, &w);
    return k;
}

struct key key_of_position(char letter, uint64_t position)
{
    struct key k;
    struct wr w = key_begin(&k, letter);
    wr_be64(&w, position);
    key_end(&k, &w);
    return k;
}

struct key key_of_due(char letter, uint64_t due_ms, uint64_t position)
{
    struct key k;
    struct wr w = key_begin(&k, letter);
    wr_be64(&w, due_ms);
    wr_be64(&w, position);
    key_end(&k, &w);
    return k;
}

uint32_t record_crc(const void *key, size_t key_len, const void *fields, size_t fields_len)
{
    return crc32c(crc32c(0, key, key_len), fields, fields_len);
}

int record_open(struct str key, struct str value, struct rd *fields)
{
    if (value.len < RECORD_CRC_BYTES)
        return ERR_DAMAGED;
    size_t len = value.len - RECORD_CRC_BYTES;
    if (record_crc(key.p, key.len, value.p, len) != get_le32(value.p + len))
        return ERR_DAMAGED;
    *fields = rd_of(value.p, len);
    return 0;
}
