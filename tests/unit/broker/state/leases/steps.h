/*
 * steps.h - applies lease steps of one group to the topic "T" of the state in commands.h.
 */
#ifndef TESTS_UNIT_STATE_LEASES_STEPS_H
#define TESTS_UNIT_STATE_LEASES_STEPS_H

#include "broker/state/leases/leases.h"
#include "tests/unit/broker/state/commands.h"

static uint64_t now_ms; /* The lease time of the next entry. */

static inline void send_messages(int32_t queue_id, uint32_t count)
{
    e.len = 0;
    for (uint32_t i = 0; i < count; i++)
        entry_message(&e, "T", queue_id, NULL, 1000);
    ck_assert_int_eq(apply(), 0);
}

/* Makes the topic "T" with two queues of `count` messages each, and the group "g". */
static inline void prepare(uint32_t count)
{
    now_ms = 1000;
    entry_level(&e, LEVEL_POP);
    ck_assert_int_eq(apply(), 0);
    ck_assert_int_eq(put_topic("T", 2, 2), 0);
    ck_assert_int_eq(put_group("g"), 0);
    send_messages(0, count);
    send_messages(1, count);
}

static inline int32_t apply_bytes(const char *group, uint8_t *bytes, size_t len)
{
    Ledgermq__Command__LeaseBatch batch = LEDGERMQ__COMMAND__LEASE_BATCH__INIT, *list = &batch;
    Ledgermq__Command__LeaseSteps command = LEDGERMQ__COMMAND__LEASE_STEPS__INIT;
    batch.group = (char *)group;
    batch.topic_uid = rig_uid(&rig, "T");
    batch.steps.data = bytes;
    batch.steps.len = len;
    command.batches = &list;
    command.n_batches = 1;
    command.lease_ms = now_ms;
    entry_pack(&e, CMD_LEASE_STEPS, &command);
    return apply();
}

/* Returns the result code of one entry with these steps. */
static inline int32_t apply_steps(const char *group, const struct lease_step *steps, uint32_t count)
{
    static uint8_t bytes[(LEASE_STEPS_MAX + 1) * LEASE_STEP_BYTES];
    for (uint32_t i = 0; i < count; i++)
        lease_step_encode(&steps[i], bytes + (size_t)i * LEASE_STEP_BYTES);
    return apply_bytes(group, bytes, (size_t)count * LEASE_STEP_BYTES);
}

static inline const struct lease_queue *queue_of(const char *group, uint32_t queue_id)
{
    return state_lease_queue(rig.state, str_of(group), state_topic(rig.state, STR("T")), queue_id);
}

/* An offset of -1 removes the group's offset. */
static inline void reset(const char *group, uint32_t queue_id, int64_t offset)
{
    Ledgermq__Command__OffsetReset queue = LEDGERMQ__COMMAND__OFFSET_RESET__INIT, *list = &queue;
    Ledgermq__Command__OffsetsReset command = LEDGERMQ__COMMAND__OFFSETS_RESET__INIT;
    queue.topic_uid = rig_uid(&rig, "T");
    queue.queue_id = queue_id;
    queue.offset = offset;
    command.group = (char *)group;
    command.queues = &list;
    command.n_queues = 1;
    entry_pack(&e, CMD_OFFSETS_RESET, &command);
    ck_assert_int_eq(apply(), 0);
}

/* Commits as a pull consumer that has noticed the last reset. */
static inline void pull_commit(const char *group, uint32_t queue_id, uint64_t offset)
{
    const struct reset_mark *mark = state_reset_mark(rig.state, str_of(group), STR("T"), queue_id);
    Ledgermq__Command__OffsetCommit one = LEDGERMQ__COMMAND__OFFSET_COMMIT__INIT, *list = &one;
    Ledgermq__Command__OffsetsCommit command = LEDGERMQ__COMMAND__OFFSETS_COMMIT__INIT;
    one.group = (char *)group;
    one.topic_uid = rig_uid(&rig, "T");
    one.queue_id = queue_id;
    one.offset = offset;
    one.reset = mark ? mark->entry : 0;
    command.commits = &list;
    command.n_commits = 1;
    entry_pack(&e, CMD_OFFSETS_COMMIT, &command);
    ck_assert_int_eq(apply(), 0);
}

#endif
