/* origins.h - finds the histories of a group that a store can restore. It blocks. */
#ifndef DLEDGER_ARCHIVE_ORIGINS_H
#define DLEDGER_ARCHIVE_ORIGINS_H

#include "dledger/archive/vault.h"

struct origin_row {
    uint64_t origin;
    uint64_t branch;  /* It is 0 unless the origin has several (branches.h). Each has a row. */
    uint64_t parent;  /* It continues this one, or 0. */
    uint64_t earlier; /* Its nearest ancestor that still has a snapshot, or 0. */
    /* Any moment between these can be restored. Without a snapshot they are 0. */
    uint64_t oldest_ms, newest_ms;
    uint64_t is_adopted;   /* A later origin has taken its place. */
    uint64_t shipped_ms;   /* Its newest chunk was cut then. */
    uint64_t is_abandoned; /* It has no snapshot, and another origin can restore a later moment than that. */
};

/* Returns the id with which an operator chooses this history. */
static inline uint64_t origin_row_id(const struct origin_row *row)
{
    return row->branch != 0 ? row->branch : row->origin;
}

/* Fills `out` with the origins that have a snapshot, or a log and no descendant, the oldest first.
 * Release it in any case. */
int origins_find(struct vault *v, struct rows *out, struct err *err) MUSTCHECK;

/* A snapshot of an ancestor, which serves an origin that has none yet. */
struct inherited_snapshot {
    uint64_t origin; /* It is 0 if there is none. */
    struct snapshot_name name;
    bool has_same_epoch; /* The heir was begun because of a second writer, and continues the same history. */
};

/* Searches `origins` for a snapshot that the log of `heir` continues with entries of its own. */
int origins_find_inherited(struct vault *v, const char *group, const struct rows *origins, uint64_t heir,
                           struct inherited_snapshot *out, struct err *err) MUSTCHECK;

#endif
