/* lost_line.h - writes a lost message as a line of JSON (docs/internals/formats/message-lines.md). */
#ifndef BROKER_RECOVERY_LOST_LINE_H
#define BROKER_RECOVERY_LOST_LINE_H

#include "common/protocol/message.h"

struct lost_message {
    struct message m; /* as it is to be sent again */
    const char *broker;
    const char *transaction; /* "committed", "undecided" or NULL */
    uint64_t entry, position;
    int64_t logical_id;     /* of a static topic's queue, or -1 */
    uint64_t commit_ms;     /* of a committed transaction, or 0 */
    uint64_t fork_position; /* The two sites share no entry from here on. It is 0 if that is not known. */
    uint64_t promotion_ms;  /* It is 0 unless the promoted site has all entries before fork_position. */
};

/* Returns the line, with its line feed. */
struct buf *lost_line(const struct lost_message *lost);

#endif
