/*
 * identity.h - gives this group its cluster's id, and tells the cluster's groups from strangers.
 *
 * The id comes from the log, else from the setting clusterId, else from a group that this one meets. A leader chooses
 * a random one only when no other group can have one. Loop thread.
 */
#ifndef BROKER_CLUSTER_IDENTITY_H
#define BROKER_CLUSTER_IDENTITY_H

#include "broker/pipeline/request/propose.h"
#include "broker/state/catalogue/identity.h"
#include "broker/state/catalogue/relation.h"
#include "common/protocol/cluster_id.h"
#include "common/protocol/static_mapping.h"
#include "proto/command.pb-c.h"

struct front;
struct reply_to;

/* Returns the cluster's id, or 0. */
uint64_t identity_id(const struct front *f);
/* Returns 0 instead while the id is tentative (claim_is_tentative). */
uint64_t identity_firm_id(const struct front *f);
/* Returns true if the setting clusterId is yet to be recorded. */
bool identity_follows_setting(const struct front *f);
/* The claim is lent until the next state_apply. */
struct group_claim identity_claim(const struct front *f);

/* Proposes this id. `dropped_shards` is 0, or the number of shards with which the catalogue begins anew. */
void identity_propose(const struct front *f, uint64_t id, uint64_t chosen_ms, uint32_t dropped_shards,
                      proposed_fn done, void *arg);

/* ---- the catalogue's exchange ---- */

/* A claim as it travels. */
struct packed_claim {
    Ledgermq__Command__GroupClaim message;
    struct bld members;
};

void identity_pack(const struct front *f, struct packed_claim *out);
void identity_release(struct packed_claim *claim);

struct peer_verdict {
    enum relation relation;
    uint64_t id, chosen_ms; /* of the peer's claim */
    int64_t known_epoch;    /* This is the newest history of ours that the peer has fetched from, or -1. */
    bool is_unconfirmed;    /* the peer */
};

/* `claim` is NULL if the peer's release makes none. ERR_MALFORMED says what is wrong with it. */
int identity_judge(const struct front *f, const char *peer, const Ledgermq__Command__GroupClaim *claim,
                   struct peer_verdict *out, struct err *err) MUSTCHECK;
/* Proposes the peer's id, after RELATION_ADOPT or RELATION_ADOPT_AND_RESET. */
void identity_adopt(const struct front *f, const struct peer_verdict *verdict, proposed_fn done, void *arg);
/* Returns why the peer is a stranger, as a sentence about "it". */
const char *identity_cause(enum relation relation);
/* Answers a stranger. FIELD_STRANGER gets the relation as the stranger sees it, and FIELD_CLUSTER_ID our id. */
void identity_refuse(const struct front *f, const struct reply_to *to, enum relation relation);

/* ---- all other requests between groups ---- */

#define IDENTITY_TEXT_SIZE (CLUSTER_ID_DIGITS + 2 * 256u + 1)
#define FIELD_SENDER       "lmqSender" /* Its value is an identity_text. */

/* Writes "ID CLUSTER BROKER" to `text`, and returns it. */
struct str identity_text(const struct front *f, char text[IDENTITY_TEXT_SIZE]);
/* Returns true if that text is of a group with this cluster's name and another id. An empty one is not. */
bool identity_is_stranger(const struct front *f, struct str text);
/* Returns true, and copies its brokerName, if the text is of another group with this cluster's name. */
bool identity_names_peer(const struct front *f, struct str text, char name[STATIC_NAME_MAX + 1]);

#endif
