/* compare_messages.h - decides whether what the two sides have at some offsets of a queue is a difference. */
#ifndef MQMIGRATE_COMPARE_MESSAGES_H
#define MQMIGRATE_COMPARE_MESSAGES_H

#include "tools/mqmigrate/verify/comparison.h"

struct offset_span {
    const struct source_queue *queue;
    uint64_t from, to;
};

/* Both sides have a message at span.from. */
void compare_pair(struct comparison *c, struct offset_span span, const struct source_record pair[SIDES]);
/* Only `side` has these messages, before those of the other. */
void compare_head(struct comparison *c, struct offset_span span, enum side side, const struct message *last);
/* Only `side` has these messages, after those of the other. */
void compare_tail(struct comparison *c, struct offset_span span, enum side side, const struct message *first);

#endif
