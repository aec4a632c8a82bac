/*
 * hash.h - hash tables and digests as the files of broker/state use them. Private to the room.
 *
 * Tables are uthash's; running out of memory stops the process, as in common/base/mem.h. Digests are for comparing the
 * states of replicas; they are no protection against somebody who wants two states to look alike.
 */
#ifndef BROKER_STATE_HASH_H
#define BROKER_STATE_HASH_H

#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/bytes.h"
#include "common/base/mem.h"
#include "common/base/table.h"

#define DIGEST_SEED 0x243F6A8885A308D3u /* digits of pi */

static inline uint64_t digest_u64(uint64_t h, uint64_t v)
{
    h = ((h ^ v) + 0x9E3779B97F4A7C15u) * 0xFF51AFD7ED558CCDu;
    return h ^ h >> 32;
}

static inline uint64_t digest_bytes(uint64_t h, const void *data, size_t len)
{
    const uint8_t *p = data;
    h = digest_u64(h, len);
    for (; len >= 8; len -= 8, p += 8) {
        uint64_t v;
        memcpy(&v, p, 8);
        h = digest_u64(h, v);
    }
    uint64_t rest = 0; /* The last bytes as a little-endian number. Loads that overlap agree. */
    if (len >= 4)
        rest = get_le32(p) | (uint64_t)get_le32(p + len - 4) << 8 * (len - 4);
    else if (len > 0)
        rest = p[0] | (uint64_t)p[len / 2] << 8 * (len / 2) | (uint64_t)p[len - 1] << 8 * (len - 1);
    return digest_u64(h, rest);
}

#endif
