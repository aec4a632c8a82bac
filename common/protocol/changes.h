/*
 * changes.h - the records of an answer to STATS_CHANGES <-> bytes (docs/internals/formats/stats.md). No I/O; any
 * thread.
 *
 *     BEGIN  { GONE | SETUP }...  { TOPIC  QUEUE...  { READER  { PLACE [LOCK] }... }... }...
 *            SETUP...  { GROUP  WISH... }...  END
 *
 *     struct rd page = rd_of(body.p, body.len);
 *     struct change c;
 *     while (change_read(&page, &c) == 0 && c.kind != CHANGE_END)
 *         ...
 *
 * Times are milliseconds since 1970 by the leader's clock; 0: none. Rates: messages per 1000 s in the last minute.
 */
#ifndef COMMON_CHANGES_H
#define COMMON_CHANGES_H

#include "common/base/buf.h"
#include "common/base/err.h"

#define CHANGE_NUMBERS  27u
#define CHANGE_NAME_MAX 400u

/* With what the record's name is. Readers pass over kinds that they do not know. */
enum change_kind {
    CHANGE_BEGIN = 1,
    CHANGE_TOPIC,  /* the topic. What follows replaces all that was known of it */
    CHANGE_QUEUE,  /* none; queues that never had a message are left out */
    CHANGE_READER, /* a group that has offsets on the topic */
    CHANGE_PLACE,  /* the client of that group which pulled the queue last, or empty */
    CHANGE_GROUP,  /* a consumer group that is online; the last page has all of them */
    CHANGE_END,    /* the cursor for the next request */
    CHANGE_LOCK,   /* the client that holds the lock on the queue of the PLACE before */
    CHANGE_WISH,   /* a topic to which the GROUP before subscribes, and on which it may have no offsets */
    CHANGE_SETUP,  /* a consumer group that was made, changed or deleted; all, in a pass that begins anew */
    CHANGE_GONE,   /* a topic that was deleted. A new one of this name may follow */
    CHANGE_KINDS
};

enum topic_type {
    TYPE_NORMAL,
    TYPE_FIFO,
    TYPE_DELAY,
    TYPE_TRANSACTION,
    TYPE_RETRY,
    TYPE_DLQ,
    TYPE_SYSTEM,
    TOPIC_TYPES
};
/* `attributes`: the topic's as JSON, or only the value of message.type. */
enum topic_type topic_type_of(struct str name, bool system, bool ordered, struct str attributes);

/* These bits tell what a topic is besides its type. */
enum topic_trait {
    TRAIT_STATIC = 1 << 0,
    TRAIT_COMPACTED = 1 << 1,
    TRAIT_LITE = 1 << 2,
    TRAIT_PRIORITY = 1 << 3,
    TRAIT_MIXED = 1 << 4,
    TRAIT_ARCHIVED = 1 << 5, /* If its broker group has an archive, that takes its messages. */
};
/* Returns the traits that follow from a topic's attributes, which may be NULL. */
struct json;
uint32_t topic_traits_of(const struct json *attributes);

/* How far a group is on one queue. */
struct place {
    uint64_t queue_id;
    uint64_t end;       /* of the queue */
    uint64_t known;     /* 0: the group has never committed here, and `offset` means nothing */
    uint64_t offset;    /* committed */
    uint64_t in_flight; /* messages behind it that the client has been given */
    uint64_t oldest_ms; /* when the first unconsumed message was stored */
    uint64_t still_ms;  /* since then it waits, the group is online, and the offset has not moved */
    uint64_t pulled_ms;
    uint64_t begin;       /* of the queue: the log has forgotten what lay before */
    uint64_t consumed_ms; /* when the last consumed message was stored */
    uint64_t growing_ms;  /* since then the offset moves, and the lag has not fallen */
    uint64_t pace;        /* the rate at which the offset moved when it last did */
    uint64_t relayed;     /* 1: a relay reads for the group, and `offset` is how far that has copied */
    uint64_t pop;         /* 1: the group consumes the queue by POP. The next three are 0 otherwise. */
    uint64_t settled;     /* Messages behind `offset` that are acknowledged or filtered out. */
    uint64_t retried;     /* Open messages that were delivered more than once. */
    uint64_t max_attempt; /* The most deliveries of an open message. */
    uint64_t failing_ms;  /* Since then deliveries fail again and again inside the broker, POP or not. */
    uint64_t failures;    /* So many have failed since. */
    uint64_t leases_full; /* 1: new messages wait because the POP group may have no more open ones. */
    uint64_t kept;        /* Messages that wait for a member with another filter than the queue's reader. */
    uint64_t kept_ms;     /* When the first of them was stored. */
    uint64_t at_reset;    /* 1: messages wait, and `offset` is still where an operator has set it. */
    uint64_t kept_offset; /* The offset of the first of those that are `kept`. */
    uint64_t unfinished; /* 1: `still_ms` is that of a leased message, which its consumer has not finished. */
    uint64_t unfinished_offset;
    uint64_t unfinished_position; /* In a lite group, this position in the log names it instead. */
};

