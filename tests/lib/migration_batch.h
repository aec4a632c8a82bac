/* migration_batch.h - builds the entry of a migration's append as a leader would, but without checking it. */
#ifndef TESTS_LIB_MIGRATION_BATCH_H
#define TESTS_LIB_MIGRATION_BATCH_H

#include "broker/state/migration/migration.h"
#include "proto/command.pb-c.h"

/* It points into itself, so it must not be copied. */
struct migration_batch {
    Ledgermq__Command__MigrationAppend command;
    uint64_t queue_offsets[MIGRATION_BATCH_OPS], check_times_ms[MIGRATION_BATCH_OPS];
    struct bld operations;
};

/* Begins a batch at the state's epoch and position. */
static inline void migration_batch_begin(struct migration_batch *b, const struct state *s)
{
    ledgermq__command__migration_append__init(&b->command);
    b->command.epoch = state_migration(s)->epoch;
    b->command.from = b->command.to = state_migration(s)->position;
    b->command.queue_offsets = b->queue_offsets;
    b->command.check_times_ms = b->check_times_ms;
    b->operations = bld_of(MIGRATION_BATCH_BYTES);
}

/* Adds an operation. A kind with a record gets one of 256 source bytes with the topic, queue and offset of `op`. */
static inline void migration_batch_add(struct migration_batch *b, struct migration_op op)
{
    uint8_t record[256];
    if (op.kind <= MIGRATION_HALF) {
        struct message m = {.topic = op.topic,
                            .queue_id = (int32_t)op.queue_id,
                            .position = b->command.to,
                            .store_ms = 1700000000000,
                            .properties = STR("PGROUP\1p\2")};
        op.record = (struct str){(const char *)record, message_size(&m)};
        message_encode(&m, record);
        message_seal_imported(record, op.record.len);
        b->queue_offsets[b->command.n_queue_offsets++] = op.offset;
        b->command.to += sizeof record;
    }
    if (op.kind == MIGRATION_HALF)
        b->check_times_ms[b->command.n_check_times_ms++] = op.time_ms;
    migration_op_put(&b->operations, &op);
}

/* Ends the batch, and returns the entry's body with one reference. */
static inline struct buf *migration_batch_pack(struct migration_batch *b)
{
    struct buf *operations = bld_take(&b->operations);
    uint8_t *room;
    struct buf *entry = command_pack_carrying(&b->command.base, 0, operations->len, &room);
    memcpy(room, operations->data, operations->len);
    buf_unref(operations);
    return entry;
}

#endif
