/*
 * check.c - decides whether all operations of an append can be applied, before the first one is.
 *
 * An operation may depend on earlier ones of its entry, so their effects are projected here. Limits are checked
 * without regard to the room that the entry's own settlements would make.
 */
#include <inttypes.h>

#include "broker/state/leases/lease_import.h"
#include "broker/state/light/import.h"
#include "broker/state/migration/private.h"
#include "common/protocol/light_names.h"

#define QUEUE_START_MAX (UINT64_C(1) << 39) /* The number of an index block has 32 bits. */

/* A queue, or one group's consumption of it, as the operations so far would leave it. */
struct projection {
    uint64_t next;     /* The queue's end, or the lowest offset that the group's next lease may have. */
    bool has_messages; /* The queue has had a message. */
    bool has_offset;   /* The entry sets the group's offset, which removes the stored leases. */
    uint32_t leases;   /* The number of leases that the entry adds. */
    struct key key;
    UT_hash_handle hh;
};

struct check {
    struct state *s;
    const Ledgermq__Command__MigrationAppend *command;
    struct projection *projections; /* This hash table has its items in `pool`. */
    struct projection *pool;
    uint64_t next_position; /* The next record's source position is no lower. */
    uint32_t records, waiting, halves, offsets, leases, lease_queues; /* The most that the entry adds. */
    uint32_t light_offsets, light_groups;
};

/* An empty `group` stands for the queue itself. */
static struct projection *project(struct check *c, const struct checked_op *o, struct str group)
{
    struct key key = key_of_group(0, o->topic->t.uid, o->op.queue_id, group);
    struct projection *p;
    HASH_FIND(hh, c->projections, key.bytes, key.len, p);
    if (p)
        return p;
    const struct queue *q = &o->topic->queues[o->op.queue_id];
    p = &c->pool[HASH_COUNT(c->projections)];
    *p = (struct projection){
        .next = group.len == 0 ? q->max : 0, .has_messages = !queue_is_unused(q), .key = key};
    HASH_ADD_KEYPTR(hh, c->projections, p->key.bytes, key.len, p);
    return p;
}

static bool find_queue(struct state *s, struct checked_op *o)
{
    o->topic = topics_find(s, o->op.topic);
    if (!topic_name_ok(o->op.topic))
        refuse(s, RC_INVALID_PARAMETER, "%s", TOPIC_NAME_RULE);
    else if (!o->topic)
        refuse(s, RC_TOPIC_NOT_EXIST, "topic %.*s does not exist", (int)o->op.topic.len, o->op.topic.p);
    else if (o->op.queue_id >= o->topic->t.queue_count)
        refuse(s, RC_TOPIC_NOT_EXIST, "queue %u of topic %s does not exist, it has %u", o->op.queue_id,
               o->topic->t.name, o->topic->t.queue_count);
    else
        return true;
    return false;
}

static bool check_group(struct state *s, struct str group)
{
    if (!group_name_ok(group))
        refuse(s, RC_INVALID_PARAMETER, "group \"%.*s\": %s", (int)group.len, group.len > 0 ? group.p : "",
               GROUP_NAME_RULE);
    return s->result.code == 0;
}

/* ---- light queues ---- */

static bool check_light_queue(struct state *s, const struct migration_op *op, struct light_name *name)
{
    if (s->level < LEVEL_READERS)
        refuse(s, RC_INVALID_PARAMETER, "importing light queues needs level %u", LEVEL_READERS);
    else if (light_queue_name_ok(op->topic) && !light_name_is_allowed(s, op->topic))
        refuse(s, RC_INVALID_PARAMETER, "the name of light queue \"%.*s\" needs level %u", (int)op->topic.len,
               op->topic.p, LEVEL_STATIC);
    else if (!light_import_name(s, op->topic, name) || op->queue_id != 0)
        refuse(s, RC_INVALID_PARAMETER,
               "light queue \"%.*s\" has an invalid name or queue id, or no parent topic", (int)op->topic.len,
               op->topic.len > 0 ? op->topic.p : "");
    else if (op->kind == MIGRATION_LIGHT_END && op->offset > QUEUE_START_MAX)
        refuse(s, RC_INVALID_PARAMETER, "light queue %.*s cannot end at %" PRIu64 ": the limit is %" PRIu64,
               (int)op->topic.len, op->topic.p, op->offset, QUEUE_START_MAX);
    return s->result.code == 0;
}

static void check_light_ends(struct state *s, struct str ends)
{
    for (struct rd left = rd_of(ends.p, ends.len); rd_left(&left) > 0 && s->result.code == 0;) {
        struct migration_op end;
        struct light_name name;
        if (migration_op_next(&left, &end) != 0 || end.kind != MIGRATION_LIGHT_END)
            refuse(s, RC_INVALID_PARAMETER, "a record's list of light queues is malformed");
        else
            check_light_queue(s, &end, &name);
    }
}

