/*
 * pop_history.h - checks what the consumers of one POP group receive, from a topic or its lite topics, over remoting or
 * gRPC. The rules' numbers are those of tests/sim/README.md:
 *
 *   B22 No message is delivered again after its ack has succeeded, or once it is a dead letter.
 *   B23 No message is delivered again before its invisible time is over.
 *   B24 Two pops never hold one FIFO key at a time, and a key's messages come in their order. A lite topic is a key.
 *   B25 A FIFO message that comes again brings no message of its key that has not come before.
 *   B26 The lag, as RocketMQ's tools compute it, counts every unfinished message and no acknowledged one.
 *   B29 Each delivery that a consumer receives counts as an attempt, and none comes after the last. A message becomes a
 *       dead letter once, and only after its last attempt or at a consumer's request.
 *   B30 A pop by priority takes nothing from a queue while a higher one has a message that was stored before the pop
 *       was sent, and that no pop has taken. Only a corrupt message may be passed over.
 *
 * A consumer knows only the interval in which the leader has acted, so each rule assumes the moment in that interval
 * that is most favourable to the broker. Of the lease table the checker reads only, for B30, how far each queue was
 * taken.
 */
#ifndef TESTS_SIM_POP_HISTORY_H
#define TESTS_SIM_POP_HISTORY_H

#include "common/protocol/pop.h"
#include "tests/sim/checks/topic_history.h"

#define POP_ATTEMPTS 4u /* Each group has this less 1 as its retryMaxTimes. */

/* This describes a pop that has returned messages. */
struct pop_receipt {
    uint64_t pop_number; /* No other pop has this number. */
    uint64_t sent_us, invisible_ms;
    bool is_by_priority;
};

/* Creates the history of the topic's group, which consumes in order or not. */
struct pop_history *pop_history_new(struct world *w, struct topic_history *topic, bool fifo);

/* Checks the lag that a request sent at `sent_us` is told now. */
void pop_history_check_lag(struct pop_history *h, uint64_t sent_us, uint64_t lag);
/* Checks a message that a consumer receives now, after so many earlier attempts. Returns the number of this
 * delivery. */
uint64_t pop_history_received(struct pop_history *h, const struct pop_receipt *receipt,
                              const struct topic_message *m, struct pop_handle handle,
                              uint32_t earlier_attempts);
/* Returns the message of a delivery. */
const struct topic_message *pop_history_message(const struct pop_history *h, uint64_t delivery);
/* Writes the current receipt handle of a delivery, and returns it. */
struct pop_handle pop_history_handle(const struct pop_history *h, uint64_t delivery,
                                     char text[POP_HANDLE_MAX]);
/* Records that an ack is sent now, which may ask for a dead letter. */
void pop_history_ack_sent(struct pop_history *h, uint64_t delivery, bool wants_dead_letter);
/* Records that an ack has succeeded. */
void pop_history_acked(struct pop_history *h, uint64_t delivery);
/* Records that a change of the invisible time is sent now. Any further one repeats it. */
void pop_history_change_sent(struct pop_history *h, uint64_t delivery, uint64_t invisible_ms);
/* Records that the change has succeeded, and has given the handle this pop time. */
void pop_history_changed(struct pop_history *h, uint64_t delivery, uint64_t pop_time_ms);
/* Records that the consumer gives the lease up. */
void pop_history_give_up(struct pop_history *h, uint64_t delivery);
/* Records until when the broker has to keep the lease, in place of what was known. */
void pop_history_hold_until(struct pop_history *h, uint64_t delivery, uint64_t until_us);

#endif
