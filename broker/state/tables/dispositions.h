/*
 * dispositions.h - what became of a group's messages, where its offset and leases do not tell.
 *
 * For a group and a queue, the table has disjoint ranges of offsets. A message that the group has passed, and that lies
 * in no range, was acknowledged or filtered out; broker/state/readers/verdicts.h draws that conclusion. There are no
 * ranges below LEVEL_OWED. Loop thread; pointers are lent until the next state_apply.
 */
#ifndef BROKER_STATE_TABLES_DISPOSITIONS_H
#define BROKER_STATE_TABLES_DISPOSITIONS_H

#include "broker/state/base/range_set.h"
#include "broker/state/state.h"

#define DISPOSITIONS_LETTER 'V'

/* Apply enforces these, so another value needs a new level. A range takes about 100 bytes. */
#define DISPOSITIONS_MAX 1000000u /* Limits the ranges of all groups. */
#define DISPOSITIONS_OF_MOVES_MAX \
    500000u /* From this many on, moves of offsets leave the room to operators. */

/* The numbers are on disk. */
enum disposition_kind {
    DISPOSITION_RESENT,       /* A dead letter went back to its group. */
    DISPOSITION_DISCARDED,    /* A dead letter was given up. */
    DISPOSITION_SKIPPED,      /* An operator set it aside. It may lie ahead of the group's offset. */
    DISPOSITION_RESET,        /* A reset, a clone or a skip of the backlog passed it. */
    DISPOSITION_BEFORE_START, /* The group began behind it. */
    DISPOSITION_IMPORTED,     /* An imported offset passed it. */
    DISPOSITION_RELAYED,      /* A relay copied it to another topic for this group. */
    DISPOSITION_UNKNOWN,      /* The group passed it below LEVEL_OWED, or while the table was full. */
    DISPOSITION_CONSUMED,     /* The group had finished it when its offset was moved. */
    DISPOSITION_FIRST_COMMIT, /* The group's first commit passed it, and nobody knows where the group had begun. */
    DISPOSITION_KINDS,
};
#define DISPOSITION_BIT(kind)   (1u << (kind))
#define DISPOSITIONS_ALL        (DISPOSITION_BIT(DISPOSITION_KINDS) - 1)
#define DISPOSITIONS_OF_LETTERS (DISPOSITION_BIT(DISPOSITION_RESENT) | DISPOSITION_BIT(DISPOSITION_DISCARDED))

/* These may hide an acknowledgement, so a later one replaces them. */
#define DISPOSITIONS_OF_DOUBT \
    (DISPOSITION_BIT(DISPOSITION_UNKNOWN) | DISPOSITION_BIT(DISPOSITION_FIRST_COMMIT))

/* The group's name is valid, and the queue exists. For dead letters, the topic is %DLQ%group. */
struct disposition_queue {
    struct str group;
    const struct topic *topic;
    uint32_t queue_id;
};

/* ---- reading ---- */

/* Returns the range that has this offset, or NULL. */
const struct disposition *state_disposition(const struct state *s, const struct disposition_queue *q,
                                            uint64_t offset);
/* Returns the first range that ends behind this offset, or NULL. */
const struct disposition *state_disposition_from(const struct state *s, const struct disposition_queue *q,
                                                 uint64_t offset);
/* Counts the offsets from `first` to before `end` that are resent, discarded or skipped, as `kind` says. */
uint64_t state_disposition_count(const struct state *s, const struct disposition_queue *q,
                                 enum disposition_kind kind, uint64_t first, uint64_t end);
/* Returns the first offset from `offset` on that lies in no range of these kinds. */
uint64_t state_next_without_disposition(const struct state *s, const struct disposition_queue *q,
                                        uint64_t offset, uint32_t kind_bits);
/* Begins a walk that gives a const struct disposition_queue * for each that has ranges. A NUL follows its group. */
void state_walk_dispositions(struct state *s, struct walk *w);
/* Returns true if so many calls of dispositions_record fit. An entry asks before it changes anything. */
bool dispositions_have_room(const struct state *s, uint32_t records);

/* ---- for apply ---- Each takes the offsets from `first` to before `end`, which may be none. */

/* Gives them this kind and the state's time, whatever they had, and joins them with neighbours of that kind. */
void dispositions_record(struct state *s, const struct disposition_queue *q, uint64_t first, uint64_t end,
                         enum disposition_kind kind);
/* The same for those that lie in no range. Returns false if DISPOSITIONS_OF_MOVES_MAX has left some out. */
bool dispositions_fill(struct state *s, const struct disposition_queue *q, uint64_t first, uint64_t end,
                       enum disposition_kind kind);
/* Takes them out of the ranges of these kinds. */
void dispositions_erase(struct state *s, const struct disposition_queue *q, uint64_t first, uint64_t end,
                        uint32_t kind_bits);

/* ---- for the table's row ---- */

struct entry;
struct ProtobufCMessage;
struct topic_rec;
void dispositions_apply_trim(struct state *s, const struct entry *e, const struct ProtobufCMessage *msg);
int dispositions_load(struct state *s, struct rd *key, struct rd *value);
uint64_t dispositions_digest(const struct state *s);
void dispositions_release(struct state *s);
void dispositions_drop_topic(struct state *s, struct topic_rec *t);
void dispositions_drop_group(struct state *s, struct str group, bool clean_offsets);

#endif
