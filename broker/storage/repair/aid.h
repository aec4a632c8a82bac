/*
 * aid.h - what a replica does for a damaged one: it gives a copy of some records or of an index block, and as the
 * leader it says whether the group can do without the other (FetchRequest in proto/dledger.proto). Loop thread.
 */
#ifndef BROKER_AID_H
#define BROKER_AID_H

#include "broker/pipeline/context/context.h"
#include "dledger/net/transport.h"

#define AID_ANSWER_MS 3000u /* time-out of the replica that asks */

struct aid {
    const struct front *front; /* the rest is private, and zero at first */
    struct damage *damage;
    uint32_t reads;
    dl_peer_t stopping;         /* the replica that was last allowed to stop */
    uint64_t stopping_until_ms; /* no other one is allowed to before this time */
};

/* The transport's hook, for all but snapshots. `aid` must stay until store and state have called back. */
void aid_on_fetch(struct aid *aid, uint64_t ticket, const struct dl_fetch *fetch);

#endif
