/*
 * net_threads.h - threads that keep the work of TLS away from a server's loop (docs/internals/design/network.md).
 *
 * Put them into conn_limits.threads of a listener. Nothing else changes for the program: it gets its `struct conn` on
 * its own loop, with all that conn.h promises.
 *
 *     acceptors   accept, tell TLS from plain, and shake hands. Then they give the connection away
 *     carriers    read, decrypt, cut and decode; encrypt and write. A connection stays with the one that had fewest
 *
 * So no open connection ever waits for a stranger's handshake. A plain connection goes from its acceptor to the
 * program's loop, where it is cheapest; without carriers, TLS connections do so too.
 *
 * The threads start with the first listener that has TLS, and end in loop_free. A listener without TLS ignores them.
 */
#ifndef COMMON_NET_THREADS_H
#define COMMON_NET_THREADS_H

#include "common/net/conn.h"

#define NET_THREADS_MAX 64 /* of each kind */

/* On a carrier, for each frame: write up to `cap` bytes that save the loop some work, and return how many. The program
 * finds them with conn_note. dispatch_frame takes any note for one of remoting_note_write. */
typedef size_t (*net_note_fn)(const uint8_t *frame, size_t len, void *note, size_t cap);

struct net_threads_options {
    uint32_t acceptors;     /* at least 1 */
    uint32_t carriers;      /* may be 0 */
    net_note_fn write_note; /* may be NULL */
    bool plain_too; /* plain listeners and connections use the threads as well; for tests and bench/ */
};

/* For listeners of `loop`, which owns the result. Listeners that share it share its threads. */
struct net_threads *net_threads_new(struct loop *loop, const struct net_threads_options *options);
/* For ports that speak RocketMQ's protocol: `count` acceptors, and as many carriers, which decode. 0: an acceptor
 * for each core that this process may use, at most 8, and half as many carriers; none on one or two cores. */
struct net_threads *net_threads_for_remoting(struct loop *loop, uint32_t count);

#endif
