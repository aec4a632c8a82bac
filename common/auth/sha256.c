/* sha256.c - see sha256.h. OpenSSL 3 calls these functions deprecated, but their successors allocate for each hash. */
#define OPENSSL_SUPPRESS_DEPRECATED
#include "common/auth/sha256.h"

#include <openssl/sha.h>

_Static_assert(sizeof(SHA256_CTX) <= sizeof(struct sha256), "a struct sha256 holds a SHA256_CTX");

void sha256_begin(struct sha256 *sha)
{
    SHA256_Init((SHA256_CTX *)sha);
}

void sha256_add(struct sha256 *sha, const void *data, size_t len)
{
    SHA256_Update((SHA256_CTX *)sha, data, len);
}

void sha256_end(struct sha256 *sha, uint8_t hash[SHA256_BYTES])
{
    SHA256_Final(hash, (SHA256_CTX *)sha);
}
