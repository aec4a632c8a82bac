/*
 * history.h - what clients were told, against what the log holds. The rules' numbers are those of
 * tests/sim/README.md:
 *
 *   B1  what was acknowledged is there          B2  nothing is stored that was not sent, or was refused
 *   B3  content is intact                       B4  queue offsets are dense; the message at an offset never changes
 *   B5  a message that was acknowledged before another one was sent has the smaller offset
 *   B6  a producer's sends are stored in the order in which it sent them, whatever their queues, also those that waited
 *       together and those that repeat a message. There is one exception: a send whose outcome the producer did not
 *       learn may come behind those that it made afterwards over another connection. No send of a chain is stored
 *       before the message of the one before it
 *   B7  a message is where its acknowledgement says
 *   B8  consumer offsets that were acknowledged are there
 *   B9  a leader with a lease shows everything that was acknowledged, and so does any answer to a later question
 *   B13 nothing is stored twice, though what became of a send is not always known, and it is sent again
 *   B19 a request gets one answer at most, which is well-formed, and no error but "try again"
 *   B20 a pull gives the messages of its queue from its offset on, and skips only what is filtered out or forgotten
 *   B21 when all is well, a message ends the long poll that waits for it
 */
#ifndef TESTS_SIM_HISTORY_H
#define TESTS_SIM_HISTORY_H

#include "broker/state/state.h"
#include "tests/sim/world/world.h"

struct history;

struct history *history_new(struct world *w);
void history_free(struct history *h);

/* Messages are known by their numbers, which ascend in the order of sending and are in their bodies. */
#define SIM_BODY_MIN 16u
uint64_t history_message(struct history *h, uint32_t queue, uint32_t body_len);
/* Returns when a stored message, which no spool has sent, was sent for the first time. */
uint64_t history_first_sent_us(const struct history *h, const struct message *m);
/* A message is sent now, perhaps again. Returns the number of this send, which must be the message's bornTimestamp.
 * With `chains`, the sends over one connection are a chain. */
uint64_t history_sent(struct history *h, uint64_t id, uint32_t producer, uint64_t connection, bool chains);
/* Its producer has given up learning whether this send is stored. */
void history_undecided(struct history *h, uint64_t send);
void history_fill_body(uint64_t id, uint8_t *body, uint32_t len);

#define SIM_TAG "x" /* Some consumers want only messages with this tag. */
static inline const char *history_tag(uint64_t id)
{
    return id % 4 == 0 ? "y" : SIM_TAG;
}

/* Some replica is the first to apply an entry with this message. */
void history_stored(struct history *h, struct replica *r, const struct message *m, uint64_t offset,
                    dl_pos_t position);

/* What clients hear: the message is at this offset; it is surely not stored; the consumer offset is committed. */
void history_acked(struct history *h, uint64_t id, uint64_t queue, uint64_t offset);
void history_refused(struct history *h, uint64_t id);
void history_offset_acked(struct history *h, uint32_t queue, uint64_t offset);

/* What was acknowledged by now: the end of a queue; and its consumer offset plus 1, or 0. */
uint64_t history_end_acked(const struct history *h, uint32_t queue);
uint64_t history_offset_known(const struct history *h, uint32_t queue);
/* The answers to questions that were sent when that was `known`, counted alike. The consumer has come to `consumed`. */
void history_end_told(struct history *h, uint32_t queue, uint64_t known, uint64_t told);
void history_offset_told(struct history *h, uint32_t queue, uint64_t known, uint64_t told, uint64_t consumed);

#define SIM_HOLD_US (4 * SECOND) /* For so long a pull may be held. */

struct pull_question {
    uint32_t queue, count_max;
    uint64_t offset;
    bool filters; /* by SIM_TAG */
    /* Noted by history_pulls: */
    uint64_t sent_us, end_acked, upsets;
};

struct pull_answer {
    int32_t code;
    uint64_t next, max;
    struct str messages;
    /* A held pull was ended by a new subscription. Only `max` speaks of the queue's end. */
    bool is_interrupted;
};

void history_pulls(const struct history *h, struct pull_question *q);
void history_pulled(struct history *h, const struct pull_question *q, const struct pull_answer *a);
/* Returns the offset of the last message that begins before this position, or the first offset. */
uint64_t history_offset_before(const struct history *h, uint32_t queue, dl_pos_t position);
/* Returns the position of a stored message. */
dl_pos_t history_position(const struct history *h, uint32_t queue, uint64_t offset);
/* Returns true if the queue has nothing for such a consumer from this offset on. */
bool history_is_read(const struct history *h, uint32_t queue, uint64_t offset, bool filters);

/* What the index of a replica says: the bounds of a queue, and the row at an offset within them. */
void history_read_bounds(struct history *h, struct replica *r, uint32_t queue, uint64_t min, uint64_t max);
void history_read_row(struct history *h, struct replica *r, uint32_t queue, uint64_t offset,
                      const struct index_row *row);

/* Nothing is under way any more, and all replicas are equal. */
void history_at_end(struct history *h);

#endif
