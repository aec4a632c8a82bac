/*
 * damage.h - what is damaged on this replica's disk, and what was repaired: for the log, /readyz, metrics and
 * `mqadmin raftStatus`. main.c owns it, so it outlives a broker that builds itself anew. All zero at first; loop
 * thread.
 */
#ifndef BROKER_FRONT_DAMAGE_H
#define BROKER_FRONT_DAMAGE_H

#include "common/base/buf.h"
#include "common/base/err.h"

enum damage_kind {
    DAMAGE_SEGMENT,
    DAMAGE_SEGMENT_INDEX,
    DAMAGE_HARD_STATE,
    DAMAGE_QUEUE_INDEX,
    DAMAGE_LMDB,
    DAMAGE_SNAPSHOT,
    DAMAGE_KINDS
};

/* What a broker that ends leaves to its successor in the same process. */
enum damage_plan {
    PLAN_NONE,
    PLAN_NEW_STATE, /* the checkpoint is not to be used, even if it looks good through the page cache */
    PLAN_NEW_LOG,   /* nor the log, even if it opens: an entry cannot be applied, and nobody has a copy */
    PLAN_MAKE_ROOM, /* nor the log, though it is whole: the snapshot that replaces it does not fit beside it */
    PLAN_REFILL,    /* the log was set aside: all is repaired when the replica has joined again */
};

struct damage {
    char now[DAMAGE_KINDS][ERR_TEXT_MAX]; /* "": nothing of this kind is known to be damaged */
    uint64_t found[DAMAGE_KINDS], repaired[DAMAGE_KINDS];
    char last_repair[ERR_TEXT_MAX + 64];
    uint64_t scrubbed_bytes, scrub_passes;
    enum damage_plan plan;
    /* Why the snapshot that this replica needs does not fit on its disk (broker/storage/snapshot/catch_up.h), or "". It
     * is no damage. */
    char no_room[ERR_TEXT_MAX];
    bool log_is_in_the_way; /* The snapshot would fit without this replica's log. */
};

/* All that is found of a kind until it is repaired counts once. */
void damage_found(struct damage *d, enum damage_kind kind, const char *what);
/* All of this kind is whole again. Does nothing when none was found. */
void damage_repaired(struct damage *d, enum damage_kind kind, const char *how);
/* Found and repaired at once. Other damage of the kind stays. */
void damage_found_and_repaired(struct damage *d, enum damage_kind kind, const char *what, const char *how);
/* Something that is damaged now, or NULL. Lent. */
const char *damage_now(const struct damage *d);
void damage_print_metrics(const struct damage *d, const char *labels, struct bld *out);

#endif
