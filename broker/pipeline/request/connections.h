/*
 * connections.h - the writes of each client connection: their order, and what follows a refused send.
 *
 * Why, and what a chain is: docs/internals/design/producing.md. A connection is here or at the replica that relays
 * for it. Its record lives as long as it has something to remember. For gate.c and its parts only.
 */
#ifndef BROKER_FRONT_CONNECTIONS_H
#define BROKER_FRONT_CONNECTIONS_H

#include "broker/pipeline/request/pending.h"

struct connections {
    struct connection *all;
    TAILQ_HEAD(, connection) refusals; /* at other replicas, with a refused chain; the oldest first */
    uint32_t refusal_count;
    struct connection *latest; /* The next write probably comes over it, too. It may be NULL. */
};

void connections_init(struct connections *cs);
/* No request has a place in any of them. */
void connections_release(struct connections *cs);

/* `p`, a write, has come over connection `id` of replica `from` (DL_NOBODY: one of our own) and stands behind the
 * earlier ones. */
void connection_join(struct connections *cs, struct pending *p, uint64_t from, uint64_t id);
/* The send `p` belongs to this chain (0: none). If it is a new one, its client has begun anew. */
void connection_begin_chain(struct connections *cs, struct pending *p, uint32_t chain);
/* No earlier write of its connection keeps `p` from leaving by this way (turns.h). True for reads. */
bool connection_is_next(const struct pending *p, uint64_t way);
/* `p` is over. True: others of its connection may have waited for that. */
bool connection_quit(struct connections *cs, struct pending *p);

/* `p` was refused: if it belongs to a chain, so are all that follow in it. */
void connection_refused(struct connections *cs, const struct pending *p);
/* An earlier send of the same chain was refused. */
bool connection_refuses(const struct pending *p);

/* One of our own has closed: nothing more comes of it. Of those at other replicas we never hear that. */
void connections_close(struct connections *cs, uint64_t id);
bool connection_is_closed(const struct connection *c);

#endif
