/*
 * conn_internal.h - shared by conn.c (connections), conn_tls.c (their TLS) and listener.c (accepting them); nobody else includes it.
 *
 * States of a connection; it only moves down:
 *
 *     RESOLVING -> CONNECTING -> HANDSHAKING -> OPEN -> CLOSED -> on_close, freed
 *
 * HANDSHAKING: only with limits.tls; an accepted connection waits here for its first byte as well.
 * CLOSED: the socket is gone, on_close is still to be called, before the end-of-turn hooks of this turn or
 * the next one.
 */
#ifndef COMMON_CONN_INTERNAL_H
#define COMMON_CONN_INTERNAL_H

#include <event2/event.h>
#include <event2/event_struct.h>
#include <sys/queue.h>

#include "common/conn.h"
#include "common/framer.h"
#include "common/outq.h"
#include "common/resolve.h"

#define CONN_PEER_TEXT_MAX ADDR_TEXT_MAX /* names are cut while they are not resolved */

enum conn_state { CONN_RESOLVING, CONN_CONNECTING, CONN_HANDSHAKING, CONN_OPEN, CONN_CLOSED };

struct conn {
    struct net *net;
    struct listener *listener; /* NULL: outgoing */
    const struct conn_ops *ops;
    void *user, *data;
    uint64_t id;
    int fd; /* -1: none */
    enum conn_state state;
    int why;              /* CLOSED: for on_close */
    const char *cause;    /* why ERR_IO, in words; a static text */
    bool paused;          /* by conn_pause */
    bool draining;        /* close when everything is written */
    bool dirty;           /* on net->dirty */
    bool awaits_writable; /* ev_write is added */
    bool unreported;      /* accepted, and its user has not heard of it: no on_close either */
    bool is_tls, tls_failed;
    struct conn_limits limits;
    uint64_t born_ms, last_read_ms, last_write_ms, drain_ms;
    struct framer in;
    struct outq out;
    struct tls_stream *stream; /* NULL: plain, or ended */
    struct outq sealed;        /* with a stream: what goes to the socket, encrypted from `out` */
    char *peer_names;
    size_t weighed; /* of what it holds, in its listener's sum */
    struct event ev_read, ev_write, ev_timer;
    TAILQ_ENTRY(conn) dirty_link, closed_link;
    union addr peer;
    struct sockaddr_in peer_v4, local_v4; /* see addr_v4 */
    char peer_text[CONN_PEER_TEXT_MAX];
};

TAILQ_HEAD(conn_list, conn);

/* The connections of one loop. An id is a process-wide serial number above the slot of the connection, so
 * look-ups need no hash. */
struct net {
    struct loop *loop;
    struct conn **slots;
    uint32_t *free_slots;
    uint32_t slot_cap, free_count;
    struct conn_list dirty;    /* have output to be written at the end of the turn */
    struct conn_list closed;   /* wait for on_close */
    struct resolver *resolver; /* made for the first name */
    uint8_t scratch[FRAMER_SCRATCH_BYTES];
};

struct listener {
    struct net *net;
    const struct conn_ops *ops;
    void *user;
    struct conn_limits limits;
    int fd; /* -1: closed; lives on until its last connection is freed */
    uint32_t conns;
    uint64_t held_bytes; /* by all its connections */
    uint16_t port;
    struct event ev_accept;
    struct timer pause; /* no descriptors left: accepting rests */
};

struct net *net_of(struct loop *loop);
/* Take over an accepted socket; calls on_open. False (socket closed) when there is no room for more. */
bool conn_accepted(struct listener *l, int fd, const union addr *peer);
/* The one way down to CLOSED; does nothing when already there. */
void conn_end(struct conn *conn, int why);
/* Its connections count themselves in it, so a closed listener is freed with the last of them. */
void listener_free_when_done(struct listener *l);
void conn_socket_options(int fd);

#endif
