/* md5.c - see md5.h. OpenSSL 3 calls these functions deprecated, but their successors allocate for each hash. */
#define OPENSSL_SUPPRESS_DEPRECATED
#include "common/auth/md5.h"

#include <openssl/md5.h>

void md5_of(const void *data, size_t len, uint8_t hash[MD5_BYTES])
{
    MD5_CTX md5;
    MD5_Init(&md5);
    MD5_Update(&md5, data, len);
    MD5_Final(hash, &md5);
}
