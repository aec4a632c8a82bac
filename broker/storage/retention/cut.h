/*
 * cut.h - the part of one topic that a deletion would take away, and what that costs.
 *
 * Whoever deletes, or plans to, describes the deletion as cuts. They know at once how many messages go, and how many of
 * those the topic's policy keeps. A survey (unread.h) adds who has not read them. Offsets are counted, so messages that
 * compaction has removed count too. The functions read only replicated state. Loop thread.
 */
#ifndef BROKER_RETENTION_CUT_H
#define BROKER_RETENTION_CUT_H

#include "broker/state/state.h"
#include "common/base/table.h"

struct cut {
    uint32_t topic_uid;
    bool is_whole_topic; /* Its lite topics go too. */
    struct queue_cut {
        uint64_t first, end; /* The offsets first..end-1 go. */
        uint64_t unread;     /* by the reader that is furthest behind */
    } *queues;
    uint32_t queue_count;

    uint64_t messages, kept;
    uint64_t unread; /* by at least one reader */
    struct cut_reader {
        char *group; /* It is empty if nobody reads the topic. */
        uint64_t unread;
    } *readers;
    uint32_t reader_count, reader_cap;
    UT_hash_handle hh; /* A set of cuts is a hash table, which is NULL while it is empty. */
};

/* Returns the topic's cut, or NULL. */
struct cut *cuts_find(struct cut *cuts, uint32_t topic_uid);
/* Adds a cut that takes nothing yet. The set must have none for this topic. */
struct cut *cuts_add(struct cut **cuts, const struct topic *t);
void cuts_free(struct cut **cuts);

/* These two need the cut's topic to exist, and take each queue at most once. */

/* Takes the messages of a queue before the offset `end`. */
void cut_take(struct cut *cut, const struct state *s, uint32_t queue_id, uint64_t end);
/* Takes all messages of the queues first_id..end_id-1. */
void cut_take_queues(struct cut *cut, const struct state *s, uint32_t first_id, uint32_t end_id);

/* ---- readers ---- */

/* Returns how many messages of a queue go that the group has not read, if it has read all before `offset`. */
uint64_t cut_count_unread(struct cut *cut, const struct state *s, struct str group, uint32_t queue_id,
                          uint64_t offset);
void cut_add_reader(struct cut *cut, const char *group, uint64_t unread);

#endif
