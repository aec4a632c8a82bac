/*
 * appender.h - the leader turns the next stretch of the log into objects.
 *
 *   collect its rows (stretch.h) --> copy its bytes --> upload an object for each series --> publish
 *
 * A stretch is taken when it has archiveObjectBytes, when retention waits for it, or after archiveIntervalMs.
 * Loop thread.
 */
#ifndef BROKER_ARCHIVE_APPENDER_H
#define BROKER_ARCHIVE_APPENDER_H

#include "broker/storage/archive/publisher.h"

/* Zero it, and set `publisher`. */
struct appender {
    struct publisher *publisher;
    dl_pos_t next;       /* The next stretch begins here. */
    uint32_t count;      /* of stretches being uploaded or published */
    uint64_t generation; /* in which they were begun; 0 after a failure */
    bool is_collecting, may_skip;
    uint64_t last_ms, rest_until_ms;
    struct buf *spare; /* The last object's buffer, or NULL. The appender's owner frees it. */
};

void appender_look(struct appender *p);

#endif