static void check_light_offset(struct check *c, const struct checked_op *o)
{
    c->light_groups += !light_group_find(c->s, o->light.topic_uid, o->op.group);
    if (!light_import_has_room(c->s, ++c->light_offsets, c->light_groups))
        refuse(c->s, RC_LMQ_QUOTA_EXCEEDED, "no more offsets or groups of light queues fit");
}

/* ---- records ---- */

static bool decode_record(struct check *c, struct checked_op *o)
{
    const uint8_t *record = (const uint8_t *)o->op.record.p;
    struct message *m = &o->message;
    bool is_half = o->op.kind == MIGRATION_HALF;
    if (message_decode(record, o->op.record.len, false, m) != 0 || m->total_size != o->op.record.len ||
        !message_is_imported(record) || c->records == c->command->n_queue_offsets ||
        (is_half && c->halves == c->command->n_check_times_ms)) {
        refuse(c->s, RC_MESSAGE_ILLEGAL, "record %u of the entry is malformed", c->records);
        return false;
    }
    m->position = message_source_position(record);
    o->op.topic = m->topic;
    o->op.queue_id = (uint32_t)m->queue_id;
    o->op.offset = c->command->queue_offsets[c->records++];
    if (is_half) {
        o->op.time_ms = c->command->check_times_ms[c->halves++];
        o->op.group = message_property(m->properties, PROP_PRODUCER_GROUP);
    }
    return true;
}

static void check_waiting(struct check *c, const struct checked_op *o)
{
    struct state *s = c->s;
    struct str topic = o->op.topic;
    bool is_half = o->op.kind == MIGRATION_HALF;
    if (is_half ? !str_is(topic, TOPIC_HALVES)
                : !str_is(topic, TOPIC_DELAYED) && !str_is(topic, TOPIC_TIMERS))
        refuse(s, RC_MESSAGE_ILLEGAL, "the record at %" PRIu64 " cannot wait as a %s message in topic %s",
               o->message.position, is_half ? "half" : "delayed", o->topic->t.name);
    else if (s->agenda.count + ++c->waiting > s->limits->agenda)
        refuse(s, RC_SYSTEM_ERROR, "no more than %u delayed and half messages fit", s->limits->agenda);
    else if (is_half && check_group(s, o->op.group) && !halves_have_room(s, o->op.group, c->halves))
        refuse(s, RC_SYSTEM_ERROR, "no more than %u undecided transactions of each of %u producer groups fit",
               s->limits->halves_of_group, s->limits->groups);
}

static void check_record(struct check *c, struct checked_op *o)
{
    if (!decode_record(c, o) || !find_queue(c->s, o))
        return;
    const struct message *m = &o->message;
    struct projection *queue = project(c, o, STR(""));
    if (m->position < c->next_position || m->position >= c->command->to)
        refuse(c->s, RC_MESSAGE_ILLEGAL,
               "the record at %" PRIu64 " is out of order: it must be at %" PRIu64
               " or later, and before %" PRIu64,
               m->position, c->next_position, c->command->to);
    else if (o->op.offset != queue->next)
        refuse(c->s, RC_MESSAGE_ILLEGAL,
               "the record at %" PRIu64 " has offset %" PRIu64
               ", but queue %u of topic %s goes on at %" PRIu64,
               m->position, o->op.offset, o->op.queue_id, o->topic->t.name, queue->next);
    else if (m->store_ms >= INDEX_TIME_END || o->op.time_ms > INT64_MAX)
        refuse(c->s, RC_MESSAGE_ILLEGAL, "the record at %" PRIu64 " has an impossible store time or due time",
               m->position);
    else if (o->op.kind != MIGRATION_MESSAGE)
        check_waiting(c, o);
    c->next_position = m->position + 1;
    queue->next++;
    queue->has_messages = true;
}

/* ---- queues and consumers ---- */

static void check_queue_start(struct check *c, const struct checked_op *o)
{
    struct projection *queue = project(c, o, STR(""));
    if (o->op.offset == queue->next)
        return;
    if (queue->has_messages || o->op.offset < queue->next)
        refuse(c->s, RC_INVALID_PARAMETER,
               "queue %u of topic %s cannot begin at %" PRIu64 ": it already ends at %" PRIu64,
               o->op.queue_id, o->topic->t.name, o->op.offset, queue->next);
    else if (o->op.offset > QUEUE_START_MAX)
        refuse(c->s, RC_INVALID_PARAMETER,
               "queue %u of topic %s cannot begin at %" PRIu64 ": the limit is %" PRIu64, o->op.queue_id,
               o->topic->t.name, o->op.offset, QUEUE_START_MAX);
    queue->next = o->op.offset;
}

