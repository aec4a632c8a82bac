/*
 * stuck.h - the leader looks for stuck queues, counts them for monitoring, and names one in its log.
 *
 * A queue is stuck for a group when a message has waited in it for queueStuckMs, while the group was online and its
 * offset did not move; pop_progress.h has the rule for leases. It goes through all groups' offsets, in pieces, because
 * consumers behind Apache's proxy are no members. Loop thread.
 */
#ifndef BROKER_FRONT_STUCK_H
#define BROKER_FRONT_STUCK_H

#include "broker/pipeline/context/context.h"

struct group_progress;

/* Release it with free(), after pieces_release. */
struct stuck *stuck_new(const struct front *f, const struct group_progress *group_progress);

/* Once a second: begins a round when one is due. */
void stuck_look(struct stuck *s);
/* Sets how many lite groups are stuck. broker/messaging/lite/lag.c finds them. */
void stuck_note_lite_groups(struct stuck *s, uint32_t count);
/* Pairs of group and queue that the last round has found, and those lite groups. */
uint64_t stuck_count(const struct stuck *s);

extern const struct module stuck_module;

#endif
