/*
 * monitors.h - the checkers of a run's workloads (clients/workloads.h). Each watches the entries that are committed,
 * and says what is still to happen before the run may end.
 */
#ifndef TESTS_SIM_MONITORS_H
#define TESTS_SIM_MONITORS_H

#include "common/protocol/message.h"
#include "dledger/node.h"
#include "tests/sim/world/world.h"

#define MONITOR_TEXT_MAX 200

/* Each function may be NULL. */
struct monitor_ops {
    /* `r` is the first replica to apply `e`, which has had an effect and is no message of SIM_TOPIC. */
    void (*on_apply)(void *self, struct replica *r, const struct dl_entry *e);
    /* Returns true, and writes a sentence that begins with the rule's number, if something is still to happen. */
    bool (*is_waiting)(void *self, char why[MONITOR_TEXT_MAX]);
    void (*release)(void *self);
};

/* Returns the zeroed memory of a new monitor. It lasts as long as the world. */
void *monitor_new(struct world *w, const struct monitor_ops *ops, size_t bytes);
/* Tells all monitors, the oldest first. */
void monitors_on_apply(struct world *w, struct replica *r, const struct dl_entry *e);
/* Returns true, and the cause, if any monitor waits. */
bool monitors_are_waiting(struct world *w, char why[MONITOR_TEXT_MAX]);
/* Releases all monitors, before world_release. */
void monitors_release(struct world *w);

/* Finds the messages that entries bring to one queue, whatever kind of entry they are. */
struct queue_watch {
    const char *topic;
    uint32_t queue;
    uint64_t end; /* The messages before this offset have been found. */
};

/* Call it in on_apply until it returns false. Sets *m, with offset and position, to the queue's next new message. */
bool queue_watch_next(struct queue_watch *watch, struct world *w, struct replica *r, const struct dl_entry *e,
                      struct message *m);

#endif
