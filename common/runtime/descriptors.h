/*
 * descriptors.h - how a server shares out its limit of open files, so that clients cannot take the descriptors that its
 * log needs: a store that cannot open a file has to stop.
 *
 *     0                                      limit - reserve                                      limit
 *     | clients, and anything else           | files and calls (1/2), HTTP (1/4), replica port (1/4) |
 *
 * The kernel always hands out the lowest free number. So a client whose socket has a number in the reserve is refused,
 * and nothing has to be counted. The HTTP port and the replica port count their connections instead. Any thread.
 */
#ifndef COMMON_DESCRIPTORS_H
#define COMMON_DESCRIPTORS_H

#include "common/base/buf.h"

#define DESCRIPTORS_RESERVE_MAX 1024u

struct descriptor_shares {
    uint32_t limit;   /* RLIMIT_NOFILE */
    uint32_t clients; /* a client's socket has a number below this */
    uint32_t calls;   /* and that of an outgoing connection below this */
    uint32_t http, replicas;
};

/* `is_proxy`: an accepted connection leads to outgoing ones, which need their room among the clients. Pure. */
struct descriptor_shares descriptors_share(uint64_t limit, bool is_proxy);
/* Those of this process, by its limit at this moment. */
struct descriptor_shares descriptors_now(void);
void descriptors_set_proxy(void);
/* For a listener that opens: warns, once in a process, if the limit is too low for so many clients. */
void descriptors_check_limit(uint32_t connections_max);

/* A connection was refused or displaced for lack of room, on any port of this process. */
void descriptors_count_refusal(void);
struct refusals {
    uint64_t count, last_ms; /* wall clock; 0: never */
};
struct refusals descriptors_refusals(void);
/* Appends PREFIX_connections_refused_total and process_max_fds. `labels` as in metrics.h. */
void descriptors_metrics(struct bld *out, const char *prefix, const char *labels);

#endif
