/*
 * conn_internal.h - shared by the files behind conn.h and net_threads.h; nobody else includes it. Each of these uses
 * only those above it:
 *
 *     conn_tls.c    TLS between socket and frames
 *     conn_proxy.c  a load balancer's PROXY header
 *     conn.c        id, memory, deadlines, the end
 *     conn_io.c     reading and writing
 *     conn_priority.c  reading some connections more often
 *     conn_net.c    all connections of a loop
 *     conn_open.c   connecting and the handshake
 *     listener.c    accepting
 *
 * States of a connection; it only moves down:
 *
 *     RESOLVING -> CONNECTING -> HANDSHAKING -> OPEN -> CLOSED -> on_close, freed
 *
 * HANDSHAKING: only with limits.tls, or for a PROXY header; an accepted connection also waits here for a first byte.
 * CLOSED: the socket is gone, on_close is still to be called, before the end-of-turn hooks of this turn or
 * the next one.
 * MOVING: an open connection between conn_leave and conn_enter, on its way to another loop.
 *
 * A connection on a network thread is two of these: the *carried* one there, which has the socket, and a *stand-in* on
 * the program's loop. These files reach the code of the threads only through the three tables of functions below.
 */
#ifndef COMMON_CONN_INTERNAL_H
#define COMMON_CONN_INTERNAL_H

#include <event2/event.h>
#include <event2/event_struct.h>
#include <stdatomic.h>
#include <sys/queue.h>

#include "common/base/outq.h"
#include "common/net/conn.h"
#include "common/net/conn_thread.h"
#include "common/net/framer.h"
#include "common/net/resolve.h"
#include "common/net/source.h"
#include "common/tls/tls_stream.h"

#define CONN_SLOT_BITS              20u
#define CONN_SLOTS_MAX              (1u << CONN_SLOT_BITS)
#define CONN_LOG_EVERY_MS           1000u
#define LISTENER_HANDSHAKE_GRACE_MS 1000u         /* see conn_limits.handshakes_max */
#define CONN_PEER_TEXT_MAX          ADDR_TEXT_MAX /* names are cut while they are not resolved */
#define CONN_PRIORITY_MAX           64u           /* See conn_prioritize. */
#define CONN_READ_TURN_BYTES        (128u * 1024)

enum conn_state { CONN_RESOLVING, CONN_CONNECTING, CONN_HANDSHAKING, CONN_OPEN, CONN_MOVING, CONN_CLOSED };

/* What a stand-in does instead of using a socket. */
struct stand_in_ops {
    void (*flush)(struct conn *conn); /* take conn->out */
    void *(*submit)(struct conn *conn, conn_task_fn task, size_t len);
    void (*steer)(struct conn *conn); /* `paused` or `draining` has changed */
    void (*prioritize)(struct conn *conn);
    void (*end)(struct conn *conn);
    void (*release)(struct conn *conn); /* after on_close */
};

/* The beginning of a struct stand_in. */
struct stand_in_base {
    const struct stand_in_ops *ops;
    const void *note;  /* for conn_note */
    size_t away_bytes; /* given to the thread, not yet taken by the peer */
    size_t held_bytes; /* memory for frames that wait for the end of a pause */
};

/* What a carried connection tells beyond conn_ops. */
struct carried_ops {
    void (*on_progress)(struct conn *conn); /* it may have read or written */
    void (*on_too_long)(struct conn *conn); /* instead of ending with ERR_TOO_LARGE; the callee pauses it */
    void (*pass_up)(struct conn *conn, struct str head, struct str rest);
};

/* The beginning of a struct net_threads. */
struct net_threads_base {
    void (*begin_accepting)(struct listener *l); /* sets l->threads_accept, if they do */
    void (*end_accepting)(struct listener *l);
    /* Returns true if a thread takes this connection, which the loop has accepted. It then has left the loop. */
    bool (*take)(struct conn *conn);
    void (*send_orders)(struct net_threads *threads); /* last in each turn */
    void (*sync)(struct net_threads *threads);        /* waits until the carriers have obeyed */
    void (*release)(struct net_threads *threads);
    struct net_threads *next; /* of this loop */
};

static inline struct net_threads_base *net_threads_base(struct net_threads *threads)
{
    return (struct net_threads_base *)threads;
}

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
    bool has_priority;    /* It is in net->priority. */
    bool is_tls, tls_failed;
    bool awaits_proxy_header, has_header_part;
    struct conn_limits limits;
    uint64_t accepted_ms, born_ms, last_read_ms, last_write_ms, drain_ms, priority_until_ms;
    struct framer in;
    struct outq out;
    struct tls_stream *stream; /* NULL: plain, or ended */
    struct outq sealed;        /* with a stream: what goes to the socket, encrypted from `out` */
    char *peer_names;
    struct stand_in_base *stand_in; /* NULL: it is no stand-in */
    /* Set while it lives on a carrier. Of its listener, which is another thread's, it then uses only held_bytes, conns
     * and limits. */
    const struct carried_ops *carried;
    struct carried *link; /* With `carried`, its record in carrier.c; NULL once the stand-in has ended. */
    size_t weighed;       /* of what it holds, in its listener's sum */
    struct event ev_read, ev_write, ev_timer;
    TAILQ_ENTRY(conn) dirty_link, closed_link, unreported_link;
    union addr peer;         /* With a PROXY header, this is the client that it names. */
    union addr socket_peer;  /* This is the other end of an accepted socket. */
    union addr socket_local; /* This is its own end. Both are zero for an outgoing socket. */
    union addr source;       /* An outgoing socket is bound to it, unless it is zero. */
    char peer_text[CONN_PEER_TEXT_MAX];
};

