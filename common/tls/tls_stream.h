/*
 * tls_stream.h - TLS for one connection, from bytes to bytes. It knows no socket: the caller puts in what came from
 * the wire and sends what it finds in an outq. So one read() brings many records, one sendmsg() takes many, and
 * OpenSSL never has to repeat a write. An idle stream holds no buffers. One thread at a time; used by conn_tls.c.
 *
 * After ERR_IO or ERR_CLOSED nothing more comes out of it; an alert for the peer may wait in the outq.
 */
#ifndef COMMON_TLS_STREAM_H
#define COMMON_TLS_STREAM_H

#include "common/base/outq.h"
#include "common/tls/tls.h"

#define TLS_STREAM_IN_BYTES (64u * 1024)
/* With TLS 1.3 we take a new key when we have sent so much. AES-GCM is good for some 400 GB with one key
 * (RFC 8446, 5.5), which replicas exchange within hours, and OpenSSL does not count. */
#define TLS_STREAM_KEY_BYTES (1ull << 30)

struct tls_stream;

/* `host`: for a client, the name or address that the server's certificate must have; NULL for a server. All that
 * must be sent is appended to *wire, which outlives the stream. */
struct tls_stream *tls_stream_new(struct tls *tls, const char *host, struct outq *wire);
void tls_stream_free(struct tls_stream *s); /* NULL is allowed */

/* Lend the stream up to TLS_STREAM_IN_BYTES from the wire; not while bytes of an earlier call are left. Call
 * tls_stream_shake or tls_stream_read next. They copy what they do not use, so `bytes` may then be overwritten. */
void tls_stream_feed(struct tls_stream *s, const uint8_t *bytes, size_t n);
/* Whether tls_stream_read has something to tell without more bytes from the wire. */
bool tls_stream_has_input(const struct tls_stream *s);
size_t tls_stream_held_bytes(const struct tls_stream *s); /* memory for input that is not handed out yet */

/* Go on with the handshake. 0: it is done. ERR_AGAIN: it needs more bytes. ERR_IO. */
int tls_stream_shake(struct tls_stream *s) MUSTCHECK;
/* After the handshake: a text as conn_peer_names describes it, which the caller frees; NULL if there are none. */
char *tls_stream_peer_names(const struct tls_stream *s);

/* Decrypt until `room` is full or the input is used up. 0: *n is at least 1. ERR_AGAIN: it needs more bytes.
 * ERR_CLOSED: the peer has said goodbye. ERR_IO. What came before an end is handed out first. */
int tls_stream_read(struct tls_stream *s, uint8_t *dst, size_t room, size_t *n) MUSTCHECK;
/* Encrypt from the front of *plain, in full records, until about max_bytes wait for the wire. ERR_IO. */
int tls_stream_write(struct tls_stream *s, struct outq *plain, size_t max_bytes) MUSTCHECK;
/* Tell the peer that we send no more. Does nothing the second time, in the handshake, or after ERR_IO. */
void tls_stream_goodbye(struct tls_stream *s);

const char *tls_stream_cause(const struct tls_stream *s); /* of ERR_IO, in words; a static text */

#endif
