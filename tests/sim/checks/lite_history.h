/*
 * lite_history.h - checks what is special about lite topics; pop_history.h checks their deliveries as those of FIFO
 * keys. The rules' numbers are those of tests/sim/README.md:
 *
 *   B31 A consumer gets only lite topics to which it has subscribed at some time during its pop. A confirmed change of
 *       subscriptions has taken effect, and lasts until the consumer's next one, or until another consumer takes an
 *       exclusive lite topic over.
 *   B32 A lite topic's offsets count its messages. They begin again at 0 only after retention has deleted all before.
 *
 * The order of the changes is that of their entries in the log.
 */
#ifndef TESTS_SIM_LITE_HISTORY_H
#define TESTS_SIM_LITE_HISTORY_H

#include "tests/sim/checks/topic_history.h"

/* Consumer 0 has the client id "0", and key 0 is the lite topic "0". */
#define LITE_CONSUMERS 3u

enum lite_model { LITE_SHARED, LITE_EXCLUSIVE, LITE_WILDCARD, LITE_MODELS };

struct lite_history *lite_history_new(struct world *w, struct topic_history *topic, enum lite_model model);
/* Checks a change that was sent at `sent_us`, and is confirmed now. */
void lite_history_confirmed(struct lite_history *h, uint32_t consumer, uint32_t key, bool subscribes,
                            uint64_t sent_us);
/* Returns true if the consumer subscribes to the lite topic now. */
bool lite_history_subscribes(const struct lite_history *h, uint32_t consumer, uint32_t key);
/* Checks a message that a pop from `sent_us` gets now, with this offset in its lite topic. */
void lite_history_received(struct lite_history *h, uint32_t consumer, const struct topic_message *m,
                           uint64_t offset, uint64_t sent_us);

#endif
