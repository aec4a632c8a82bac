/*
 * conn.h - TCP connections that carry frames, and the listeners that accept them.
 *
 * RocketMQ's protocol and the one between our replicas have the same outer form: four bytes, big-endian, say how
 * many bytes follow. A caller gets whole frames and hands over whole buffers; what it writes during a turn of the
 * loop is sent together at the turn's end.
 *
 * Nobody can harm more than his own connection: a frame that is too long or too short ends it, and so
 * does a peer that does not read what we send while more and more of it is waiting. Both leave a line in
 * the log with the peer's address.
 *
 * With conn_limits.tls the frames travel in TLS, and nothing else changes for the caller: on_open comes when the
 * handshake is done, and a connection that a listener accepted but that never got so far is not reported at all.
 *
 * All functions on the loop's thread. A connection is freed after its on_close has returned; keep its conn_id, not
 * the pointer, when you need it again later.
 */
#ifndef COMMON_CONN_H
#define COMMON_CONN_H

#include "common/base/buf.h"
#include "common/base/err.h"
#include "common/net/addr.h"
#include "common/runtime/loop.h"

struct conn;
struct listener;
struct net_threads;
struct tls;

struct conn_ops {
    /* One whole frame with its four length bytes, lent for the call. The callee may write to `conn` and close it. */
    void (*on_frame)(struct conn *conn, const uint8_t *frame, size_t len);
    /* The connection stands: we have accepted it, or our connecting was accepted. May be NULL. */
    void (*on_open)(struct conn *conn);
    /* The connection has ended; called exactly once, as the last call for it, also after conn_close. `why`:
     *   0               we closed it
     *   ERR_CLOSED      the peer closed it in good order
     *   ERR_IO          it was refused, reset or broken, or TLS failed; conn_why_text has the words
     *   ERR_TIMEOUT     connect_ms, handshake_ms or idle_ms passed
     *   ERR_MALFORMED   a frame was shorter than frame_min_bytes
     *   ERR_TOO_LARGE   a frame was longer than frame_max_bytes
     *   ERR_BUSY        out_max_bytes or its share of all_max_bytes was used up */
    void (*on_close)(struct conn *conn, int why);
};

struct conn_limits {
    uint32_t frame_max_bytes; /* of a frame with its length bytes; RocketMQ's frames: 16 MiB */
    uint32_t frame_min_bytes; /* at least 4 */
    uint32_t out_max_bytes;   /* written by us, not yet taken by the peer; e.g. 64 MiB */
    uint32_t idle_ms;         /* it is closed when nothing was read or written for so long; 0: never */
    uint32_t connect_ms;      /* outgoing connections; 0: 3 s */
    uint32_t look_up_ms;      /* for the host's name, before connect_ms begins; 0: it is part of connect_ms */
    uint32_t conns_max;       /* listeners: what comes beyond is closed at once */
    bool is_for_replicas;     /* listeners: may use the descriptors that clients must leave (descriptors.h) */
    /* The protocol has its own framing: on_frame gets the bytes as they arrive, and the frame limits are unused. */
    bool unframed;
    /* Listeners; 0: no limit. What all connections together may hold in memory: beginnings of frames, and output that
     * waits. When it is used up, a connection is closed when it wants more and already has more than its share, which
     * is this number divided by the number of connections. So twice as much is never held, and a client that sends
     * small requests does not notice the others. */
    uint64_t all_max_bytes;
    /* Listeners; may be NULL. These addresses (proxy_header_check_setting) may begin with a PROXY header, whose client
     * then is the connection's peer. Their on_open waits for their first bytes, as for a handshake. */
    const char *proxy_senders;

    /* NULL: plain. A server's side for a listener, a client's for conn_connect; each takes its own reference. A
     * permissive listener tells TLS from plain by the first byte, so its on_open waits for that byte. conn_connect
     * demands that the server's certificate names `host`. */
    struct tls *tls;
    uint32_t handshake_ms; /* 0: 10 s for a listener, else connect_ms once more */
    /* Listeners that enforce TLS; may be NULL. Given the first bytes of a plain client, which need not be a whole
     * frame, it returns the answer that tells the client why it is refused, or NULL. Any thread may call it. */
    struct buf *(*answer_plain)(const uint8_t *bytes, size_t len);
    /* Listeners with TLS; 0: 4096, or a quarter of the process's descriptors if that is less. Connections that are
     * accepted but not open yet. When there are so many, the oldest is closed for the next one, if it has had a second;
     * until then the next one waits with the kernel. */
    uint32_t handshakes_max;
    /* Listeners; may be NULL. These shake hands, read and write instead of the loop: net_threads.h. Then conns_max
     * counts open TLS connections only, and input and output each have the share of all_max_bytes. */
    struct net_threads *threads;
    /* Listeners; may be NULL. These serve a socket on its thread, in the place of `ops`: conn_thread.h. */
    const struct conn_ops *thread_ops;
};

/* Listen on host:port. host: a numeric address, a name, or NULL for all addresses, of IPv4 and IPv6; port 0: any
 * free one, which listener_port tells. Each accepted connection gets `ops`, `limits` and `user`; ops and user must
 * outlive the listener, limits are copied. ERR_INVALID, ERR_LOCKED (the port is in use) or ERR_IO, with address and
 * cause in err. */
