/*
 * caller.h - the client's side of RocketMQ's protocol: ask one address, and get each answer with its request.
 *
 * The connection is made with the first request, and after a loss with the next one. Each request that wants
 * an answer gets exactly one call: the answer, ERR_TIMEOUT, ERR_CLOSED when the connection was lost, or
 * ERR_BUSY when CALLER_PENDING_MAX others wait already. A connection that was silent for a request's whole time is
 * taken for lost: what else waits there ends as well. Requests that come from the other side, as a broker
 * sends them to clients, go to on_request.
 *
 * TLS and signatures come from the credentials that are attached to the loop (credentials.h).
 *
 * Loop thread only. Used by broker/cluster/registration/register.c and the tools.
 */
#ifndef COMMON_CALLER_H
#define COMMON_CALLER_H

#include "common/net/conn.h"
#include "common/protocol/remoting.h"

#define CALLER_PENDING_MAX 65536u

struct caller;
/* cmd is lent for the call and NULL when err is not 0. */
typedef void (*caller_fn)(void *arg, int err, const struct remoting_cmd *cmd);

struct caller_ops {
    /* A request from the other side, lent for the call. NULL: ignored. */
    void (*on_request)(void *user, struct caller *caller, const struct remoting_cmd *cmd);
    /* The connection stands, or it has ended and `why` is the reason (ERR_*, see conn.h). NULL: not told. */
    void (*on_state)(void *user, struct caller *caller, bool up, int why);
};

struct caller *caller_new(struct loop *loop, const char *host, uint16_t port, uint32_t connect_ms,
                          const struct caller_ops *ops, void *user);
/* A larger frame ends the connection, from the next one on. Default and greatest value: REMOTING_FRAME_MAX_BYTES. */
void caller_limit_frames(struct caller *c, uint64_t max_bytes);
/* The look-up of a host name gets so much time of its own, and connect_ms begins after it. */
void caller_allow_look_up(struct caller *c, uint32_t look_up_ms);
/* Requests without an answer end with ERR_CLOSED, inside this call. */
void caller_free(struct caller *c);
/* Send a request; its opaque is chosen here, the body is copied and may be NULL. `fn` gets the answer, or
 * ERR_TIMEOUT after timeout_ms; without fn the other side is told not to answer. ERR_BUSY, ERR_TOO_LARGE and
 * ERR_INVALID are told inside this call. */
void caller_send(struct caller *c, struct remoting_out *out, const void *body, size_t body_len,
                 uint32_t timeout_ms, caller_fn fn, void *arg);
bool caller_is_up(const struct caller *c);
const char *caller_address(const struct caller *c); /* "host:port" */
/* Why the last connection ended, for people ("Connection refused"). A static text. */
const char *caller_why(const struct caller *c);
bool caller_tls_failed(const struct caller *c); /* of the same connection, see conn_tls_failed */
uint32_t caller_pending(const struct caller *c);

#endif
