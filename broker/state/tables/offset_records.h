/* offset_records.h - the records of offsets.c, for broker/state/offsets. */
#ifndef BROKER_STATE_TABLES_OFFSET_RECORDS_H
#define BROKER_STATE_TABLES_OFFSET_RECORDS_H

#include "broker/state/internal.h"
#include "broker/state/tables/topic_use.h"
#include "common/base/table_sparse.h"

#define OFFSETS_LETTER 'o'

/* The bits of a record's last byte. */
#define FLAG_PASSED_EARLIER_PIECES 1u
#define FLAG_ACCOUNTED             2u

/* The offsets of one group on one topic. Only queues with an offset have a row: a group that reads one queue of 65,536
 * costs one row. */
struct cursors {
    struct progress p; /* first: the public view */
    struct topic_rec *topic;
    struct group_cursors *group;
    struct progress_row *rows; /* the same as p.rows */
    struct reset_mark *marks;  /* one for each row, with entry 0 for none; NULL until the first reset */
    bool *is_accounted;        /* one for each row */
    struct topic_use use;
    uint32_t cap;
    uint32_t queues; /* that the topic had when the group told its first offset: later ones begin at 0 */
    struct cursors *topic_prev, *topic_next;
    struct cursors *group_prev, *group_next;
    UT_hash_handle hh;
    uint32_t key_len;
    uint8_t key[]; /* uid, group name */
};

struct group_cursors {
    struct cursors *list;
    UT_hash_handle hh;
    uint32_t name_len;
    char name[];
};

/* The place in `rows` where the queue's row is, or where it has to be inserted. */
static inline uint32_t cursor_place(const struct cursors *c, uint32_t queue_id)
{
    uint32_t from = 0, to = c->p.count;
    if (to > 0 && c->rows[to - 1].queue_id < queue_id) /* queues come in order when a checkpoint is loaded */
        return to;
    while (from < to) {
        uint32_t middle = from + (to - from) / 2;
        if (c->rows[middle].queue_id < queue_id)
            from = middle + 1;
        else
            to = middle;
    }
    return from;
}

/* The row of the queue, or NULL. */
static inline struct progress_row *cursor_find(const struct cursors *c, uint32_t queue_id)
{
    uint32_t place = c ? cursor_place(c, queue_id) : 0;
    return c && place < c->p.count && c->rows[place].queue_id == queue_id ? &c->rows[place] : NULL;
}

/* The mark of the queue, or NULL. */
static inline const struct reset_mark *mark_find(const struct cursors *c, uint32_t queue_id)
{
    const struct progress_row *row = c && c->marks ? cursor_find(c, queue_id) : NULL;
    return row && c->marks[row - c->rows].entry ? &c->marks[row - c->rows] : NULL;
}

/* Returns a group's offsets on one topic, or NULL. */
struct cursors *offsets_find(const struct state *s, const struct topic_rec *t, struct str group);
/* Returns a group's offsets on all topics, or NULL. */
struct group_cursors *offsets_find_group(const struct state *s, struct str group);
/* Returns what a commit of `offset` leaves of a mark, which may be NULL. The first commit says that a consumer has
 * begun at the new offset. */
struct reset_mark reset_mark_after(const struct state *s, const struct reset_mark *mark, uint64_t offset);
/* Returns the FLAG_* bits of a row. */
uint8_t cursor_flags(const struct cursors *c, const struct progress_row *row);
/* Returns true if so many pairs of group and topic, and so many offsets, fit in all. Otherwise it refuses the entry. */
bool offsets_are_within_limits(struct state *s, uint32_t cursors, uint32_t offsets);

/* These four change only the memory. */
struct cursors *offsets_add(struct state *s, struct topic_rec *t, struct str group, uint32_t queues);
void offsets_remove(struct state *s, struct cursors *c);
/* It adds the queue's row if there is none. */
struct progress_row *cursor_set(struct state *s, struct cursors *c, uint32_t queue_id, uint64_t offset);
/* The queue must have a row. */
void cursor_set_mark(struct cursors *c, uint32_t queue_id, struct reset_mark mark);

/* Removes a group's offsets on one topic from memory and from the checkpoint, and tells the other tables. */
void offsets_drop(struct state *s, struct cursors *c);
/* Saves one row in the checkpoint. */
void cursor_save(struct state *s, const struct cursors *c, const struct progress_row *row);
/* Removes an offset, if there is one, from memory and from the checkpoint. */
void offset_delete(struct state *s, struct topic_rec *t, struct str group, uint32_t queue_id);

#endif