int listener_open(struct loop *loop, const char *host, uint16_t port, const struct conn_ops *ops,
                  const struct conn_limits *limits, void *user, struct listener **out,
                  struct err *err) MUSTCHECK;
/* The same on a socket of listen_bind, which is the listener's after success. */
int listener_adopt(struct loop *loop, int fd, uint16_t port, const struct conn_ops *ops,
                   const struct conn_limits *limits, void *user, struct listener **out,
                   struct err *err) MUSTCHECK;
uint16_t listener_port(const struct listener *l);
uint32_t listener_conns(const struct listener *l); /* how many are open now */
/* Give up the port for good, and go on serving the connections that are open. */
void listener_stop_accepting(struct listener *l);
/* Close all its connections, and wait until network threads have closed their sockets. The on_close calls follow. */
void listener_disconnect(struct listener *l);
/* Take nothing more: no connections, and no requests over those there are, which can still be written to. For a
 * process that ends: it closes them when it has answered everything it has taken. What comes meanwhile stays with the
 * kernel, which resets those connections at the end, so that their clients need not wait for a time-out. */
void listener_pause(struct listener *l);
/* Written to all its connections, not yet taken by the peers. */
size_t listener_waiting_bytes(const struct listener *l);
/* Stop listening and close all its connections; their on_close calls follow. */
void listener_close(struct listener *l);

/* Begin to connect to host:port; host is a numeric address or a name, which is looked up meanwhile. Returns at once;
 * on_open or on_close follows. What is written before on_open is sent then. */
struct conn *conn_connect(struct loop *loop, const char *host, uint16_t port, const struct conn_ops *ops,
                          const struct conn_limits *limits, void *user);
/* Close now. What waits to be written is lost. on_close(0) follows, never inside this call. */
void conn_close(struct conn *conn);
/* Write what waits, then close. The peer has 5 s to take it; on_close(0) follows. From now on no frames are handed
 * out, and what is written to `conn` is dropped. */
void conn_close_after_write(struct conn *conn);

/* Write to the peer. Frames may be written in several parts. After the end of the connection all this is dropped. */
void conn_write(struct conn *conn, const void *data, size_t len); /* copied */
void conn_write_buf(struct conn *conn, struct buf *b);            /* takes over the caller's reference */
/* `len` bytes from `offset` on; takes a reference of its own. */
void conn_write_slice(struct conn *conn, struct buf *b, size_t offset, size_t len);
size_t conn_waiting_bytes(const struct conn *conn); /* written here, not yet taken by the peer */

uint16_t conn_listener_port(const struct conn *conn); /* 0 for an outgoing connection */
void *conn_user(const struct conn *conn);             /* what listener_open or conn_connect was given */
void *conn_data(const struct conn *conn); /* the caller's own, for this connection; NULL at first */
void conn_set_data(struct conn *conn, void *data);
/* A number that no other connection of this process ever has: safe to keep after the connection has gone. */
uint64_t conn_id(const struct conn *conn);
/* The connection with this number, or NULL when it has ended. Constant time. */
struct conn *conn_by_id(struct loop *loop, uint64_t id);

const char *conn_peer(const struct conn *conn); /* "ip:port", "[ip]:port" */
/* In on_close, for people: the system's own words where there are some ("Connection refused"), those of TLS
 * ("certificate has expired"), or err_text(why). A static text. */
const char *conn_why_text(const struct conn *conn);
const union addr *conn_peer_address(const struct conn *conn);
/* In on_close: one side has refused the other's certificate or protocol, so a retry will fail too. False for a
 * connection that was merely cut. */
bool conn_tls_failed(const struct conn *conn);
uint64_t conn_last_read_ms(const struct conn *conn); /* as loop_now_ms */
bool conn_is_open(const struct conn *conn);          /* it stands and nobody has begun to close it */
struct loop *conn_loop(const struct conn *conn);
/* From on_open on, also in on_close. */
bool conn_is_tls(const struct conn *conn);
/* The names in the peer's certificate, if it showed one and we verified it, with blanks between them:
 * "DNS:a.example IP:10.0.0.1 URI:ledgermq://group/n0"; else "", also beyond 8 KiB.
 * See tls_names_have. From on_open on, as long as `conn` lives. */
const char *conn_peer_names(const struct conn *conn);
/* In on_frame: what a network thread has found out about this frame (net_note_fn), lent for the call; or NULL.
 * The frame follows it directly. */
const void *conn_note(const struct conn *conn);

/* Take longer frames from the next one on. Example: a stranger may send little until it has said
 * who it is. Not less than before. */
void conn_raise_frame_max(struct conn *conn, uint32_t frame_max_bytes);
/* Stop reading, and go on later: the peer is slowed down by TCP. Frames that have come already wait as well.
 * After listener_pause, a connection of that listener does not go on. */
void conn_pause(struct conn *conn, bool paused);
/* Gives priority for 100 ms to a peer that waits for each response. Its connection is also read between the others, and
 * answered at once. Meanwhile other clients get smaller reads if there are many, and extra reads take at most half of
 * the thread's time. A thread has at most 64 such connections, and serves further ones as usual. */
void conn_prioritize(struct conn *conn);

#endif
