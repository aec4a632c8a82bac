/*
 * node.h - one process of a broker group, by its address: what it says each second (RAFT_STATUS, then 28), and
 * the rates and percentiles that follow from asking again. RocketMQ's brokers answer only the second. Loop thread.
 */
#ifndef CONSOLE_MIRROR_NODE_H
#define CONSOLE_MIRROR_NODE_H

#include "admin/status.h"
#include "common/runtime/metrics.h"
#include "console/cache/poll.h"
#include "console/cache/terms.h"

#define NODE_EVERY_MS   1000u
#define NODE_TIMEOUT_MS 2000u

/* A histogram in which old values fade. */
struct latency {
    double totals[METRIC_BUCKETS], lately[METRIC_BUCKETS];
};

/* Doubles are figures. */
struct node {
    struct poll poll;
    uint64_t listed_ms;      /* when a nameserver last named it, loop time */
    int64_t broker_id;       /* there; 0 leads */
    char id[REPLICA_ID_MAX]; /* "n0"; "": not known, or it has no Raft log */
    struct replica_status log;
    struct runtime_info info;
    double entries_rate;           /* onto its disk, a second */
    double refused_lately;         /* sends, in a run without a pause of a minute */
    double over_quota_lately;      /* requests, likewise */
    double growth, growth_span_ms; /* bytes of its log a millisecond; over how long that is measured */
    struct latency sends, fsyncs;
    /* private */
    struct terms *terms;
    uint32_t witness;
    uint64_t heard_ms, refused_ms, over_quota_ms;
    bool lacks_raft;
};

/* The node tells `terms` what it has seen, as this witness. */
struct node *node_new(struct loop *loop, const char *address, struct terms *terms, uint32_t witness);
void node_free(struct node *n); /* NULL is allowed */
/* Asks if that is due. */
void node_tick(struct node *n);
/* What is known of a node that does not answer: nothing. */
const struct node *node_unknown(void);

/* Of about the last 10 s, rounded up to 16 us times a power of two. Unknown when nothing has happened. */
double latency_p99_ms(const struct latency *l);
/* Unknown: its log does not grow. */
double node_full_in_ms(const struct node *n);

#endif
