/*
 * offset_loader.h - exact offsets and rows for work in pieces, which pauses while an index block or an archived page
 * is loaded. Loop thread.
 */
#ifndef BROKER_RETENTION_OFFSET_LOADER_H
#define BROKER_RETENTION_OFFSET_LOADER_H

#include "broker/pipeline/context/context.h"
#include "broker/state/state.h"
#include "common/runtime/pieces.h"

/* Zero it, and set the first two members. */
struct offset_loader {
    const struct front *f;
    struct piecework *work; /* It is started again after a load, unless the broker has stopped. */
    bool is_loading;
    uint32_t attempts;
    int rc;
};

/* Both return ERR_AGAIN if they are to be asked again. The piece then returns !is_loading. Other errors are those of
 * the load. The topic must have the queue. */

/* Finds the offset of the first kept message at this position or behind it, or the queue's end. */
int offset_loader_find(struct offset_loader *l, const struct topic *t, uint32_t queue_id, dl_pos_t position,
                       uint64_t *offset) MUSTCHECK;
/* Gets rows as state_rows does. *count is 0 at the queue's end. */
int offset_loader_rows(struct offset_loader *l, const struct topic *t, uint32_t queue_id, uint64_t offset,
                       uint32_t max, struct index_row *rows, uint32_t *count) MUSTCHECK;

#endif
