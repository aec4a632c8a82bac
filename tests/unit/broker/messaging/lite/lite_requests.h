/* lite_requests.h - the requests of a lite consumer in group g, under the clocked rig. */
#ifndef TESTS_UNIT_BROKER_LITE_LITE_REQUESTS_H
#define TESTS_UNIT_BROKER_LITE_LITE_REQUESTS_H

#include "common/protocol/grpc_fields.h"
#include "common/protocol/pop.h"
#include "tests/unit/broker/messaging/lite/lite_rig.h"
#include "tests/unit/broker/process/clocked_rig.h"

#define HELD     2 /* The opaque of a request that waits. */
#define WILDCARD ",\"+lite.sub.wildcard\":\"true\""
#define WAITS    "pollTime", "20000"

/* Topic T is a parent, and g is bound to it. A message has three attempts. */
static inline void begin_lite(void)
{
    begin_clocked();
    put_parent("+message.type=LITE");
    bind_group("g", "");
}

/* Sends the numbers from 0 on to a lite topic. */
static inline void fill(const char *name, uint32_t count)
{
    for (uint32_t n = 0; n < count; n++)
        send_lite(name, n);
}

/* `members` override those of client c in group g on topic T. */
static inline int32_t control(const char *action, const char *members)
{
    return call_with_body(
        LITE_SUBSCRIPTION_CTL,
        formatted("{subscriptionSet:[{action:\"%s\",clientId:\"c\",group:\"g\",topic:\"T\",%s}]}", action,
                  members));
}

static inline void subscribe(const char *group, const char *client, const char *name)
{
    succeeds(control("PARTIAL_ADD",
                     formatted("group:\"%s\",clientId:\"%s\",liteTopicSet:[\"%s\"]", group, client, name)));
}

/* Of two fields with one name the last counts, so the arguments override the defaults. */
#define ask_pop(opaque, ...)                                                                             \
    (rig_again(opaque),                                                                                  \
     rig_ask(opaque, POP_LITE_MESSAGE, "consumerGroup", "g", "topic", "T", "clientId", "c", "maxMsgNum", \
             "32", "invisibleTime", "60000", FIELD_ONE_PER_KEY, "false", __VA_ARGS__))
#define pop_with(...) (ask_pop(ASKED, __VA_ARGS__), await_answer())

/* Pops, checks the bodies, and returns the pop time. */
#define pops(numbers, ...) expect_popped(pop_with(__VA_ARGS__), numbers)
static inline uint64_t expect_popped(int32_t code, const char *numbers)
{
    expect_numbers(numbers);
    ck_assert_int_eq(code, *numbers ? RC_SUCCESS : RC_POLLING_TIMEOUT);
    return (uint64_t)rig_number(ASKED, "popTime");
}

/* The message in lite topic "a" that the next ack or change is about. */
static struct {
    char offset[24], handle[POP_HANDLE_MAX];
} subject;

static inline void choose_subject(uint64_t offset, uint64_t pop_ms)
{
    struct pop_handle handle = {
        .broker = STR("broker-a"), .offset = offset, .pop_time_ms = pop_ms, .fifo = true};
    number_text(subject.offset, offset);
    pop_handle_format(&handle, subject.handle);
    rig_again(ASKED);
}

#define ask_about(code, message, pop_ms, ...)                                                             \
    (choose_subject(message, pop_ms),                                                                     \
     rig_ask(ASKED, code, "consumerGroup", "g", "topic", "T", "liteTopic", "a", "queueId", "0", "offset", \
             subject.offset, "extraInfo", subject.handle, __VA_ARGS__))
#define ack(offset, pop_ms, ...) (ask_about(ACK_MESSAGE, offset, pop_ms, __VA_ARGS__), await_answer())
#define change(offset, pop_ms, ...) \
    (ask_about(CHANGE_MESSAGE_INVISIBLETIME, offset, pop_ms, __VA_ARGS__), await_answer())

static inline void nack(uint64_t offset, uint64_t pop_ms)
{
    succeeds(change(offset, pop_ms, "invisibleTime", "0"));
}

#endif
