/* restorable.h - says which moments an inventory can restore, and which chunks would bring back the others. Pure. */
#ifndef BROKER_ARCHIVE_UPKEEP_RESTORABLE_H
#define BROKER_ARCHIVE_UPKEEP_RESTORABLE_H

#include "broker/storage/archive/upkeep/inventory.h"

/* What the leader knew before the store was listed. */
struct log_bounds {
    dl_index_t local_first;           /* The local log has the entries from this one on. */
    dl_index_t shipped;               /* The store should have those up to this one, ... */
    dl_pos_t shipped_end;             /* ... which ends here. */
    dl_pos_t kept_from;               /* A new snapshot would need the log from this position on. */
    uint64_t window_begin_ms, now_ms; /* by the wall clock, as the times in names are */
};

struct restorable {
    bool is_current;     /* A restore reaches the entry `shipped`. */
    uint64_t until_ms;   /* If not, this is the newest moment that it reaches, or 0. */
    bool needs_snapshot; /* The newest snapshot is of no use, and a new one would be. */
    /* All moments of the restore window that are lost lie between these two. Without any, both are 0. */
    uint64_t lost_from_ms, lost_to_ms;
    struct err cause; /* It names the object for want of which the last of them is lost. */
};

struct restorable restorable_judge(const struct archive_inventory *inv, const struct log_bounds *log);
/* Returns true if the inventory has this snapshot, its parts, and the log that a restore of its moment needs. */
bool restorable_has_snapshot(const struct archive_inventory *inv, const struct snapshot_name *name);
/* Returns the chunks that the local log can supply, as rows of struct chunk_name. One whose `end` is 0 fills a gap,
 * and may be cut into several. Any other takes the place of a damaged chunk, and keeps its name. */
struct rows restorable_repairs(const struct archive_inventory *inv, const struct log_bounds *log);

#endif
