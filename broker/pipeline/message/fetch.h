/*
 * fetch.h - one stored message by its position in the log.
 *
 * The position may come from outside and point anywhere into the log, into another message's body for example. A
 * message is given out only if the index of its queue has a row that begins exactly there: that proves that a
 * committed message does. An undecided transaction or a delayed message is found under its first position, wherever
 * it lies by now (broker/state/tables/needed.c). Loop thread.
 */
#ifndef BROKER_FRONT_FETCH_H
#define BROKER_FRONT_FETCH_H

#include "broker/state/state.h"
#include "dledger/node.h"

/* err 0: `bytes` is the message as consumers get it, with queue offset and position filled in, and `m` the same
 * decoded; both are lent (buf_ref keeps the bytes). ERR_NOT_FOUND: no message begins there. ERR_BUSY, ERR_IO, ...: it
 * cannot be read now. */
typedef void (*fetch_fn)(void *arg, int err, struct buf *bytes, const struct message *m);

/* Get the message, from memory or from disk, and call `done` once: perhaps before this returns. */
void fetch_message(struct state *state, struct dl_store *store, dl_pos_t position, fetch_fn done, void *arg);
/* The same for a client position instead of a table position (broker/state/migration/migration.h). Either way the
 * message comes with its client position. */
void fetch_for_client(struct state *state, struct dl_store *store, uint64_t position, fetch_fn done,
                      void *arg);
/* The same for a row of an index. A message must lie there, so anything else is ERR_DAMAGED, and gets mended. */
void fetch_row(struct state *state, struct dl_store *store, const struct index_row *row, fetch_fn done,
               void *arg);

/* Read all these bytes, at most FETCH_RANGES_MAX ranges, and call `done` once: perhaps before this returns. What is not
 * in memory the read worker gets together; an empty range is passed over. */
#define FETCH_RANGES_MAX 512u
void fetch_ranges(struct dl_store *store, const struct dl_range *ranges, uint32_t count,
                  void (*done)(void *arg, int err), void *arg);

#endif
