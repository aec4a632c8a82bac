/*
 * replica_status.h - a replica's answer to RAFT_STATUS as a struct. No other file reads its keys.
 * A number that the answer lacks is -1; see json_struct.h. Pure.
 */
#ifndef COMMON_REPLICA_STATUS_H
#define COMMON_REPLICA_STATUS_H

#include "common/json/json_struct.h"
#include "common/protocol/cluster_id.h"

#define STATUS_MEMBERS_MAX 16u /* Further members are left out. A group has fewer. */

/* clang-format off */
#define STATUS_FIELDS(FIELD) \
    FIELD(json_name, group, root, "group") \
    FIELD(json_name, self, root, "self") /* such as "n1" */ \
    FIELD(json_name, leader, root, "leader") \
    FIELD(json_name, role, root, "role") \
    FIELD(struct str, zone, root, "zone") \
    FIELD(struct str, cluster_id, root, FIELD_CLUSTER_ID) \
    FIELD(bool, serving, root, "serving") \
    FIELD(bool, joined, root, "joined") \
    FIELD(bool, fenced, root, "fenced") \
    FIELD(bool, superseded, root, "superseded") \
    FIELD(bool, is_behind_deletion, root, "behindDeletion") /* See state_is_behind_deletion. */ \
    FIELD(int64_t, term, root, "term") \
    FIELD(int64_t, promoted_in_term, root, "promotedInTerm") \
    FIELD(int64_t, level, root, "level") \
    FIELD(int64_t, elections, root, "elections") \
    FIELD(int64_t, heartbeat_ms, root, "heartbeatMs") \
    FIELD(int64_t, begin, root, "ledgerBeginIndex") \
    FIELD(int64_t, end, root, "ledgerEndIndex") \
    FIELD(int64_t, end_term, root, "ledgerEndTerm") \
    FIELD(int64_t, persisted, root, "persistedIndex") \
    FIELD(int64_t, committed, root, "committedIndex") \
    FIELD(int64_t, applied, root, "appliedIndex") \
    FIELD(int64_t, checkpointed, root, "checkpointedIndex") \
    FIELD(struct str, waits_for, root, "waitsFor") \
    FIELD(struct str, stalled, root, "stalled") \
    FIELD(struct str, damaged, root, "damaged") \
    FIELD(struct str, repaired, root, "repaired") \
    FIELD(int64_t, log_bytes, disk, "logBytes") \
    FIELD(int64_t, disk_used, disk, "usedBytes") \
    FIELD(int64_t, disk_free, disk, "freeBytes") \
    /* The request must ask for each of the following parts. */ \
    FIELD(int64_t, newest_ms, root, "newestTime") \
    FIELD(int64_t, is_ready, root, "ready") /* These three are 1, 0, or -1 from a release that cannot tell. */ \
    FIELD(int64_t, can_stop, root, "canStop") \
    FIELD(int64_t, is_drained, root, "drained") \
    FIELD(struct str, why_not_ready, root, "notReady") \
    FIELD(struct str, why_cannot_stop, root, "cannotStop") \
    FIELD(struct str, why_not_drained, root, "notDrained") \
    FIELD(bool, drain_ended, root, "drainEnded") \
    FIELD(int64_t, drain_clients, root, "drainClients") \
    FIELD(int64_t, clients, load, "clients") \
    FIELD(int64_t, sends_refused, load, "sendsRefused") \
    FIELD(int64_t, quota_refusals, load, "quotaRefusals") \
    FIELD(const struct json *, send_buckets, load, "sendBuckets") /* arrays of counts */ \
    FIELD(const struct json *, fsync_buckets, load, "fsyncBuckets")

#define STATUS_MEMBER_FIELDS(FIELD) \
    FIELD(json_name, id, member, "id") \
    FIELD(json_name, state, member, "state") /* voter, leaving, demoting, standby or learner */ \
    FIELD(json_name, zone, member, "zone") /* It is empty if the member has none, or has not been heard. */ \
    FIELD(struct str, address, member, "address") \
    FIELD(bool, draining, member, "draining") \
    FIELD(bool, connected, peer, "connected") \
    /* Only a leader knows the rest, and the lag only of a standby. */ \
    FIELD(bool, joined, peer, "joined") \
    FIELD(bool, foreign, peer, "foreign") \
    FIELD(int64_t, match, peer, "match") \
    FIELD(int64_t, next, peer, "next") \
    FIELD(int64_t, in_flight, peer, "inflightEntries") \
    FIELD(int64_t, silent_ms, peer, "silentMs") \
    FIELD(int64_t, lag_ms, peer, "lagMs") \
    FIELD(int64_t, lag_bytes, peer, "lagBytes")

#define STATUS_TERM_FIELDS(FIELD) \
    FIELD(int64_t, term, *at, "term") \
    FIELD(json_name, leader, *at, "id") \
    FIELD(int64_t, elected_ms, *at, "electedAt") \
    FIELD(int64_t, serving_ms, *at, "servingAt") \
    FIELD(int64_t, ended_ms, *at, "endedAt") \
    FIELD(json_name, why_ended, *at, "why") \
    FIELD(int64_t, parked, *at, "parked") \
    FIELD(int64_t, refused, *at, "refused")
/* clang-format on */

enum replica_health {
    REPLICA_HEALTHY,     /* it could help to commit the next entry at once */
    REPLICA_UNREACHABLE, /* the leader has no connection to it, or gets no answers */
    REPLICA_NOT_JOINED,  /* its store is new or fenced */
    REPLICA_BEHIND,
};

struct status_member {
    STATUS_MEMBER_FIELDS(JSON_DECLARE)
    bool is_voter, is_standby;  /* A learner is neither. */
    enum replica_health health; /* It has a meaning only in the status of a replica that serves. */
};

struct status_term {
    STATUS_TERM_FIELDS(JSON_DECLARE)
};

struct replica_status {
    struct json_doc
        *doc; /* It is NULL if there was no answer. The owner frees it, which ends the texts too. */
    STATUS_FIELDS(JSON_DECLARE)
    const struct json *history; /* for replica_status_next_term */
    uint32_t member_count;
    struct status_member members[STATUS_MEMBERS_MAX];
};

/* Takes over `doc`, which may be NULL. */
void replica_status_read(struct json_doc *doc, struct replica_status *out);
/* Returns the member with this id. For an unknown id it is unreachable, and neither voter nor standby. */
const struct status_member *replica_status_member(const struct replica_status *s, const char *id);
/* Reads the terms that the replica has seen, oldest first. *at starts as `history`. False: none is left. */
bool replica_status_next_term(const struct json **at, struct status_term *out);

#endif
