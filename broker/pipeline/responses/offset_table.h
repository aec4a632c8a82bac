/*
 * offset_table.h - the offsets of all groups as JSON, written in pieces: for request 43, and for consumerOffset.json.
 *
 *     {"offsetTable":{"topic@group":{0:17,1:4}}}
 *
 * Entries may be applied between two pieces. Loop thread.
 */
#ifndef BROKER_FRONT_OFFSET_TABLE_H
#define BROKER_FRONT_OFFSET_TABLE_H

#include "broker/state/state.h"
#include "common/json/json.h"

struct offset_table {
    struct jw *w;
    struct walk *walk; /* begun here, ended by the caller */
    bool quoted;       /* queue ids, as standard JSON wants keys */
    /* private, zero at first */
    const struct progress *open; /* whose object is being written; it is the walk's next. NULL: none is */
    uint32_t row, next_queue; /* of it: the next row, unless rows came or went before; queues from here on */
};

void offset_table_begin(struct offset_table *t, struct state *s);
/* False: that was the last piece. */
bool offset_table_next(struct offset_table *t);

#endif
