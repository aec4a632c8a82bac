/*
 * precedence.h - after a topic has got another number of queues (broker/state/tables/resizes.h), a key has its older
 * messages in one queue and its newer ones in another. A group that consumes in order is given a message only when it
 * has committed all that lies before it in the log in the queues from which its key may have come:
 *
 *   4 -> 16   queues 5, 9 and 13 wait for queue 1           16 -> 4   queue 1 waits for 5, 9 and 13
 *
 * With a consistent hash (grpcMessageGroupPlacement), queues 4 to 15 wait for all of 0 to 3, or the other way round.
 * A queue that is waited for never waits itself. Called by pull.c; loop thread.
 */
#ifndef BROKER_FRONT_PRECEDENCE_H
#define BROKER_FRONT_PRECEDENCE_H

#include "broker/messaging/consume/guard.h"

struct group_progress;

struct row_name {
    uint32_t queue_id;
    uint64_t offset;
};

/* A pull wants the offsets from..*end-1, which exist. *end falls to the first that has to wait, perhaps to `from`.
 * ERR_AGAIN: load the index row *missing of the same topic, and ask again. */
int precedence_limit(const struct group_progress *group_progress, const struct offset_name *q, uint64_t from,
                     uint64_t *end, struct row_name *missing) MUSTCHECK;
/* The same for a FIFO pop, whose group consumes in order without queue locks, and for a follower. */
int precedence_limit_ordered(const struct group_progress *group_progress, const struct offset_name *q,
                             uint64_t from, uint64_t *end, struct row_name *missing) MUSTCHECK;

#endif
