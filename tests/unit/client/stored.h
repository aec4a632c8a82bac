/* stored.h - messages as brokers store and deliver them, for tests of what reads them. */
#ifndef TESTS_UNIT_CLIENT_STORED_H
#define TESTS_UNIT_CLIENT_STORED_H

#include <stdio.h>

#include "client/message/wire.h"
#include "common/base/crc.h"

/* A message as a broker stores it (V1, IPv4). */
static inline size_t make_stored(uint8_t *to, size_t size, struct str topic, int32_t sys_flag,
                                 const void *body, size_t body_len, struct str properties)
{
    static const uint8_t ip[4] = {10, 0, 0, 1};
    struct wr w = wr_of(to, size);
    size_t total = 91 + body_len + topic.len + properties.len;
    wr_be32(&w, (uint32_t)total);
    wr_be32(&w, 0xDAA320A7u);
    wr_be32(&w, crc32_zlib(body, body_len) & 0x7FFFFFFF);
    wr_be32(&w, 2);
    wr_be32(&w, 9);
    wr_be64(&w, 1234);
    wr_be64(&w, 5678);
    wr_be32(&w, (uint32_t)sys_flag);
    wr_be64(&w, 100);
    wr_bytes(&w, ip, 4);
    wr_be32(&w, 1);
    wr_be64(&w, 200);
    wr_bytes(&w, ip, 4);
    wr_be32(&w, 10911);
    wr_be32(&w, 4);
    wr_be64(&w, 0);
    wr_be32(&w, (uint32_t)body_len);
    wr_bytes(&w, body, body_len);
    wr_u8(&w, (uint8_t)topic.len);
    wr_bytes(&w, topic.p, topic.len);
    wr_be16(&w, (uint16_t)properties.len);
    wr_bytes(&w, properties.p, properties.len);
    ENSURE(!w.full && (size_t)(w.p - to) == total);
    return total;
}

/* Append a message of topic T with these properties, whose body is its offset in digits. */
static inline void put_stored_with(struct bld *to, int64_t offset, struct str properties)
{
    uint8_t bytes[256];
    char body[24];
    int len = snprintf(body, sizeof body, "%lld", (long long)offset);
    size_t size = make_stored(bytes, sizeof bytes, STR("T"), 0, body, (size_t)len, properties);
    put_be64(bytes + 20, (uint64_t)offset); /* in its queue */
    put_be64(bytes + 28, (uint64_t)offset * 100);
    bld_bytes(to, bytes, size);
}

static inline void put_stored(struct bld *to, int64_t offset)
{
    put_stored_with(to, offset, (struct str){NULL, 0});
}

/* With "k" and this number as its sharding key. */
static inline void put_stored_of_key(struct bld *to, int64_t offset, int key)
{
    char properties[64];
    int len = snprintf(properties, sizeof properties, "__SHARDINGKEY\x01k%d\x02", key);
    put_stored_with(to, offset, (struct str){properties, (size_t)len});
}

#endif