TAILQ_HEAD(conn_list, conn);

struct net_priority {
    uint64_t ids[CONN_PRIORITY_MAX];
    uint32_t count;
    uint32_t turn_reads, last_turn_reads; /* They count the reads of other clients' connections. */
    size_t other_bytes;     /* So much was read from other connections since the last extra read. */
    uint64_t next_serve_us; /* No extra read begins before this time. */
};

/* The connections of one loop. An id is a process-wide serial number above the slot of the connection, so
 * look-ups need no hash. */
struct net {
    struct loop *loop;
    struct conn **slots;
    uint32_t *free_slots;
    uint32_t slot_cap, free_count;
    struct conn_list dirty;      /* have output to be written at the end of the turn */
    struct conn_list closed;     /* wait for on_close */
    struct resolver *resolver;   /* made for the first name */
    struct net_threads *threads; /* the first of a list; they work for this loop */
    struct net_priority priority;
    uint8_t scratch[FRAMER_SCRATCH_BYTES];
    uint8_t sealed_scratch[TLS_STREAM_IN_BYTES]; /* encrypted, as read from a socket */
};

struct listener {
    struct net *net;
    const struct conn_ops *ops;
    void *user;
    struct conn_limits limits;
    struct source_list proxy_senders; /* It never changes, so an acceptor may read it. */
    int fd;                           /* -1: closed; lives on until its last connection is freed */
    _Atomic uint32_t conns;
    _Atomic uint64_t held_bytes; /* by all its connections, on whatever thread */
    struct conn_list unreported; /* those in their handshake, oldest first */
    uint32_t unreported_count;
    bool paused;         /* by listener_pause, for good */
    bool threads_accept; /* and ev_accept is not added */
    bool had_acceptors;  /* threads_accept has been true */
    bool kept;           /* by network threads, which may still point to it */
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
void conn_reset_on_close(int fd);

/* ---- conn.c, for conn_*.c ---- */

bool net_has_free_slot(struct net *net);
void net_report_closed(void *net); /* in each turn: on_close of those that have ended */
struct conn *conn_new(struct net *net, const struct conn_ops *ops, const struct conn_limits *limits,
                      void *user);
void conn_take_slot(struct conn *conn, struct net *net); /* and with it an id */
static inline void conn_set_peer(struct conn *conn, const union addr *peer)
{
    conn->peer = *peer;
    addr_text(peer, conn->peer_text);
}
/* Tell its listener how much this connection holds now. False: all connections together hold too much,
 * and this one more than its share. */
bool conn_weigh(struct conn *conn);
void conn_holds_too_much(struct conn *conn);  /* log, and end it */
void conn_handshake_over(struct conn *conn);  /* it leaves its listener's `unreported` */
void conn_arm_deadline(struct conn *conn);    /* for the state that it has now */
void conn_fail(struct conn *conn, int error); /* conn_end for an errno */

/* ---- conn_io.c, for conn_open.c and conn_net.c ---- */

/* Its socket is readable. Reads about max_bytes at most, and returns how many came. */
size_t conn_read_in(struct conn *conn, size_t max_bytes);
void conn_write_out(struct conn *conn); /* as much as the socket takes now */
void conn_queued(struct conn *conn);    /* `out` has grown: check the limits, and write at the turn's end */
void conn_await_writable(struct conn *conn, bool wanted);
void net_write_dirty(void *net); /* last in each turn */

/* ---- conn_priority.c, for conn_open.c ---- */

/* Reads `conn`, whose socket is readable. It may also read from and write to other connections. */
void conn_priority_read(struct conn *conn);

/* ---- for the network threads ---- */

/* listener_open for a socket that listens already, which it takes over. */
struct listener *listener_on_socket(struct loop *loop, int fd, uint16_t port, const struct conn_ops *ops,
                                    const struct conn_limits *limits, void *user);
/* Whether conns_max and descriptors.h allow one more on socket `fd`. If not, the log says that `peer` is refused, and
 * closing `fd` resets the connection. */
bool listener_has_room(const struct listener *l, int fd, const union addr *peer);

/* In on_open: take `conn` out of its loop and its listener, without an on_close. When the call that reported it has
 * returned, any one thread may have it, for one of the next three. */
void conn_leave(struct conn *conn);
void conn_discard(struct conn *conn);                   /* close and free it; nobody is told */
void conn_adopt(struct listener *l, struct conn *conn); /* as if `l` had accepted it */
/* It goes on in `net` under a new id, with the ops, user and listener that the caller has set. Calls on_open. */
void conn_enter(struct conn *conn, struct net *net);
/* An open connection of `l` without a socket, that has the addresses and names of `model`. */
struct conn *conn_new_like(const struct conn *model, struct listener *l);

void conn_write_queue(struct conn *conn, struct outq *q); /* takes all that is in it */
void conn_flush(struct conn *conn);        /* write now what would be written at the turn's end */
void conn_check_weight(struct conn *conn); /* it holds more or less; may end it with ERR_BUSY */
/* Returns a static text if the bytes of a bad frame show another protocol, or NULL. */
const char *conn_other_protocol(const struct conn *conn);
/* Logs the refusal, and ends the connection. `cause` may be NULL. */
void conn_refuse_frame(struct conn *conn, int rc, const char *cause);

#endif
