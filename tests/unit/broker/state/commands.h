/*
 * commands.h - one state in memory and one entry to fill, for tests that apply commands to it. Each test program
 * includes it once and begins and ends its cases with setup and teardown.
 */
#ifndef TESTS_UNIT_STATE_COMMANDS_H
#define TESTS_UNIT_STATE_COMMANDS_H

#include "broker/state/internal.h"
#include "tests/unit/broker/state/fixture.h"

static struct memory_checkpoint *store;
static struct rig rig;
static struct entry_bytes e;

static inline void setup(void)
{
    store = memory_checkpoint_new();
    rig = (struct rig){0};
    rig_open(&rig, memory_checkpoint_door(store), 4);
}

static inline void teardown(void)
{
    rig_crash(&rig);
    memory_checkpoint_free(store);
}

/* Write the checkpoint, end, and begin again with it: nothing may be different. */
static inline void restart(void)
{
    rig_flush(&rig);
    uint64_t digest = state_digest(rig.state);
    rig_crash(&rig);
    rig_open(&rig, memory_checkpoint_door(store), 4);
    ck_assert_uint_eq(state_digest(rig.state), digest);
}

/* Apply `e`; the code of its result. */
static inline int32_t apply(void)
{
    return rig_apply(&rig, &e)->code;
}

static inline int32_t put_topic(const char *name, uint32_t read, uint32_t write)
{
    entry_topic_put(&e, name, read, write);
    return apply();
}

static inline int32_t delete_topic(const char *name)
{
    entry_topic_delete(&e, name);
    return apply();
}

static inline int32_t put_group(const char *name)
{
    entry_group_put(&e, name, "{}");
    return apply();
}

static inline int32_t delete_group(const char *name, bool clean_offsets)
{
    entry_group_delete(&e, name, clean_offsets);
    return apply();
}

static inline int32_t commit(const char *group, const char *topic, uint32_t queue_id, uint64_t offset)
{
    entry_commit(&e, group, rig_uid(&rig, topic), queue_id, offset);
    return apply();
}

/* How many messages the queue has had. */
static inline uint64_t end_of(const char *topic, uint32_t queue_id)
{
    uint64_t min, max;
    ck_assert_int_eq(state_queue_bounds(rig.state, str_of(topic), queue_id, &min, &max), 0);
    return max;
}

/* The committed offset; UINT64_MAX when there is none. */
static inline uint64_t committed(const char *group, const char *topic, uint32_t queue_id)
{
    uint64_t offset = UINT64_MAX;
    int rc = state_offset(rig.state, str_of(group), str_of(topic), queue_id, &offset);
    ck_assert(rc == 0 || (rc == ERR_NOT_FOUND && offset == UINT64_MAX));
    return offset;
}

/* Does the client hold the group's lock of the queue after asking for it? */
static inline bool lock(const char *group, const char *client, const char *topic, uint32_t queue_id,
                        uint64_t now_ms)
{
    entry_locks(&e, group, client, topic, queue_id, 1, now_ms);
    const struct state_result *r = rig_apply(&rig, &e);
    ck_assert_int_eq(r->code, 0);
    ck_assert_uint_le(r->mask[0], 1);
    return r->mask[0];
}

#endif
