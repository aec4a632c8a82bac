/*
 * harvest.h - the messages for one answer to a pull. Called by pull.c; loop thread.
 *
 *   index rows --> filter --> bytes --> filter --> done
 *     ^                                   |
 *     '------ SQL: too few have passed ---'
 *
 * Tags are mostly decided by the index, so one round fills the answer. An SQL condition needs the message itself and
 * may be slow: it is judged in pieces (common/runtime/pieces.h), and in further rounds until the answer is full or a
 * limit is reached. Follows RocketMQ's DefaultMessageStore.getMessage.
 */
#ifndef BROKER_FRONT_HARVEST_H
#define BROKER_FRONT_HARVEST_H

#include "broker/messaging/groups/crop.h"
#include "broker/pipeline/context/context.h"
#include "broker/pipeline/filter/filter.h"

struct group_progress;
struct shared_read;

#define HARVEST_ROWS_MAX 4096u /* looked at for one answer; then its client is told to go on from there */
#define HARVEST_DISK_MS  20u   /* Then a round that needs the read worker is the last. */

struct harvest_order {
    struct str group, topic;     /* with a NUL behind them; lent until `done` */
    const struct filter *filter; /* lent as well */
    uint32_t topic_uid, queue_id;
    uint64_t from, end;          /* offsets from..end-1 exist */
    uint64_t unmatched_to;       /* The filter is known to drop all from `from` to just before this. */
    uint32_t count_max;          /* 1 to HARVEST_ROWS_MAX */
    struct client_handle handle; /* of the client, if it is connected to this replica */
    uint64_t client;             /* pending_client */
    size_t pull_bytes;           /* memory that the pull takes, with its request and its filter */
    bool skips_acknowledged;     /* What the group has acknowledged by POP is dropped. */
    bool keeps_skipped;          /* Otherwise what an operator has skipped for the group is dropped. */
    /* Unless this is NULL, the crop's body may be shared with other orders, and must not be changed. */
    struct shared_read *shared_read;
    void (*done)(void *arg, const struct crop *crop);
    void *arg;
};

/* Keeps the newest small crop that was unfiltered and came from memory. A new message wakes the pulls of all groups in
 * a row, and they ask for the same. */
struct shared_read *shared_read_new(void);
void shared_read_free(struct shared_read *shared);

/* Calls `done` once, from within or later. */
void harvest_start(const struct front *f, const struct group_progress *group_progress,
                   const struct harvest_order *order);

extern const struct module shared_read_module;

#endif
