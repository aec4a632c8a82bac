/* content.c - see content.h. */
#include "broker/state/base/content.h"

#include "broker/state/base/compact.h"
#include "broker/state/base/hash.h"
#include "common/base/ensure.h"
#include "common/protocol/added_properties.h"

/* It is a sum, because Go's client writes the properties in another order each time. */
static uint64_t properties_digest(struct str properties)
{
    uint64_t sum = 0;
    for (struct str name, value; props_next(&properties, &name, &value);)
        if (!added_varies_between_attempts(name))
            sum += digest_bytes(digest_bytes(DIGEST_SEED, name.p, name.len), value.p, value.len);
    return sum;
}

uint64_t content_digest(struct str messages)
{
    uint64_t digest = DIGEST_SEED;
    struct message m;
    for (size_t at = 0; at < messages.len; at += m.total_size) {
        int rc = compact_decode_either((const uint8_t *)messages.p + at, messages.len - at, &m);
        ENSURE(rc == 0);
        digest = digest_u64(digest_u64(digest, (uint32_t)m.flag), properties_digest(m.properties));
    }
    return digest;
}
