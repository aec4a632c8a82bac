/*
 * matching.h - finds out who wants the messages of a read, while the filters of a group differ.
 * SQL conditions are evaluated to their end, in pieces, so that the loop does not wait. Loop thread.
 */
#ifndef BROKER_POP_MATCHING_H
#define BROKER_POP_MATCHING_H

#include "broker/messaging/consume/harvest.h"
#include "broker/messaging/pop/dispatcher.h"
#include "common/protocol/pop.h"

enum filter_verdict { WANTED_BY_NOBODY, WANTED_BY_OTHERS, WANTED_BY_POP, NOT_EVALUATED };

struct matching;

/* Returns the matching for one round, with the pop's filter and those that its group has now. Returns NULL if the
 * pop's filter alone decides. */
struct matching *matching_new(const struct pop *pop);
/* Frees it. NULL is allowed. */
void matching_free(struct matching *m);
/* Evaluates a read of at most POP_BULK_MAX messages, and passes it on to `done`, from within or later. `done` may free
 * the matching. Once the pop has a message and much work was done, the rest stays NOT_EVALUATED. */
void matching_start(struct matching *m, const struct crop *crop,
                    void (*done)(void *arg, const struct crop *crop), void *arg);
/* Returns the verdict on the message of the last read that has this queue offset. */
enum filter_verdict matching_verdict(const struct matching *m, uint64_t offset);

#endif
