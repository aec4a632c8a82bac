/* consume_rig.h - the requests of a consumer in group g on queue 0 of topic T, under the clocked rig. */
#ifndef TESTS_UNIT_BROKER_CONSUME_CONSUME_RIG_H
#define TESTS_UNIT_BROKER_CONSUME_CONSUME_RIG_H

#include "broker/messaging/consume/guard.h"
#include "broker/storage/retention/reader_tracker.h"
#include "common/protocol/pop.h"
#include "tests/unit/broker/process/clocked_rig.h"

#define QUEUE "consumerGroup", "g", "topic", "T", "queueId", "0"
#define NONE  (-1) /* The group has no offset. */
#define HELD  2    /* The opaque of a pull that waits. */

/* The bits of a pull's sysFlag. */
enum { COMMITS = 1, WAITS = 2, OWN_FILTER = 4, LITE_PULL = 16 };

/* Of two fields with one name the last counts, so the arguments override the defaults. */
#define ask_pull(opaque, offset, flags, ...)                                                                \
    (rig_again(opaque), rig_ask(opaque, PULL_MESSAGE, QUEUE, "queueOffset", formatted("%d", (int)(offset)), \
                                "sysFlag", text(flags), "maxMsgNums", "5", "subscription", "*",             \
                                "suspendTimeoutMillis", "20000", __VA_ARGS__))
#define pull_with(offset, flags, ...) (ask_pull(ASKED, offset, flags, __VA_ARGS__), await_answer())
#define pull_at(offset, flags)        pull_with(offset, flags, NULL)

/* Checks the code of a pull, and where its consumer goes on. */
#define expect_next(code, expected_code, next)                        \
    do {                                                              \
        ck_assert_int_eq(code, expected_code);                        \
        ck_assert_int_eq(rig_number(ASKED, "nextBeginOffset"), next); \
    } while (0)
#define finds(code, next)    expect_next(code, RC_SUCCESS, next)
#define moves_to(code, next) expect_next(code, RC_PULL_OFFSET_MOVED, next)

/* Includes the commits that are still being gathered. */
static inline int64_t offset_of(const char *group, uint32_t queue_id)
{
    uint64_t offset;
    return gather_offset(rig.m.gather, str_of(group), STR("T"), queue_id, &offset) == 0 ? (int64_t)offset
                                                                                        : NONE;
}

/* Commits as a running consumer does, and returns the group's offset afterwards. */
static inline int64_t commit_one_way(uint64_t offset)
{
    rig_ask_oneway(UPDATE_CONSUMER_OFFSET, QUEUE, "commitOffset", text(offset), NULL);
    rig_settle();
    return offset_of("g", 0);
}

static inline void reset_queue(uint32_t queue_id, uint64_t offset)
{
    succeeds(call(INVOKE_BROKER_TO_RESET_OFFSET, "group", "g", "topic", "T", "queueId", text(queue_id),
                  "offset", text(offset)));
}

/* Pops with an invisible time of a minute, and returns the pop time. */
static inline uint64_t pop_messages(uint32_t queue_id, uint32_t count)
{
    succeeds(call(POP_MESSAGE, QUEUE, "queueId", text(queue_id), "maxMsgNums", text(count), "invisibleTime",
                  "60000"));
    return (uint64_t)rig_number(ASKED, "popTime");
}

static inline void ack_message(uint32_t queue_id, uint64_t offset, uint64_t pop_ms)
{
    char handle[POP_HANDLE_MAX];
    pop_handle_format(
        &(struct pop_handle){
            .broker = STR("broker-a"), .queue_id = queue_id, .offset = offset, .pop_time_ms = pop_ms},
        handle);
    /* With the ninth word of a proxy's handle the ack is not delayed, so no time passes. */
    succeeds(call(ACK_MESSAGE, QUEUE, "queueId", text(queue_id), "offset", text(offset), "extraInfo",
                  formatted("%s 0", handle)));
}

static inline void start_relay(const char *paused)
{
    succeeds(call(DRAIN_CHANGE, "action", "start", "source", "T", "target", "W", "queues", "8", "group", "g",
                  "paused", paused));
}

static inline struct group_queue queue_of_t(uint32_t queue_id)
{
    return (struct group_queue){STR("g"), topic_named("T")->uid, queue_id};
}

/* After this, group g's first pull does not wait for a commit. */
static inline void record_reader(void)
{
    reader_tracker_on_topic(rig.m.reader_tracker, STR("g"), topic_named("T"), STR(""));
    rig_settle();
}

static inline void become_follower(void)
{
    rig.settings.follower_reads = true;
    rig_role(false, OTHER);
    rig_settle();
}

/* Returns true if this follower has answered the pull itself, and false if it has forwarded it. */
static inline bool is_served_here(int32_t opaque)
{
    rig_settle();
    ck_assert_uint_eq(rig.relay_count, !rig_answered(opaque));
    if (rig_answered(opaque))
        return true;
    respond_as_other(RC_PULL_NOT_FOUND, "");
    return false;
}

#endif
