/*
 * census.h - all topics, queues, consumer groups and offsets of a cluster, kept up to date by the records of
 * STATS_CHANGES (common/protocol/changes.h). summary.h says what the numbers mean. No I/O; one thread.
 *
 *     topic --- share     the topic's queues at one broker group (a source)
 *       |
 *     reading --- reader  how far the group is on one share: a bookmark for each queue
 *       |
 *     group
 *
 * A *reading* is one consumer group on one topic. If group G reads topic T, which has 4 queues at each of 2 broker
 * groups, there are 2 sources, 2 shares, 1 reading, 2 readers and 8 bookmarks.
 *
 * Records overwrite what is there, and what a source no longer mentions goes at the end of its pass. So lists are never
 * half empty while a pass begins anew. What does not fit into max_bytes is left out, and the source is `incomplete`.
 *
 * Only census.c writes these structs, unless a member says otherwise. They are lent until the next record.
 */
#ifndef CLIENT_ADMIN_CENSUS_H
#define CLIENT_ADMIN_CENSUS_H

#include <sys/queue.h>

#include "common/base/table.h"
#include "common/protocol/diagnosis.h"

/* A broker group. Begins zeroed, and stays where it is until census_forget or census_release. */
struct source {
    /* Set by its owner. */
    const char *name;
    const char *why; /* its numbers do not count, for this reason; NULL: they do */

    uint64_t now_ms; /* of its last page, by its own clock */
    struct patience patience;
    bool row_by_row; /* see CHANGE_BEGIN */
    bool has_retention, has_archive;
    uint32_t log_hours, archive_hours;
    bool incomplete;
    bool anew;              /* the pass under way reports all, not only changes */
    uint32_t pass, edition; /* count the passes, and those that began anew */
};

struct queue_facts {
    uint64_t min, max, newest_ms;
    uint32_t waiting; /* see CHANGE_QUEUE */
    float lately;     /* a decaying count of new messages, by which the topic's rate is shared out */
};

struct share {
    struct share *next; /* by the name of the source */
    const struct source *source;
    struct queue_facts *queues; /* NULL: all are empty */
    uint64_t told_ms;           /* by the source's clock; 0: only the name is known */
    uint32_t queue_count, edition, version;
    uint32_t traits, kept_minutes; /* see CHANGE_TOPIC */
    float rate, mean_bytes;        /* rate: a second, in the minute before told_ms */
};

struct bookmark {
    struct place place;
    char *client, *lock_holder; /* or NULL */
};

/* Bookmarks take most of max_bytes. The fields of a place from `settled` on are usually 0, and then take no memory. */
struct stored_bookmark {
    char *client, *lock_holder;                    /* or NULL */
    uint8_t head[offsetof(struct place, settled)]; /* private; see census_bookmark */
    void *tail;                                    /* private; NULL if all its fields are 0 */
};

struct reader {
    struct reader *next;
    const struct share *share;
    uint32_t version; /* of the share, when this was last mentioned */
    float rate;
    struct watch *watches;              /* private */
    struct stored_bookmark bookmarks[]; /* one for each queue of the share */
};

/* Who has last said that something exists, and in which of its passes or editions. */
struct mention {
    const struct source *source; /* NULL: nobody does */
    uint32_t when;
};

struct reading {
    struct census_topic *topic; /* these two are the key */
    struct census_group *group;
    struct reader *readers;
    struct mention subscribed;
    LIST_ENTRY(reading) of_topic, of_group;
    UT_hash_handle hh;
};

struct census_topic {
    struct share *shares;
    LIST_HEAD(, reading) readings;
    uint64_t wanted_ms; /* for the owner: when somebody last looked at it */
    UT_hash_handle hh;
    uint8_t type; /* enum topic_type */
    char name[];
};

struct census_group {
    LIST_HEAD(, reading) readings;
    struct mention online, set_up;
    uint32_t members;
    bool broadcasting, differing, paused;
    UT_hash_handle hh;
    char name[];
};

/* Begins zeroed but for max_bytes. The tables are walked by hh.next. */
struct census {
    size_t max_bytes, bytes;
    struct census_topic *topics;
    struct census_group *groups;
    struct reading *readings;
};

/* Where in a page we are. Begins with `census` and `source`, the rest zeroed. */
struct census_page {
    struct census *census;
    struct source *source;
    struct census_topic *topic;
    struct share *share;
    struct reader *reader;
    struct stored_bookmark *bookmark;
    struct census_group *group;
    bool share_is_new;
};
/* A change_sink for a struct census_page. Records that belong to nothing are passed over; it never fails. */
int census_add(void *page, const struct change *c);
void census_forget(struct census *c, struct source *s);
void census_release(struct census *c);

/* NULL: there is none. */
struct census_topic *census_topic(const struct census *c, struct str name);
struct census_group *census_group(const struct census *c, struct str name);
struct share *census_share(const struct census_topic *t, const struct source *s);
struct reader *census_reader(const struct reading *r, const struct share *share);
/* The retry or dead-letter topic of a group: `prefix` is RETRY_PREFIX or DLQ_PREFIX. */
struct census_topic *census_topic_of(const struct census *c, const char *prefix,
                                     const struct census_group *g);
/* `reader` NULL: the bookmark of a group that has no offsets on the share. */
struct bookmark census_bookmark(const struct share *share, const struct reader *reader, uint32_t queue_id);

#endif
