/* young.h - tells whether a group without an offset pulls or pops a queue from its beginning. Loop thread. */
#ifndef BROKER_CONSUME_YOUNG_H
#define BROKER_CONSUME_YOUNG_H

#include "broker/pipeline/context/context.h"

/* Returns 0 if the topic is compacted, or the queue still has its very first message and that is young. Returns
 * ERR_AGAIN if the index row 0 must be loaded first, and otherwise ERR_NOT_FOUND. */
int young_check_queue(const struct front *f, struct str topic, uint32_t queue_id) MUSTCHECK;

/* Returns true if a group without an offset must get all messages, whatever its consumeFromWhere says. */
bool group_reads_whole_queue(const struct front *f, struct str topic, struct str group);
/* Only a push consumer's heartbeat tells. Java's pull consumers name the last offset, whatever they were set to. */
bool group_starts_at_the_end(const struct clients *table, struct str group);

#endif
