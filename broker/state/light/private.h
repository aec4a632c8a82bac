/* private.h - what the files of broker/state/light share. docs/internals/formats/light.md describes the records. */
#ifndef BROKER_STATE_LIGHT_PRIVATE_H
#define BROKER_STATE_LIGHT_PRIVATE_H

#include "broker/state/internal.h"

#define LIGHT_LETTER        'L'
#define SUBSCRIPTION_LETTER 'S'
#define LIGHT_GROUPS_MAX    100000u /* Limits the pairs of group and parent topic. */
#define CHUNK_ROWS          32u     /* Limits what a new message makes the checkpoint write again. */

/* The records of one queue, in key order. */
enum light_record { RECORD_CHUNK, RECORD_QUEUE, RECORD_CURSOR, RECORD_HOLD };

/* The progress of one group on one queue. */
struct light_cursor {
    struct light_cursor *next;
    uint64_t group_id, offset, version;
    uint64_t acked_from; /* 1 more than light_progress.acked_from; 0 until the cursor is put at LEVEL_OWED */
    struct lite_lease *lease;
};

static inline struct key light_key(uint64_t queue_id, enum light_record record, uint64_t number)
{
    struct key key = {.len = 18, .bytes = {LIGHT_LETTER}};
    put_be64(key.bytes + 1, queue_id);
    key.bytes[9] = (uint8_t)record;
    put_be64(key.bytes + 10, number);
    return key;
}

static inline void light_notify(const struct state *s, struct light_name name, struct str group)
{
    if (s->light.watcher.on_change)
        s->light.watcher.on_change(s->light.watcher.arg, name, group);
}

/* ---- rows.c ---- */
/* Appends a row in memory and in the checkpoint. */
void rows_append(struct state *s, struct light_queue *q, struct index_row row);
/* Removes so many rows from the front: all of them, or a multiple of CHUNK_ROWS that leaves some. */
void rows_trim(struct state *s, struct light_queue *q, uint32_t count);
/* Returns the first offset whose message lies at this position or behind it, or else the end. */
uint64_t rows_offset_at(const struct light_queue *q, uint64_t position);
/* Loads a chunk. ERR_DAMAGED. */
int rows_load_chunk(struct state *s, uint64_t queue_id, uint64_t first, struct rd *value) MUSTCHECK;
/* Loads a queue's own record into a new queue, which is in no table yet. Returns NULL if it is damaged. */
struct light_queue *rows_load_queue(struct state *s, uint64_t queue_id, struct rd *value);
/* Loads the offset from which the queue is held. ERR_DAMAGED. */
int rows_load_hold(struct light_queue *q, struct rd *value) MUSTCHECK;
/* Returns a queue without rows, which is in no table yet. */
struct light_queue *rows_new_queue(struct light_name name, uint64_t id);
uint64_t rows_digest(const struct light_queue *q);

/* ---- groups.c ---- */
/* Returns the group, which is created if need be; at most one for each entry. NULL: the entry was refused. */
struct light_group *light_group_get(struct state *s, const struct entry *e, uint32_t topic_uid,
                                    struct str name);
struct light_group *light_group_by_id(const struct state *s, uint64_t id);
/* Adds a group in memory only. */
struct light_group *light_group_add(struct state *s, uint64_t id, uint32_t topic_uid, struct str name);
void light_group_save(struct state *s, const struct light_group *g);
/* Frees a group without clients; the checkpoint keeps it. */
void light_group_free(struct state *s, struct light_group *g);

/* ---- cursors.c ---- */
/* Sets the group's offset, and takes over the lease, which may be NULL. False: the entry was refused. */
bool cursor_put(struct state *s, const struct entry *e, struct light_queue *q, const struct light_group *g,
                uint64_t offset, struct lite_lease *lease);
/* Moves the group's offset, and ends its lease. `q` and `seek` may be NULL. */
void cursor_seek(struct state *s, const struct entry *e, struct light_queue *q, const struct light_group *g,
                 const Ledgermq__Command__LightSeek *seek);
/* Returns true if the cursor's group was deleted or reset. */
bool cursor_is_void(const struct state *s, const struct light_cursor *c);
/* Removes the group's cursor, if it has one. */
void cursor_remove(struct state *s, struct light_queue *q, const struct light_group *g);
/* Removes the queue's void cursors, or all of them. */
void cursors_remove(struct state *s, struct light_queue *q, bool all);
int cursor_load(struct state *s, struct light_queue *q, uint64_t group_id, struct rd *value) MUSTCHECK;
uint64_t cursors_digest(const struct light_queue *q);
/* Returns a zeroed lease. */
struct lite_lease *lease_new(uint64_t first, uint32_t count);

/* ---- queues.c ---- */
void queues_insert(struct state *s, struct light_queue *q);
/* Removes the queue with its cursors, in memory and in the checkpoint. */
void queues_remove(struct state *s, struct light_queue *q);

/* ---- leases.c ---- The commands LITE_POP, LITE_ACK, LITE_SKIP and LIGHT_OFFSET. */
void lite_apply_pop(struct state *s, const struct entry *e, const ProtobufCMessage *msg);
void lite_apply_ack(struct state *s, const struct entry *e, const ProtobufCMessage *msg);
void lite_apply_skip(struct state *s, const struct entry *e, const ProtobufCMessage *msg);
void light_apply_offset(struct state *s, const struct entry *e, const ProtobufCMessage *msg);

#endif
