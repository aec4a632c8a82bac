/* member_status.h - tells whether other groups keep up with the catalogue, as this leader sees it. Loop thread. */
#ifndef BROKER_CLUSTER_MEMBER_STATUS_H
#define BROKER_CLUSTER_MEMBER_STATUS_H

#include "broker/cluster/catalogue/peers.h"
#include "common/protocol/catalogue_status.h"

struct cluster;

#define MEMBER_BEHIND_MS 30000u /* A copy may differ from ours for so long, while changes travel. */

/* Its texts are lent. */
struct member_status {
    const char *name, *state, *cause;
    const char *address; /* These three are set for a stranger, whose id may be 0. */
    enum relation relation;
    uint64_t cluster_id;
    bool is_member;
    uint64_t lag_ms; /* since it was last known to be current; 0 if it is */
};

/* Judges a member. `peer` may be NULL. The result has no name. */
struct member_status member_status_of(const struct peer_status *peer, bool is_retired, uint64_t now_ms);
/* Visits all members, and the cluster's other groups that refuse to exchange with this one. */
void member_status_visit(const struct front *f, struct cluster *cluster,
                         void (*visit)(void *arg, const struct member_status *s), void *arg);

#endif
