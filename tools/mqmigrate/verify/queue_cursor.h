/* queue_cursor.h - reads ranges of queues from one broker, several at a time, without changing anything there. */
#ifndef MQMIGRATE_QUEUE_CURSOR_H
#define MQMIGRATE_QUEUE_CURSOR_H

#include "tools/mqmigrate/live/master.h"

/* A zeroed cursor is at its end. */
struct queue_cursor {
    const struct source_queue *queue;
    uint64_t offset, end;
    bool can_pull;    /* If false, messages are looked up by position, which needs no read permission. */
    bool has_expired; /* The broker has deleted the message at `offset`. */

    /* The rest is private. */
    bool has_position;
    uint64_t position;
    struct buf *messages;
    uint32_t at;
};

/* Afterwards each cursor has a message, has expired, or is at its end. */
int queue_cursors_fill(struct master *broker, struct queue_cursor *cursors, uint32_t count,
                       struct err *err) MUSTCHECK;
bool queue_cursor_has_message(const struct queue_cursor *cursor);
/* Takes that message, which is lent until the next fill. */
struct source_record queue_cursor_next(struct queue_cursor *cursor);
void queue_cursor_release(struct queue_cursor *cursor);

#endif
