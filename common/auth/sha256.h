/* sha256.h - OpenSSL's SHA-256 without an allocation, for names that nobody must be able to forge. Any thread. */
#ifndef COMMON_SHA256_H
#define COMMON_SHA256_H

#include <stddef.h>
#include <stdint.h>

#define SHA256_BYTES 32u

struct sha256 {
    uint64_t state[14]; /* private */
};

void sha256_begin(struct sha256 *sha);
void sha256_add(struct sha256 *sha, const void *data, size_t len);
void sha256_end(struct sha256 *sha, uint8_t hash[SHA256_BYTES]);

#endif
