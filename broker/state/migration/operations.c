/* operations.c - applies the operations of an append. None can fail, because check.c has accepted all of them. */
#include <sys/param.h>

#include "broker/state/leases/lease_import.h"
#include "broker/state/light/import.h"
#include "broker/state/migration/private.h"
#include "common/protocol/pop.h"

/* Returns the log position of a part of the entry. */
static uint64_t position_of(const struct entry *e, struct str part)
{
    return e->messages_pos + (uint64_t)(part.p - e->messages.p);
}

static void import_light_rows(struct state *s, const struct entry *e, const struct checked_op *o)
{
    struct index_row row = {.position = position_of(e, o->op.record),
                            .size = o->message.total_size,
                            .store_ms = o->message.store_ms};
    for (struct rd left = rd_of(o->op.light_ends.p, o->op.light_ends.len); rd_left(&left) > 0;) {
        struct migration_op end;
        struct light_name name;
        ENSURE(migration_op_next(&left, &end) == 0 && light_import_name(s, end.topic, &name));
        light_import_row(s, name, end.offset, row, position_of(e, end.topic));
    }
}

static void import_record(struct state *s, const struct entry *e, const struct checked_op *o)
{
    const struct message *m = &o->message;
    uint32_t at = (uint32_t)(o->op.record.p - e->messages.p);
    append_message(s, e, at, m, o->topic);
    positions_add(s, m->position, e->messages_pos + at, m->total_size);
    tell_arrival(s, o->topic, o->op.queue_id);
    if (o->op.light_ends.len > 0)
        import_light_rows(s, e, o);
    s->migration.messages++;
    s->migration.bytes += m->total_size;
    if (o->op.kind == MIGRATION_MESSAGE)
        return;
    uint64_t position = POSITION_IMPORTED + m->position;
    if (o->op.kind == MIGRATION_DELAYED) {
        agenda_import(s, m, position, o->op.time_ms);
    } else {
        struct half half = {.position = position,
                            .queue_offset = o->op.offset,
                            .due_ms = o->op.time_ms,
                            .since_ms = m->store_ms,
                            .size = m->total_size,
                            .checks = o->op.count};
        half_import(s, &half, o->op.group);
    }
    needed_move(s, position, e->messages_pos + at);
}

static void settle(struct state *s, uint64_t source_position)
{
    if (source_position >= POSITION_IMPORTED)
        return;
    agenda_settle(s, POSITION_IMPORTED + source_position);
    half_settle(s, POSITION_IMPORTED + source_position);
}

static void import_offset(struct state *s, const struct checked_op *o)
{
    tables_move_offset(
        s, &(struct offset_move){OFFSET_REMOVED, o->topic, o->op.group, o->op.queue_id, 0, false});
    offset_pass(s, o->topic, o->op.group, o->op.queue_id, o->op.offset, (struct reset_mark){0},
                DISPOSITION_IMPORTED);
}

static void import_lease(struct state *s, const Ledgermq__Command__MigrationAppend *command,
                         const struct checked_op *o)
{
    const struct migration_op *op = &o->op;
    uint64_t invisible_ms = MIN(op->time_ms - MIN(op->time_ms, command->now_ms), POP_INVISIBLE_MAX_MS);
    struct lease lease = {.offset = op->offset,
                          .visible_ms = MAX(command->lease_ms, 1) + invisible_ms,
                          .pop_ms = op->pop_ms,
                          .attempt = MAX(op->count, 1)};
    lease_import(s, o->topic, op->group, op->queue_id, &lease, command->lease_ms);
    const struct disposition_queue q = {op->group, &o->topic->t, op->queue_id};
    if (state_lease(state_lease_queue(s, q.group, q.topic, q.queue_id), op->offset))
        dispositions_erase(s, &q, op->offset, op->offset + 1, DISPOSITION_BIT(DISPOSITION_IMPORTED));
}

bool operations_apply(struct state *s, const struct entry *e,
                      const Ledgermq__Command__MigrationAppend *command)
{
    uint32_t count;
    struct checked_op *ops = operations_check(s, e, command, &count);
    if (!ops)
        return false;
    for (const struct checked_op *o = ops; o < ops + count; o++) {
        switch (o->op.kind) {
        case MIGRATION_MESSAGE:
        case MIGRATION_DELAYED:
        case MIGRATION_HALF:
            import_record(s, e, o);
            break;
        case MIGRATION_SETTLE:
            settle(s, o->op.offset);
            break;
        case MIGRATION_QUEUE_START:
            queue_start_at(s, o->topic, o->op.queue_id, o->op.offset);
            traffic_note(s, o->topic, NULL);
            break;
        case MIGRATION_OFFSET:
            import_offset(s, o);
            break;
        case MIGRATION_LEASE:
            import_lease(s, command, o);
            break;
        case MIGRATION_LIGHT_END:
            light_import_end(s, o->light, o->op.offset, position_of(e, o->op.topic));
            break;
        case MIGRATION_LIGHT_OFFSET:
            light_import_offset(s, e, o->light, &o->op, position_of(e, o->op.topic));
            break;
        }
    }
    free(ops);
    return true;
}
