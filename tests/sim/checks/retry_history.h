/*
 * retry_history.h - checks what becomes of the messages that a group of pull consumers sends back. The rule
 * (tests/sim/README.md):
 *
 *   B37 A send-back makes at most one copy, and exactly one if it is confirmed. The copy has one attempt more. After
 *       RETRIES_MAX retries it is a dead letter at once. Otherwise it comes into the retry topic once, whatever
 *       retention deletes meanwhile, and not before the delay of its level is over.
 */
#ifndef TESTS_SIM_RETRY_HISTORY_H
#define TESTS_SIM_RETRY_HISTORY_H

#include "tests/sim/checks/topic_history.h"

#define RETRIES_MAX       2u
#define RETRY_FIRST_LEVEL 3u /* Each further retry has the next delay level. */

struct retry_history *retry_history_new(struct world *w, struct topic_history *topic);
/* Returns the name of the group's retry topic. */
const char *retry_history_topic(const struct retry_history *h);
/* These record that a message, which has had so many retries, is sent back now; and that this is confirmed. */
void retry_history_sent_back(struct retry_history *h, uint64_t number, uint32_t retries);
void retry_history_confirmed(struct retry_history *h, uint64_t number, uint32_t retries);

#endif
