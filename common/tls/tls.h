/*
 * tls.h - one side of TLS: a certificate with its key, whom it trusts, and what it demands of the peer.
 *
 * Give a `struct tls` to a listener or a connection in conn_limits.tls; conn.h does the rest. What is spoken is not
 * negotiable: TLS 1.2 and 1.3, AEAD ciphers with forward secrecy, no renegotiation, compression, resumption or early
 * data. docs/security/tls.md is the reference for operators; tls_settings.h turns their settings into tls_options.
 *
 * The files can be read again while the program runs. New connections get what was read last and found good;
 * open connections are not touched.
 *
 * A `struct tls` is reference-counted, and any thread may use it. OpenSSL is not initialised before the first tls_new.
 */
#ifndef COMMON_TLS_H
#define COMMON_TLS_H

#include <stdbool.h>
#include <stdint.h>

#include "common/base/buf.h"
#include "common/base/err.h"
#include "common/tls/tls_options.h"

#define TLS_FIRST_BYTE 0x16 /* of every handshake; as the first byte of a frame it would announce 352 MiB */

struct tls;
struct ssl_ctx_st; /* OpenSSL's SSL_CTX */

/* Reads the files, so it waits for the disk. The caller gets one reference. ERR_INVALID, ERR_NOT_FOUND, ERR_IO or
 * ERR_TOO_LARGE; err names the file and what is wrong with it. */
int tls_new(const struct tls_options *options, struct tls **out, struct err *err) MUSTCHECK;
struct tls *tls_ref(struct tls *tls); /* NULL is allowed */
void tls_unref(struct tls *tls);      /* NULL is allowed; the last one ends the thread of reload_ms */
const struct tls_options *tls_options_of(const struct tls *tls); /* lives as long as `tls` */

/* Read the files again; waits for the disk, so never on a loop. True: they have changed and are in use from now on.
 * Files that are unreadable, half written, expired or do not belong together change nothing, and are logged once. */
bool tls_reload(struct tls *tls);

/* What a connection that begins now must use, with one reference for the caller (SSL_CTX_free). */
struct ssl_ctx_st *tls_context(struct tls *tls);

enum tls_event {
    TLS_HANDSHAKE_DONE,
    TLS_HANDSHAKE_FAILED,
    TLS_PLAIN_SERVED, /* a plain connection to a permissive server */
    TLS_PLAIN_REFUSED,
    TLS_RELOADED,
    TLS_RELOAD_FAILED,
    TLS_EVENTS
};
void tls_count(struct tls *tls, enum tls_event event);
uint64_t tls_counted(struct tls *tls, enum tls_event event);
/* Append the metrics of every `struct tls` of this process; nothing if it has none. `labels` as in metrics.h. */
void tls_metrics(struct bld *out, const char *labels);
/* The worst of them all. */
struct tls_health {
    /* when the first certificate or authority ends, since 1970; UINT64_MAX: there is none */
    uint64_t expires_s;
    bool files_are_refused;
};
struct tls_health tls_health(void);

/* Whether `name`, such as "URI:ledgermq://group/n0", is one of `names`, a text from conn_peer_names. Exact match. */
bool tls_names_have(const char *names, const char *name);

#endif
