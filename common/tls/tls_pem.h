/*
 * tls_pem.h - from the text of certificates and a key to an OpenSSL context. All our demands on protocols, ciphers
 * and verification are set here. It reads no file but the system's authorities; only tls.c calls it.
 */
#ifndef COMMON_TLS_PEM_H
#define COMMON_TLS_PEM_H

#include <openssl/ssl.h>

#include "common/base/buf.h"
#include "common/base/err.h"
#include "common/tls/tls_options.h"

/* What the files of tls_options hold; NULL where it names none. */
struct tls_pem {
    struct buf *cert, *key, *trust;
};

/* Seconds since 1970. */
struct tls_dates {
    /* When all certificates of our own chain are valid; 0 and UINT64_MAX without one. */
    uint64_t valid_from_s, valid_until_s;
    uint64_t trust_until_s; /* of the authority that lasts longest; 0 without a file of them */
};

/* The caller owns *out. ERR_INVALID; err names the file or the setting. */
int tls_pem_context(const struct tls_options *options, const struct tls_pem *pem, SSL_CTX **out,
                    struct tls_dates *dates, struct err *err) MUSTCHECK;

#endif
