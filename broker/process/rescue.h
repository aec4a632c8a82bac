/*
 * rescue.h - a replica whose store is too damaged to start with asks the others for help
 * (docs/internals/design/recovery.md).
 *
 * It takes no part in the group meanwhile and serves no client; /readyz and /metrics say why. Damaged records are
 * mended with the copy of any replica that runs. Where that is not enough, the log is set aside, so that the next start
 * is blank and gets refilled: but only when a leader says that a majority works without this replica. So replicas that
 * are damaged together never give up their copies together, and no group is left with blank ones only.
 */
#ifndef BROKER_RESCUE_H
#define BROKER_RESCUE_H

#include "broker/pipeline/config/settings.h"
#include "broker/pipeline/replica/damage.h"
#include "dledger/store/scrub.h"

struct rescue_opts {
    struct loop *loop;
    const struct settings *settings;
    struct damage *damage;
    const struct dl_store_opts *store; /* closed */
    struct dl_scrub bad_record;        /* as open has left it; index 0: the damage is of another kind */
};

/* The store (*store is NULL) or the state could not be opened, with `rc` and `why`. Closes the store. Can a rescue
 * help? Then the damage is noted. Not in a group of one, nor with a store that is foreign, newer or locked, nor
 * with a backup that an operator has put there. `joins` is dLegerJoin: there are others, whatever the list says. */
bool rescue_can_help(const struct dl_store_opts *opts, bool joins, struct dl_store **store,
                     struct damage *damage, int rc, const struct err *why);
/* Runs the loop until a start is worth another try, or somebody else stops it. Blocks. */
int rescue_run(const struct rescue_opts *opts, struct err *err) MUSTCHECK;

#endif
