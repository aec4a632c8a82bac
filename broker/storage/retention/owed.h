/*
 * owed.h - the messages that no deletion may take, as a survey (unread.h) has found them, and who holds how much.
 *
 * Offsets and positions are exact or too low. Bytes are estimated from samples. Loop thread.
 */
#ifndef BROKER_RETENTION_OWED_H
#define BROKER_RETENTION_OWED_H

#include "broker/state/light/light.h"
#include "broker/storage/retention/expiry.h"
#include "broker/storage/retention/unread_result.h"
#include "common/model/holders.h"
#include "dledger/archive/rows.h"

#define OWED_HOLDERS_MAX 10u
#define OWED_NONE        UINT64_MAX /* in the place of an offset or a position */

struct owed_sum {
    uint64_t messages, bytes;
    uint64_t progress; /* It changes when the holder reads on. */
};

struct holder {
    struct reader_name reader;
    enum holder_kind kind;
    struct owed_sum sum;
};

struct owed_topic {
    uint32_t uid, queue_count;
    uint64_t *from;     /* For each queue, all messages from this offset on are owed. It may be NULL. */
    dl_pos_t lite_from; /* the oldest owed message of its lite topics */
    uint64_t bytes, mean_bytes;
    struct { /* its largest holder */
        enum holder_kind kind;
        uint64_t bytes;
        char *group;
    } largest;
    UT_hash_handle hh;
};

struct owed {
    /* What is asked. */
    struct expiry expiry;
    bool keeps_unread; /* Otherwise only topics with a retention of their own hold messages. */
    dl_pos_t before;   /* The log is to be deleted before this position; 0 if it is not. */

    struct owed_topic *topics; /* a hash table */
    uint64_t bytes;
    dl_pos_t plain_from;       /* the oldest owed message of the plain light queues */
    dl_pos_t plain_local_from; /* the oldest of them in the log, where their topics are not known yet */
    uint64_t plain_bytes;
    struct holder largest_plain;
    struct rows positions; /* of all messages before `before` that are owed through a light queue, unsorted */
    bool has_new_plain;    /* The log still has one of those that a plain light queue names. */
    struct owed_hold {     /* a change of what a light queue holds */
        uint32_t topic_uid;
        uint64_t queue_id, offset;
        char *name;
    } *holds;
    uint32_t hold_count, hold_cap;

    struct holder holders[OWED_HOLDERS_MAX]; /* The largest comes first. */
    uint32_t holder_count;                   /* all of them, also those that are not listed */
    bool has_trials;
};

/* Frees what `o` has, which may be all zero, and begins an empty result. */
void owed_begin(struct owed *o, struct expiry expiry, bool keeps_unread, dl_pos_t before);
void owed_release(struct owed *o);

/* Returns NULL if nothing of the topic is owed. */
const struct owed_topic *owed_topic(const struct owed *o, uint32_t uid);
/* Returns the offset from which all of a queue is owed, or OWED_NONE. `topic` may be NULL. */
static inline uint64_t owed_from(const struct owed_topic *topic, uint32_t queue_id)
{
    return topic && topic->from && queue_id < topic->queue_count ? topic->from[queue_id] : OWED_NONE;
}
/* Returns the position of the oldest message that the topic may owe through a light queue, or OWED_NONE. */
dl_pos_t owed_light_from(const struct owed *o, const struct topic *t);

/* ---- for the survey ---- */

/* Returns the claim of a group that the query counts as a reader of the topic, or -1. `t` is as for claim_of. */
int unread_claim(const struct front *f, const struct unread_query *q, struct str group,
                 const struct topic *t);
/* A holder is owed the queue from this offset on. That is added to its sum. */
void owed_add_queue(struct owed *o, const struct topic *t, uint32_t queue_id, uint64_t offset,
                    struct owed_sum *sum);
/* Adds to a holder's sum the rows of a light queue from this offset on. */
void owed_count_light(const struct light_queue *q, uint64_t offset, struct owed_sum *sum);
/* Takes a light queue once, with the lowest offset of its holders or OWED_NONE. */
void owed_add_light(struct owed *o, const struct light_queue *q, uint64_t offset);
/* Lists a holder, unless it holds nothing. `t` is NULL for a plain light queue. */
void owed_add_holder(struct owed *o, const struct topic *t, const struct holder *holder);

#endif
