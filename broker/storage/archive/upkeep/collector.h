/*
 * collector.h - deletes from the store what no restorable moment needs. It is the only place that deletes data.
 *
 * The horizon is the newest snapshot that is older than the restore window. An object with messages goes if it is
 * within that snapshot's fence but not in its catalog: it was replaced before, or never published, and no later state
 * can name it. That holds whoever asks, even a deposed leader, and whatever a listing leaves out.
 *
 * It does not hold for a copy of the group's store, which has another log. So nothing is deleted once the origin has
 * shown an object that this log does not account for (dledger/archive/writers.h). It blocks.
 */
#ifndef BROKER_ARCHIVE_UPKEEP_COLLECTOR_H
#define BROKER_ARCHIVE_UPKEEP_COLLECTOR_H

#include "broker/storage/archive/upkeep/inventory.h"

struct collector {
    struct lineage lineage;
    bool adopts; /* The ancestors' objects are deleted too. */
    uint64_t window_begin_ms, now_ms;
    dl_index_t window_begin_index; /* Later entries are within the window, whatever the wall clock says. */
    dl_index_t standbys_have;      /* A standby may be promoted, so the horizon does not pass its log. */
    /* The leader's term if no client has used it yet, or else 0. It may be an idle copy of a group that is stopped,
     * and so cannot be noticed. Of the objects from earlier terms, it then deletes only those that have expired. */
    dl_term_t idle_term;
    /* What the last run has finished, so that the next does not list everything again: */
    struct snapshot_name horizon;
    bool has_cleared_ancestors;
};

/* It deletes nothing unless the horizon can be restored, and leaves what it finds about that in the inventory. */
int collector_run(struct collector *c, struct archive_inventory *inv, struct err *err) MUSTCHECK;

#endif