/* For how long a queue may stand still, be without a client, or fall behind, before that is said (diagnosis.h). */
struct patience {
    uint64_t stuck_ms, nobody_ms, slow_ms;
};

struct change {
    uint8_t kind;    /* enum change_kind */
    struct str name; /* lent; at most CHANGE_NAME_MAX bytes */
    union {
        uint64_t numbers[CHANGE_NUMBERS];
        struct {
            uint64_t now_ms, stuck_after_ms;
            uint64_t anew; /* 1: forget all topics; they all follow, on this page and the next ones */
            uint64_t nobody_after_ms, slow_after_ms;
            /* 1: made by admin/stats/row_by_row.h, not by a broker. What the page leaves out may have changed, too,
             * and place.still_ms does not know when the offset last moved. */
            uint64_t row_by_row;
            uint64_t has_retention;                         /* 1: the next three are known */
            uint64_t log_hours, has_archive, archive_hours; /* the group's retention */
        } begin;
        struct {
            uint64_t queues, rate, in_a_day;
            uint64_t type;         /* enum topic_type */
            uint64_t mean_bytes;   /* of its newest messages, as they are stored; 0: unknown */
            uint64_t name_only;    /* 1, row by row: it exists, and nothing more was asked */
            uint64_t traits;       /* enum topic_trait. Row by row, only a record with name_only has them. */
            uint64_t kept_minutes; /* reserve_kept_minutes of reserve_time.h */
        } topic;
        struct {
            uint64_t id, min, max, newest_ms;
            uint64_t waiting; /* In a dead-letter topic, so many were neither resent nor discarded. */
        } queue;
        struct {
            uint64_t rate, in_a_day;
        } reader;
        struct place place;
        struct {
            uint64_t members, oldest_version, pushed, broadcasting;
            uint64_t differing; /* 1: its members subscribe differently */
        } group;
        struct {
            uint64_t paused, deleted;
        } setup;
        struct {
            uint64_t more; /* 1: ask again at once */
        } end;
    };
};

void change_write(struct bld *out, const struct change *c);
/* ERR_MALFORMED, also at the end of the bytes: a whole page ends with CHANGE_END. */
int change_read(struct rd *page, struct change *c) MUSTCHECK;

/* Takes a record; 0, or ERR_* to stop. */
typedef int change_sink(void *arg, const struct change *c);
/* Begins zeroed. */
struct change_cursor {
    char text[CHANGE_NAME_MAX + 1]; /* for the next request */
    uint32_t pages;                 /* of the pass under way; 0: it is complete */
};
/* Give each record of a page to `add`. ERR_MALFORMED, also for a pass that does not end; or what `add` says. */
int change_read_page(struct str page, change_sink *add, void *arg, struct change_cursor *cursor) MUSTCHECK;

/* Messages that wait for the group; 0 when that is not known. */
static inline uint64_t place_lag(const struct place *p)
{
    uint64_t next = p->offset > p->begin ? p->offset : p->begin; /* Deleted messages are no lag. */
    uint64_t span = p->known && p->end > next ? p->end - next : 0;
    return span > p->settled ? span - p->settled : 0;
}

/* Returns the offset of the message that the queue waits for. */
static inline uint64_t place_stalled_offset(const struct place *p)
{
    return p->unfinished ? p->unfinished_offset : p->offset > p->begin ? p->offset : p->begin;
}

static inline bool place_is_stuck(const struct place *p, uint64_t now_ms, uint64_t stuck_after_ms)
{
    return p->still_ms > 0 && now_ms >= p->still_ms && now_ms - p->still_ms >= stuck_after_ms;
}

#endif
