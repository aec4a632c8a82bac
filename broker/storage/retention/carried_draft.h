/*
 * carried_draft.h - chooses the messages of the next carried object: from the index for a stretch of the log, or from
 * the carried objects that it replaces.
 *
 * It takes every message from each queue's minimum offset on. The exception is a parent of light queues: its messages
 * that nobody is owed are left out, which leaves gaps in its offsets, as compaction does. Leader; loop thread.
 */
#ifndef BROKER_RETENTION_CARRIED_DRAFT_H
#define BROKER_RETENTION_CARRIED_DRAFT_H

#include "broker/storage/retention/deletion_order.h"
#include "broker/storage/retention/index/offset_loader.h"
#include "dledger/archive/object.h"

/* What an object adds to a topic's carried messages, or its replacement removes. */
struct carried_change {
    uint64_t uid, bytes, count;
};

struct carried_draft {
    const struct deletion_order *order;
    dl_pos_t from, to;
    struct object_draft object; /* The `at` of a message from the index is not set. */
    struct rows changes;        /* of struct carried_change, by uid */
    uint64_t bytes;
    dl_pos_t lowest, highest; /* of the messages' positions */
    bool has_offsets;         /* Some range is not empty, so the object is needed. */
    /* How far the index has been read. */
    uint32_t topic_uid, queue_id;
    bool is_in_queue;
    struct queue_range range;
};

/* Frees what `d` has, which may be all zero, and begins an empty draft. */
void carried_draft_begin(struct carried_draft *d, const struct deletion_order *order, dl_pos_t from,
                         dl_pos_t to);
void carried_draft_release(struct carried_draft *d);

/* Takes some rows of the index, or goes to the next queue. Returns ERR_NOT_FOUND after the last topic, or what the
 * loader returns. */
int carried_draft_collect(struct carried_draft *d, struct offset_loader *loader) MUSTCHECK;
/* Takes what is still kept of earlier objects. Their runs and messages are sorted by queue, and then by offset. */
void carried_draft_select(struct carried_draft *d, const struct rows *runs, const struct rows *messages);

#endif
