/*
 * books.h - the counts of an audit, by topic and by the minute in which messages were born: what clients have reported
 * (client/telemetry/tally_record.h), and what lies in the log. reconcile.h fills the books, verdict.h compares the
 * two sides.
 *
 *   topic --- minute --- bin      the sends of some producers, and the stored copies of these messages
 *     |
 *   group --- minute              what one consumer group has done with the messages of that minute
 *
 * No message is kept, only counts. No I/O; one thread.
 */
#ifndef CLIENT_ADMIN_BOOKS_H
#define CLIENT_ADMIN_BOOKS_H

#include "client/message/wire.h"
#include "client/telemetry/tally_record.h"
#include "common/base/table.h"

#define BOOKS_MINUTES_MAX (7 * 24 * 60)
#define BOOKS_MAX_BYTES   (256u << 20)
#define BOOKS_UNCOUNTED   TALLY_BINS /* the bin of messages whose producers do not count */

/* One run of a client, from its start to its end, as its newest report says. */
struct books_client {
    int64_t life, sequence, next_ms, uncounted;
    int64_t born_ms, store_ms; /* of that report: by the client's clock, and by the broker's */
    int64_t missed;            /* reports that were acknowledged, as later ones say, and are not in the log */
    UT_hash_handle hh;
    char id[];
};

/* A client has reported about a topic, in whatever minute. */
struct books_part {
    struct books_part *next;
    const struct books_client *client;
    uint64_t bins; /* bit i: it has counted sends of bin i */
};

/* A message with a delay or in a transaction is stored more than once: first where it waits, then in its topic. */
enum books_copy {
    COPY_DIRECT,    /* in the topic, and has never waited */
    COPY_HALF,      /* of a transaction, before the decision */
    COPY_COMMITTED, /* what the commit has made of that: in the topic, or parked */
    COPY_PARKED,    /* stored to wait for its time */
    COPY_RELEASED,  /* in the topic, after that */
    /* Each of the next is a part of one of the counts above. */
    COPY_UNDECIDED,
    COPY_GIVEN_UP,
    COPY_COMMITTED_PARKED,
    COPY_NOT_DUE, /* of those parked: all but timers whose time is long over */
    COPY_KINDS
};

struct books_bin {
    struct books_bin *next;
    uint32_t number;
    int64_t told[TALLY_COUNTS], copies[COPY_KINDS];
    const struct books_client *spooler, *failer, *sender; /* the last who has reported such sends; or NULL */
};

struct books_group_minute {
    int64_t told[TALLY_COUNTS];
    /* In the topic, and not known to be filtered out; of these, below the group's offset. */
    int64_t wanted, passed;
    /* Retries: stored to wait; in the retry topic after that; sent to it directly; of these two, not passed yet. */
    int64_t parked, released, direct, unpassed;
    int64_t dead, resent; /* dead letters; of these, given back by `mqadmin dlqResend` */
};

struct books_group {
    struct books_group_minute **minutes; /* from the first of the audit; NULL where there is nothing */
    struct books_part *members;          /* those that report */
    /* What they subscribe to. Empty: nobody says, they differ, or it is an SQL condition. */
    char tags[TALLY_NAME_MAX + 1];
    bool has_offsets;
    int64_t offset; /* set by the caller of books_add_queued: the group's in that queue, or -1 */
    /* The same for a POP group: its cursor, or 0, and its leases' ascending offsets, which the books free. */
    int64_t cursor, *leases;
    uint32_t lease_count;
    UT_hash_handle hh;
    char name[];
};

struct books_topic {
    struct books_bin **minutes; /* a list for each, from the first of the audit */
    struct books_part *producers;
    struct books_group *groups;
    UT_hash_handle hh;
    char name[];
};

/* The caller sets the first part, whose texts are lent, and leaves the rest zero. Tables are walked by hh.next. */
struct books {
    int64_t first_minute;
    uint32_t minutes;                    /* 1 to BOOKS_MINUTES_MAX */
    const char *only_topic, *only_group; /* or NULL */
    int64_t now_ms;

    struct books_topic *topics;
    struct books_client *clients;
    int64_t ahead_ms;     /* by so much the fastest clock of a client is ahead of the brokers' */
    int64_t forgotten_ms; /* set by the caller: messages that were stored earlier may be gone */
    int64_t unreadable;   /* reports */
    bool full;            /* BOOKS_MAX_BYTES is reached, and something was left out */
    /* private */
    struct books_row *rows;
    struct books_run *runs;
    void **blocks;
    uint32_t block_count, block_cap;
    size_t bytes;
};

/* Find, or add. NULL: it is not wanted, or the books are full. */
struct books_topic *books_topic(struct books *b, struct str name);
struct books_group *books_group(struct books *b, struct books_topic *t, struct str name);

/* Reports come first: they name the topics, and the tags of groups. Other topics and minutes are ignored. */
void books_add_report(struct books *b, const struct stored *m);
/* A message of one of the topics in which messages wait (common/protocol/codes.h). `undecided`: it is such a half
 * message. */
void books_add_waiting(struct books *b, const struct stored *m, bool undecided);
void books_add_queued(struct books *b, struct books_topic *t, const struct stored *m);
/* A message of the group's retry topic, which it has `passed` or not; one of its dead letters. */
void books_add_retry(struct books *b, struct str group, const struct stored *m, bool passed);
void books_add_dead(struct books *b, struct str group, const struct stored *m, bool resent);

void books_sort(struct books *b); /* topics and groups by name */
void books_release(struct books *b);

#endif
