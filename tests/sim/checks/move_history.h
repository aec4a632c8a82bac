/*
 * move_history.h - what must hold of a static topic whose queues move between groups (tests/sim/README.md):
 *
 *   S1  at no time do two groups take sends for a logical queue
 *   S2  a logical queue has each acknowledged message once, in its producer's order, and at the acknowledged offset
 *   S3  a consumer gets exactly these messages at these offsets, whichever group it asks and however often they move
 *   S4  once faults end, each move finishes, all groups know the owners, and each queue takes sends and can be read
 *
 * A repeated send may be stored again only if the group of its first copy does not answer the owner's question about
 * it, or has left the owner's latest question unanswered at most 1.5 s before (broker/cluster/static/deduplication.c).
 *
 * The checker keeps its own list of each queue's messages, from the groups' committed entries.
 */
#ifndef TESTS_SIM_MOVE_HISTORY_H
#define TESTS_SIM_MOVE_HISTORY_H

#include "tests/sim/checks/monitors.h"
#include "tests/sim/world/cluster.h"

#define SIM_STATIC_TOPIC  "static"
#define SIM_STATIC_QUEUES 3u
#define STATIC_MOVES_MAX  100u /* that are asked for in a run */

/* Sets c->moves, which lasts as long as the cluster. */
void move_history_start(struct sim_cluster *c);

/* Each queue has one producer, who numbers its messages from 0. The body is the number, as 8 bytes in little-endian
 * order. `group` has acknowledged this one. */
void move_history_acked(struct move_history *h, uint32_t group, uint32_t queue, uint64_t number,
                        uint64_t offset, bool is_repeat);
/* A pull from `offset` has brought these messages, whose offsets lack `delta`, and says to go on at `next`. */
void move_history_pulled(struct move_history *h, uint32_t queue, uint64_t offset, struct str messages,
                         uint64_t delta, uint64_t next);
/* Returns the offset behind the queue's last message. */
uint64_t move_history_end(const struct move_history *h, uint32_t queue);

/* Returns true, and the cause, while a move is unfinished or a group does not know of it. */
bool move_history_is_waiting(const struct move_history *h, char why[MONITOR_TEXT_MAX]);

#endif
