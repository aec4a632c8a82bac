/*
 * claim_marks.h - the replicated reasons for which a consumer group is owed less than all that it has not read.
 *
 * A mark is on a pair of a group and a topic, or on a whole group. Without one the group is owed, so a mark that is
 * lost or does not fit only keeps messages longer. broker/storage/retention/claims.h reads the marks, and
 * claim_tracker.h proposes those that depend on time, as actions of CMD_READERS_CHANGE. There are none below
 * LEVEL_OWED. Loop thread; pointers are lent until the next state_apply.
 */
#ifndef BROKER_STATE_READERS_CLAIM_MARKS_H
#define BROKER_STATE_READERS_CLAIM_MARKS_H

#include "broker/state/state.h"
#include "broker/state/tables/topic_use.h"
#include "common/base/table.h"
#include "proto/command.pb-c.h"

/* Apply enforces these, so another value needs a new level. */
#define CLAIM_MARKS_MAX 1000000u /* Limits the marks. */
#define CLAIM_TRIAL_MS  3600000u /* A group that is seen this long after its creation is an ordinary one. */

/* The numbers are on disk. */
enum claim_mark_kind {
    /* These are on a pair, and go when the group returns to the topic or its offsets there are reset. */
    CLAIM_MARK_IDLE, /* The group has run without the topic for `idle_ms`, and is still owed. */
    CLAIM_MARK_LEFT,
    CLAIM_MARK_BEHIND,
    CLAIM_MARK_RELEASED,
    CLAIM_MARK_INHERITED, /* It came with the topic from a broker group at which it was not owed. */
    /* These are on a group, and go when an operator creates or changes it, or sets its offsets. */
    CLAIM_MARK_NEW, /* It was created by its first use, and is still owed. */
    CLAIM_MARK_TRIAL,
    CLAIM_MARK_DELETED, /* It has left offsets or its retry topic behind. */
    /* This one has no group: after an upgrade or an import, the leader has yet to set CLAIM_MARK_BEHIND. */
    CLAIM_MARK_REVIEW,
};

struct claim_mark {
    uint32_t topic_uid; /* 0 for a mark on a whole group */
    struct str group;   /* It lies in `key`. */
    enum claim_mark_kind kind;
    union {
        uint64_t idle_ms;    /* of CLAIM_MARK_IDLE */
        uint64_t created_ms; /* of CLAIM_MARK_NEW and CLAIM_MARK_TRIAL, by the retention clock */
    };
    uint64_t seen_ms; /* of the same two */
    UT_hash_handle hh;
    uint8_t key[];
};

/* Returns the mark, or NULL. */
const struct claim_mark *state_claim_mark(const struct state *s, uint32_t topic_uid, struct str group);
/* Returns true while CLAIM_MARK_REVIEW is set. */
bool state_awaits_claim_review(const struct state *s);
/* Begins a walk that gives a const struct claim_mark * for each mark. */
void state_walk_claim_marks(struct state *s, struct walk *w);
/* Returns the group's retry topic, or NULL. */
const struct topic *state_retry_topic(const struct state *s, struct str group);
/* Returns true if the group has something on the topic that would outlast its rows in readers.h: offsets, cursors on
 * lite topics, or its retries. */
bool state_has_lasting_claim(const struct state *s, struct str group, const struct topic *t);
/* Returns true if the group has offsets, cursors on plain light queues, or a retry topic. */
bool state_group_has_remains(struct state *s, struct str group);

/* For readers.c: applies one change of CMD_READERS_CHANGE, whatever its action is. */
void claim_marks_apply(struct state *s, const Ledgermq__Command__ReaderChange *change, uint64_t seen_ms);

#endif
