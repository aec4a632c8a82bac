/*
 * history.h - what clients were told, against what the log holds. The rules' numbers are those of
 * docs/internals/testing.md:
 *
 *   B1  what was acknowledged is there          B2  nothing is stored that was not sent, or was refused
 *   B3  content is intact                       B4  queue offsets are dense; the message at an offset never changes
 *   B5  a message that was acknowledged before another one was sent has the smaller offset
 *   B6  the messages of one producer lie in the order in which it sent them, also those that waited together
 *   B7  a message is where its acknowledgement says
 *   B8  consumer offsets that were acknowledged are there
 *   B9  a leader with a lease shows everything that was acknowledged
 *   B13 nothing is stored twice, though what became of a send is not always known, and it is sent again
 */
#ifndef TESTS_SIM_HISTORY_H
#define TESTS_SIM_HISTORY_H

#include "broker/state/state.h"
#include "tests/sim/world.h"

struct history;

struct history *history_new(struct world *w);
void history_free(struct history *h);

/* Messages are known by their numbers, which ascend in the order of sending and are in their bodies. */
#define SIM_BODY_MIN 16u
uint64_t history_sent(struct history *h, uint32_t producer, uint32_t queue, uint32_t body_len);
/* Its sender does not know whether it is stored. */
void history_sent_again(struct history *h, uint64_t id);
void history_fill_body(uint64_t id, uint8_t *body, uint32_t len);

/* Some replica is the first to apply an entry with this message. */
void history_stored(struct history *h, struct replica *r, const struct message *m, uint64_t offset,
                    dl_pos_t position);

/* What clients hear: the message is at this offset; it is surely not stored; the consumer offset is committed. */
void history_acked(struct history *h, uint64_t id, uint32_t queue, uint64_t offset);
void history_refused(struct history *h, uint64_t id);
void history_offset_acked(struct history *h, uint32_t queue, uint64_t offset);

/* What the index of a replica says: the bounds of a queue, and the row at an offset within them. */
void history_read_bounds(struct history *h, struct replica *r, uint32_t queue, uint64_t min, uint64_t max);
void history_read_row(struct history *h, struct replica *r, uint32_t queue, uint64_t offset,
                      const struct index_row *row);

/* Nothing is under way any more, and all replicas are equal. */
void history_at_end(struct history *h);

#endif
