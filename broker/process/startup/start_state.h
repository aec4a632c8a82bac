/*
 * start_state.h - the replicated state of a broker that starts: from its checkpoint, or from the log alone.
 *
 * The log is the truth and the checkpoint a short cut. It is taken when the log holds the very entry up to which the
 * checkpoint goes: same index, term, position and checksum. Otherwise somebody has put back an old copy of one of the
 * two, or a disk has forgotten, and to go on from there would make this replica differ from the others for good. Such
 * a checkpoint, or a damaged one, is set aside as DIR.damaged, where it replaces the one before it, and the state is
 * made again from the log's first entry.
 *
 * A checkpoint of the first release is migrated in the same way, but not kept. That release never deleted a segment, so
 * its log holds everything, and the migration does not change the log.
 */
#ifndef BROKER_START_STATE_H
#define BROKER_START_STATE_H

#include "broker/state/checkpoint/checkpoint.h"
#include "broker/state/state.h"
#include "dledger/store/store.h"

struct start_state {
    const char *dir;   /* of the checkpoint; made when it is not there */
    const char *group; /* a directory of another group or replica is refused (ERR_FOREIGN) */
    dl_peer_t self;
    struct dl_store *store;    /* open; must outlive the state */
    struct worker *worker;     /* the state thread */
    bool known_damaged;        /* the checkpoint is known to be damaged */
    struct err *set_aside_for; /* filled when it is set aside; may be NULL */
    /* The replica has a vote among others. A checkpoint is written only when the log's disk has its entries, so a log
     * that ends before it has lost what was acknowledged, and must not be voted with. */
    bool others_rely_on_log;
    bool accept_lost_segments; /* an operator gives up the oldest segments, should they have vanished */
};

/* Blocks; at start only. `checkpoint` is opened for the state, and closed by the caller after it; on failure both are
 * closed already. The caller applies the log from state_applied() + 1 on. ERR_DAMAGED when the checkpoint cannot be
 * used and the log no longer goes back to its first entry: the text says what an operator can do. ERR_IO with
 * err->code ERR_DAMAGED: the log is damaged at the checkpoint's entry, or has lost its beginning or end. */
int start_state(const struct start_state *from, struct checkpoint *checkpoint, struct state **out,
                struct err *err) MUSTCHECK;

#endif
