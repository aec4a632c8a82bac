/* topic_waiting.h - reads a topic's timers and undecided transactions from a history that has ended. It blocks. */
#ifndef BROKER_RECOVERY_TOPIC_WAITING_H
#define BROKER_RECOVERY_TOPIC_WAITING_H

#include "tools/mqrecover/topic_source_types.h"

/* A waiting message of any topic. `position` is where it was stored first. A transaction has the due_ms 0. */
struct waiting_row {
    uint64_t lies_at, size, position, due_ms;
};

/* Adds the messages that wait in the source's state to `rows`, and visits those of the topic in the order in which they
 * are due. */
int topic_waiting_read(const struct topic_source *source, struct rows *rows, struct err *err) MUSTCHECK;

#endif
