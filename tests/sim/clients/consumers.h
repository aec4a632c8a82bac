/*
 * consumers.h - a consumer for each queue, which pulls with long polling from any replica and commits its offset; and
 * an observer at each replica, which asks for the ends of queues and for committed offsets. The rules are in history.h.
 */
#ifndef TESTS_SIM_CONSUMERS_H
#define TESTS_SIM_CONSUMERS_H

#include "tests/sim/world/world.h"

/* Given back with free(). */
struct consumers *consumers_start(struct world *w);
/* The next pull of each goes back to the last message that begins before this position of the log. */
void consumers_read_again(struct consumers *all, dl_pos_t position);
/* A replica was elected: another one may still think that it leads. */
void consumers_on_elected(struct consumers *all, dl_peer_t leader);
/* Returns true if each has read its queue to the end. */
bool consumers_are_settled(const struct consumers *all);

#endif
