/*
 * node.h - one process of a broker group, by its address: what it says each second (RAFT_STATUS, then 28), and
 * the rates and percentiles that follow from asking again. RocketMQ's brokers answer only the second. Loop thread.
 */
#ifndef CONSOLE_MIRROR_NODE_H
#define CONSOLE_MIRROR_NODE_H

#include "common/auth/exposure.h"
#include "common/protocol/cluster_id.h"
#include "common/runtime/metrics.h"
#include "console/cache/poll.h"
#include "console/cache/terms.h"

#define NODE_EVERY_MS   1000u
#define NODE_TIMEOUT_MS 2000u
#define NODE_ZONE_SIZE  64u
#define NODE_LIST_SIZE  1024u

/* Doubles are figures. */
struct node_member {
    char id[REPLICA_ID_MAX];
    char zone[NODE_ZONE_SIZE]; /* It is empty if the replica has none, or has not been heard. */
    bool learner, standby;
    bool connected, joined, foreign; /* these and the rest: as a leader sees it */
    double match, silent_ms, in_flight, lag_ms, lag_bytes;
};

struct node_log {
    const char *role;
    bool serving, joined;
    double term, level;
    double begin, end, persisted, committed, applied, checkpointed; /* entries */
    double bytes, disk_used, disk_free;
    double clients, sends_refused, quota_refusals;
    char damaged[160];
    uint32_t member_count;
    struct node_member members[ROUTE_REPLICAS_MAX];
};

/* A histogram in which old values fade. */
struct latency {
    double totals[METRIC_BUCKETS], lately[METRIC_BUCKETS];
};

/* The figures are unknown without an archive. */
struct node_archive {
    double bytes, objects, waiting_bytes, backup_age_ms;
    double requests, request_failures, cache_hits, cache_misses; /* since its start */
    double failed_ms, damaged_ms;                                /* wall clock */
    char largest_topics[2800];                                   /* "topic,bytes;..." */
    bool has_losses; /* The scrubber has found what it cannot repair. */
    bool has_second_writer;
};

struct node {
    struct poll poll;
    uint64_t listed_ms;      /* when a nameserver last named it, loop time */
    int64_t broker_id;       /* there; 0 leads */
    char id[REPLICA_ID_MAX]; /* "n0"; "": not known, or it has no Raft log */
    struct node_log log;
    struct node_archive archive;
    char version[32];
    char cluster_id[CLUSTER_ID_DIGITS + 1];
    bool is_exposed[EXPOSURES], tls_files_are_refused, audit_is_failing;
    bool unread_holds_log, retention_is_blocked, catch_up_is_blocked;
    bool groups_differ;
    /* Each holds "name;name;", as many as fit. */
    char silent_nameservers[NODE_LIST_SIZE], members_not_current[NODE_LIST_SIZE], strangers[NODE_LIST_SIZE];
    double tls_expires_ms, unread_deleted_ms, forced_deletion_ms; /* wall clock */
    double unread_deleted;                                        /* messages, since its start */
    double started_ms, in_rate, out_rate, disk_ratio;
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
