/*
 * checkpoints.h - the messages that POP consumers have received and not acknowledged.
 *
 * RocketMQ commits the group's offset when it hands messages out, and appends a checkpoint that lists them. Checkpoints
 * and acknowledgements wait as timers, and reach the revive topic when the invisible time ends. The revive service then
 * copies what is unacknowledged to a retry topic (pop_retries.h).
 */
#ifndef MQMIGRATE_CHECKPOINTS_H
#define MQMIGRATE_CHECKPOINTS_H

#include "tools/mqmigrate/import/tables.h"

/* The names are lent until the next change of the checkpoints. */
struct unacknowledged {
    struct str topic, group;
    uint32_t queue_id, deliveries;
    uint64_t offset, pop_ms, visible_ms;
    uint64_t position; /* The checkpoint is the first record from here on. */
};

struct checkpoints;
struct checkpoints *checkpoints_new(struct job *job);
void checkpoints_free(struct checkpoints *c);

/* Takes the log's next record, of any topic. It begins at job->position. */
void checkpoints_read(struct checkpoints *c, const struct message *m);
/* Drops what has been revived, also in the records that follow. */
void checkpoints_apply_progress(struct checkpoints *c, const struct service_progress *progress);
/* Returns the message after `previous`, or the first one for NULL. */
const struct unacknowledged *checkpoints_next(const struct checkpoints *c,
                                              const struct unacknowledged *previous);
/* Reading the log from this position on gives the same messages again. It is UINT64_MAX if there are none. */
uint64_t checkpoints_replay_from(const struct checkpoints *c);

#endif
