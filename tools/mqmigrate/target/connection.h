/* connection.h - what the files of this folder share: the replicas, and the rules for trying again. */
#ifndef MQMIGRATE_TARGET_CONNECTION_H
#define MQMIGRATE_TARGET_CONNECTION_H

#include "tools/mqmigrate/target/target.h"

#define PIPELINE_DEPTH 8u /* Limits the batches that await their response. */

struct batch {
    struct buf *body;
    uint64_t from, to, replay_from;
    enum { BATCH_SENT, BATCH_COMMITTED, BATCH_INTERRUPTED, BATCH_REFUSED } state;
    struct err failure;
};

struct pipeline {
    struct batch sent[PIPELINE_DEPTH]; /* A ring. */
    uint32_t first, count;
    char address[ADDRESSES_TEXT_MAX]; /* All batches in the ring went to this replica. */
    struct bld open;
    uint32_t open_ops;
    uint64_t open_from, open_to, committed, source_end, replay_from;
};

struct target {
    struct session session;
    struct addresses replicas;
    uint32_t current, leader; /* Indexes of `replicas`. */
    bool was_reached;
    uint64_t epoch;
    struct pipeline pipeline;
};

/* The retry state of a call. Zeroed memory is the state before the first failure. */
struct retry {
    uint64_t since_ms;
    uint32_t failures;
};

bool connection_is_transient(int32_t response_code);
/* Pauses after the failure in `err`. ERR_TIMEOUT: it has lasted too long. */
int connection_back_off(struct target *t, struct retry *retry, struct err *err) MUSTCHECK;
/* Turns a refusal into an error. */
int connection_refusal(int32_t response_code, struct str remark, struct err *err);
/* Reads the body of MIGRATION_STATUS, and makes the leader the current replica. */
int connection_read_status(struct target *t, const struct answer *answer, struct target_status *out,
                           struct err *err) MUSTCHECK;
/* ERR_LOCKED if the status has another epoch than ours. */
int connection_check_epoch(const struct target *t, const struct target_status *status,
                           struct err *err) MUSTCHECK;

#endif