static void check_offset(struct check *c, const struct checked_op *o)
{
    struct projection *group = project(c, o, o->op.group);
    group->has_offset = true;
    group->next = group->leases = 0;
    c->offsets++;
    if (o->op.offset > INT64_MAX)
        refuse(c->s, RC_INVALID_PARAMETER, "the offset of group %.*s in queue %u of topic %s is negative",
               (int)o->op.group.len, o->op.group.p, o->op.queue_id, o->topic->t.name);
}

static void check_lease(struct check *c, const struct checked_op *o)
{
    struct state *s = c->s;
    const struct migration_op *op = &o->op;
    struct projection *group = project(c, o, op->group);
    const struct lease_queue *stored =
        group->has_offset ? NULL : state_lease_queue(s, op->group, &o->topic->t, op->queue_id);
    if (state_lease(stored, op->offset)) /* The request is a repetition. */
        return;
    c->lease_queues += !stored && group->leases == 0;
    c->leases++;
    const char *fault = NULL;
    uint64_t offset;
    if (!group->has_offset && state_offset(s, op->group, op->topic, op->queue_id, &offset) != 0)
        fault = "the group has no offset there";
    else if (op->offset >= project(c, o, STR(""))->next)
        fault = "its message has not been imported";
    else if (op->offset < group->next || state_lease_from(stored, op->offset))
        fault = "the leases of a queue must ascend";
    else if (op->pop_ms == 0 || op->pop_ms >= INDEX_TIME_END || c->command->lease_ms >= INDEX_TIME_END)
        fault = "its pop time is impossible";
    else if (++group->leases > state_lease_capacity(s, stored) ||
             !leases_have_room(s, c->lease_queues, c->leases))
        fault = "the table of leases is full";
    if (fault)
        refuse(s, RC_INVALID_PARAMETER,
               "the lease of group %.*s at offset %" PRIu64 " in queue %u of topic %s is refused: %s",
               (int)op->group.len, op->group.p, op->offset, op->queue_id, o->topic->t.name, fault);
    group->next = op->offset + 1;
}

/* ---- the entry ---- */

static void check_operation(struct check *c, struct checked_op *o)
{
    switch (o->op.kind) {
    case MIGRATION_MESSAGE:
    case MIGRATION_DELAYED:
    case MIGRATION_HALF:
        check_record(c, o);
        if (o->op.light_ends.len > 0)
            check_light_ends(c->s, o->op.light_ends);
        break;
    case MIGRATION_SETTLE:
        break;
    case MIGRATION_QUEUE_START:
        if (find_queue(c->s, o))
            check_queue_start(c, o);
        break;
    case MIGRATION_OFFSET:
        if (find_queue(c->s, o) && check_group(c->s, o->op.group))
            check_offset(c, o);
        break;
    case MIGRATION_LEASE:
        if (find_queue(c->s, o) && check_group(c->s, o->op.group))
            check_lease(c, o);
        break;
    case MIGRATION_LIGHT_END:
        check_light_queue(c->s, &o->op, &o->light);
        break;
    case MIGRATION_LIGHT_OFFSET:
        if (check_light_queue(c->s, &o->op, &o->light) &&
            (light_group_is_known(c->s, o->light.topic_uid, o->op.group) || check_group(c->s, o->op.group)))
            check_light_offset(c, o);
        break;
    }
}

struct checked_op *operations_check(struct state *s, const struct entry *e,
                                    const Ledgermq__Command__MigrationAppend *command, uint32_t *count)
{
    struct err err;
    if (migration_ops_count(e->messages, count, &err) != 0) {
        refuse(s, RC_INVALID_PARAMETER, "%s", err.text);
        return NULL;
    }
    struct checked_op *ops = mem_new(*count + 1, sizeof *ops);
    struct check c = {.s = s, .command = command, .next_position = command->from};
    c.pool = mem_resize(NULL, 2 * (size_t)*count + 1, sizeof *c.pool); /* A lease needs two projections. */
    struct rd left = rd_of(e->messages.p, e->messages.len);
    for (uint32_t i = 0; i < *count && s->result.code == 0; i++) {
        ENSURE(migration_op_next(&left, &ops[i].op) == 0);
        check_operation(&c, &ops[i]);
    }
    HASH_CLEAR(hh, c.projections);
    free(c.pool);
    uint32_t offsets = c.offsets + c.lease_queues;
    if (s->cursor_count + offsets > s->limits->cursors || s->offset_count + offsets > s->limits->offsets)
        refuse(s, RC_SYSTEM_ERROR, "no more than %u offsets of %u pairs of group and topic fit",
               s->limits->offsets, s->limits->cursors);
    if (s->result.code == 0)
        return ops;
    free(ops);
    return NULL;
}
