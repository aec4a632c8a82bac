/*
 * passed_over.h - counts the messages that a clustering group misses because its members have different filters.
 *
 * A queue has one reader. What its filter drops, nobody in the group gets, although another member asks for it. Tags
 * are compared by their hashes, and an SQL condition is taken to ask for everything. The leader's loop thread.
 */
#ifndef BROKER_CONSUME_PASSED_OVER_H
#define BROKER_CONSUME_PASSED_OVER_H

#include "broker/messaging/consume/harvest.h"
#include "broker/messaging/stats/pulls.h"

struct group_progress;

/* Returns true if the group's members have different filters on the topic. */
bool passed_over_is_possible(const struct group_progress *group_progress, struct str group, struct str topic);
/* Counts what a filtered pull has dropped between the offset `from` and the end of its crop. */
void passed_over_note(const struct group_progress *group_progress, struct group_queue q, uint64_t from,
                      const struct crop *crop);
/* Sets p->passed_over and p->passed_over_ms if the queue has messages to report. */
void passed_over_describe(const struct group_progress *group_progress, struct group_queue q, struct place *p);
/* Ends the report on a queue, because an operator has reset its offset. */
void passed_over_forget(const struct group_progress *group_progress, struct group_queue q);

#endif
