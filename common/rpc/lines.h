/* lines.h - the connections of a broker or nameserver to others of its cluster, one for each address. Loop thread. */
#ifndef COMMON_LINES_H
#define COMMON_LINES_H

#include "common/auth/cluster_key.h"
#include "common/rpc/caller.h"

#define LINES_MAX 1024u

/* Zeroed memory with a loop is an empty set. */
struct lines {
    struct loop *loop;
    const struct cluster_key *key; /* seals every request; may be NULL */
    struct line *by_address;
};

/* As caller_send. ERR_INVALID (no address) and ERR_BUSY (LINES_MAX) are told inside this call as well. */
void lines_send(struct lines *l, struct str address, struct remoting_out *out, struct str body,
                uint32_t timeout_ms, caller_fn fn, void *arg);
/* Whether a request to this address waits for its answer. */
bool lines_is_busy(const struct lines *l, struct str address);
/* Close those that were last used before this time of the loop. What waits there ends with ERR_CLOSED, inside this
 * call, and must not send again. */
void lines_close_older(struct lines *l, uint64_t used_ms);

#endif
