/*
 * rewrite.h - replaces neighbouring objects of a series with one that has only what is still wanted. That is how
 * messages expire, deleted topics go, topics are compacted and small objects are merged. It reads the run tables
 * first, and uploads nothing if all or nothing is wanted. It blocks.
 */
#ifndef BROKER_ARCHIVE_REWRITE_H
#define BROKER_ARCHIVE_REWRITE_H

#include "broker/storage/archive/base/key_map.h"
#include "broker/storage/archive/publisher.h"

/* A topic that exists. Those without a row are deleted. */
struct live_topic {
    uint64_t uid;
    uint64_t begin;
    struct {
        uint64_t series, to;
    } expired; /* its oldest object if that has expired; else `to` is 0 */
};

struct rewrite {
    struct change change; /* first */
    enum rewrite_kind {
        REWRITE_DROP,   /* No topic needs the inputs, which are not even read. */
        REWRITE_EXPIRE, /* The one input expires for the topics whose `expired` it is. */
        REWRITE_PURGE,  /* Messages of deleted topics are removed. */
        REWRITE_SKIP,   /* The purge passes over a damaged input. */
        REWRITE_COMPACT,
        REWRITE_MERGE,
    } kind;
    struct rows inputs;        /* of struct archive_object */
    const struct rows *topics; /* of struct live_topic */
    dl_pos_t purged_from;
    const struct key_map *keys; /* for REWRITE_COMPACT */

    struct change_contents contents;
    uint32_t failed_input; /* after a failure; UINT32_MAX if none is to blame */
};

/* Returns true if the rewrite takes the topic's messages out of its input. */
bool rewrite_expires(const struct rewrite *r, const struct live_topic *topic);
/* Pass it to task_start as `run`. It leaves the entry in the change. */
int rewrite_run(struct task *task);

#endif
