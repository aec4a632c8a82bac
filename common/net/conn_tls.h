/*
 * conn_tls.h - what stands between the socket of a connection and its frames when conn_limits.tls is set. Only the
 * other conn*.c call it. These functions read the socket and fill conn->sealed, but never end a connection or call its
 * user: they return what the caller must do, with the words in conn->cause.
 */
#ifndef COMMON_CONN_TLS_H
#define COMMON_CONN_TLS_H

#include <sys/types.h>

#include "common/net/conn_internal.h"

/* A connection that we make, before it has a socket. */
void conn_tls_call(struct conn *conn, const char *host);
/* In CONN_HANDSHAKING: when it must be over. */
uint64_t conn_tls_deadline_ms(const struct conn *conn);
/* In CONN_HANDSHAKING, at its start and when the socket is readable.
 *   0                   frames may flow, in TLS or, on a permissive listener, plain
 *   ERR_AGAIN           wait for more bytes
 *   ERR_NO_PERMISSION   a plain client of an enforcing listener: write what waits, then close
 *   ERR_IO, ERR_CLOSED  end it */
int conn_tls_shake(struct conn *conn) MUSTCHECK;

/* The next three only when conn->stream is set. */
/* As read(2), of decrypted bytes. A failure of TLS is EPROTO. */
ssize_t conn_tls_read(struct conn *conn, uint8_t *dst, size_t room);
/* When conn->sealed is empty, fill it from conn->out; with a goodbye at the end of draining. ERR_IO. */
int conn_tls_seal(struct conn *conn) MUSTCHECK;
size_t conn_tls_held_bytes(const struct conn *conn);

/* Whether conn_tls_read has something to tell although the socket may not be readable. */
bool conn_tls_has_input(const struct conn *conn);
/* The connection ends, and its socket is still there: count and log a failed handshake, try to send a last alert. */
void conn_tls_end(struct conn *conn, int why);

#endif
