/*
 * peers.h - fetches the records in which another group's catalogue differs, and proposes their merge.
 *
 * Records come only in responses, from the address that the nameservers give for a group. Each message has its sender's
 * claim (identity.h), and none with a stranger's is used. To push is to ask the other group to pull. Loop thread.
 */
#ifndef BROKER_CLUSTER_PEERS_H
#define BROKER_CLUSTER_PEERS_H

#include "broker/cluster/catalogue/contact.h"
#include "broker/cluster/catalogue/identity.h"

struct route_lookup;

#define FIELD_SENDER_EPOCH "lmqEpoch" /* It names the sender's history (dledger/core/epoch.h). */

struct peer_status {
    struct err failure;     /* of the last pull; its code is 0 if that succeeded */
    bool has_answered;      /* The group runs: a failure is a refusal. */
    uint64_t digest;        /* of its copy, at its last answer */
    int64_t epoch;          /* of its history, at its last answer */
    uint64_t pushed_writes; /* 1 + our catalogue.writes when it last had all our changes; 0: never */
    uint64_t equal_ms;      /* The loop's time at which it last had all of ours, or else was first asked. */
    enum relation relation; /* These four are of its last answer. A stranger's failure is ERR_FOREIGN. */
    uint64_t cluster_id;
    int64_t known_epoch;
    bool is_unconfirmed;
    bool was_accepted; /* Its last claim was no stranger's. */
};

struct peers *peers_new(const struct front *f, struct route_lookup *route_lookup,
                        const struct contact *contact);
void peers_stop(struct peers *peers);
void peers_free(struct peers *peers);

/* Each `done` is NULL or called once, perhaps inside the call. "All" are the members, and the cluster's groups that a
 * nameserver lists. A member that is neither listed nor has answered lately is not waited for. */
void peers_pull_all(struct peers *peers, void (*done)(void *arg), void *arg);
void peers_push_all(struct peers *peers, void (*done)(void *arg), void *arg);
void peers_pull(struct peers *peers, const char *name, void (*done)(void *arg), void *arg);
/* These two ask only the members that are not known to be silent, and call `done` within the limit. A member that has
 * said nothing by then is silent until it speaks. The pull also asks the listed groups that are no members yet. */
void peers_pull_members(struct peers *peers, uint32_t limit_ms, void (*done)(void *arg), void *arg);
void peers_push_members(struct peers *peers, uint32_t limit_ms, void (*done)(void *arg), void *arg);
/* Returns true if a nameserver may list a group of the cluster that is no member yet. */
bool peers_may_have_newcomers(const struct peers *peers);
/* Returns true if the last pull from the group succeeded, and it has not fallen silent. It fits contact.h. */
bool peers_has_answered(void *peers, const char *name);
/* A request has come from this group. If that could not reach us before, we reconnect and pull. */
void peers_note_running(struct peers *peers, const char *name, bool has_reconnected);
/* Has the next round also ask the groups that have lately said that they have no catalogue. */
void peers_expect_upgrades(struct peers *peers);
/* Replaces all connections, since an old one does not show whether its group can be reached. */
void peers_reconnect(struct peers *peers);
/* Returns a group from which a pull is under way, or NULL. */
const char *peers_awaited(const struct peers *peers);
/* Returns true while a pull waits for the list of groups, or for a group that has accepted the connection and
 * may have news of users or roles. */
bool peers_expect_accounts(const struct peers *peers);

/* Returns NULL if this replica has never asked the group. */
const struct peer_status *peers_status(const struct peers *peers, const char *name);
uint32_t peers_count(const struct peers *peers);
/* Returns the address at which the group was last asked. It is lent, and may be empty. */
const char *peers_address(const struct peers *peers, const char *name);
/* Returns true if any group that answers stands in this relation to ours. */
bool peers_have_relation(const struct peers *peers, enum relation relation);
/* Returns true if a group with our cluster's id takes this one for a stranger, and joining would end that. */
bool peers_exclude_us(const struct peers *peers);
/* Call this when the group has joined, so that a repeated request changes nothing. */
void peers_forget_relations(struct peers *peers);
/* Returns true while this group may be a drill. That ends when a confirmed member has fetched from its present history,
 * or when all members have, as after the restore of a whole cluster. A newcomer needs only their answers. */
bool peers_doubt_history(const struct peers *peers);
/* Proposes the confirmation if that doubt has ended. It must be in the log before any change for the cluster is. */
void peers_confirm_history(struct peers *peers);
/* Visits the cluster's other groups that a nameserver lists. */
void peers_visit_listed(const struct peers *peers, void (*visit)(void *arg, const char *name), void *arg);

#endif
