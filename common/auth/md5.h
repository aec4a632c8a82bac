/* md5.h - OpenSSL's MD5 without an allocation, as the body checksum that gRPC SDKs expect. It protects nothing. */
#ifndef COMMON_MD5_H
#define COMMON_MD5_H

#include <stddef.h>
#include <stdint.h>

#define MD5_BYTES 16u

/* Hashes `len` bytes. Any thread. */
void md5_of(const void *data, size_t len, uint8_t hash[MD5_BYTES]);

#endif
