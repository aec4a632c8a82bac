/* tls_self_signed.h - generates a certificate for a server whose clients insist on TLS but verify nothing. */
#ifndef COMMON_TLS_SELF_SIGNED_H
#define COMMON_TLS_SELF_SIGNED_H

#include "common/base/buf.h"
#include "common/base/err.h"

/* Generates a P-256 key and a certificate for it, both in PEM and owned by the caller. Returns 0, or ERR_IO if OpenSSL
 * cannot do it. Any thread may call it. */
int tls_self_signed(struct buf **cert_pem, struct buf **key_pem, struct err *err) MUSTCHECK;

#endif
