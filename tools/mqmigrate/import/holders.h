/* holders.h - who will hold messages after a migration: LedgerMQ keeps unread messages that RocketMQ lets expire. */
#ifndef MQMIGRATE_IMPORT_HOLDERS_H
#define MQMIGRATE_IMPORT_HOLDERS_H

#include <stdio.h>

#include "common/base/bytes.h"

/* Zeroed memory is empty. */
struct holders {
    struct holder_row *table;
};

/* Adds the unread messages of one queue. `group` is empty for dead letters and given-up transactions. `is_behind` says
 * that the group's offset lies before the queue's first message. RocketMQ's own groups are left out. */
void holders_add(struct holders *h, struct str group, struct str topic, uint64_t unread, bool is_behind);
/* Prints those that have unread messages, the largest first; nothing if there are none. */
void holders_print(struct holders *h, FILE *out);
void holders_release(struct holders *h);

#endif
