/* pop_rig.h - a leader at the POP level with the topic T of four queues, and the requests of a consumer in group g. */
#ifndef TESTS_UNIT_BROKER_POP_POP_RIG_H
#define TESTS_UNIT_BROKER_POP_POP_RIG_H

#include "broker/pipeline/replica/level.h"
#include "broker/state/leases/leases.h"
#include "common/protocol/pop.h"
#include "tests/unit/broker/process/rig.h"

#define SCRATCH 400 /* The helpers below use this opaque. */
#define LONG_MS "600000"
#define FIFO    "order", "true"
#define KEY(k)  PROP_SHARDING_KEY "\1" k "\2"

/* Of two fields with one name the last counts, so the arguments override the defaults. */
#define ask_pop(opaque, count, ...)                                                                        \
    rig_ask(opaque, POP_MESSAGE, "maxMsgNums", count, "consumerGroup", "g", "topic", "T", "queueId", "-1", \
            "invisibleTime", LONG_MS, __VA_ARGS__)
#define pop_now(opaque, count, ...)             \
    do {                                        \
        ask_pop(opaque, count, __VA_ARGS__);    \
        rig_settle_until(rig_answered(opaque)); \
    } while (0)
#define PLAIN "order", "false"
#define WAITS "pollTime", "30000"

static inline void ask_and_expect(int32_t answer, int32_t code, const char *body, const char *const *fields)
{
    struct remoting_out out;
    rig_again(SCRATCH);
    remoting_request(&out, REMOTING_BINARY, code, SCRATCH, false);
    for (; *fields; fields += 2)
        remoting_put_str(&out, fields[0], str_of(fields[1]));
    rig_send(rig_client(), &out, str_of(body));
    rig_settle_until(rig_answered(SCRATCH));
    rig_expect(SCRATCH, answer);
}
#define expect(answer, code, body, ...) \
    ask_and_expect(answer, code, body, (const char *const[]){__VA_ARGS__, NULL})

static inline void put(const char *queue, const char *body, const char *properties)
{
    expect(RC_SUCCESS, SEND_MESSAGE, body, SEND_FIELDS("T", queue, properties));
}

static inline void put_group(const char *members)
{
    char body[512];
    snprintf(body, sizeof body, "{\"groupName\":\"g\",%s}", members);
    expect(RC_SUCCESS, UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, body, NULL);
}

static inline void pop_rig_begin(void)
{
    rig_begin();
    rig.other_up = true;
    expect(RC_SUCCESS, UPDATE_AND_CREATE_TOPIC, NULL, "topic", "T", "readQueueNums", "4", "writeQueueNums",
           "4");
    put_group("\"consumeEnable\":true");
}

/* Returns a message of a response. It is lent until the opaque is used again. */
static inline struct message popped(int32_t opaque, uint32_t index)
{
    struct str body = rig_answer(opaque)->body;
    struct message m = {0};
    for (uint32_t i = 0, at = 0; i <= index; i++, at += m.total_size)
        ck_assert_int_eq(message_decode((const uint8_t *)body.p + at, body.len - at, false, &m), 0);
    return m;
}

/* Checks a response against its bodies in order. Each has one apostrophe for each earlier delivery: "a' b". */
static inline void expect_messages(int32_t opaque, const char *expected)
{
    rig_expect(opaque, *expected ? RC_SUCCESS : RC_POLLING_TIMEOUT);
    char text[512] = "";
    size_t length = 0, left = rig_answer(opaque)->body.len;
    for (uint32_t i = 0; left > 0; i++) {
        struct message m = popped(opaque, i);
        length += (size_t)snprintf(text + length, sizeof text - length, "%s%.*s%.*s", i > 0 ? " " : "",
                                   (int)m.body.len, m.body.p, m.reconsume_times, "''''''''");
        left -= m.total_size;
    }
    ck_assert_str_eq(text, expected);
}

static inline struct pop_handle handle_of(int32_t opaque, uint32_t index)
{
    struct message m = popped(opaque, index);
    return (struct pop_handle){.broker = STR("broker-a"),
                               .queue_id = (uint32_t)m.queue_id,
                               .offset = m.queue_offset,
                               .pop_time_ms = (uint64_t)rig_number(opaque, "popTime")};
}

/* Sends an ack or a change. `option` is a field that is set to true, or "none". */
static inline void ask_with_handle(int32_t opaque, int32_t code, struct pop_handle handle,
                                   const char *invisible_ms, const char *option)
{
    char text[POP_HANDLE_MAX], queue[16], offset[24];
    pop_handle_format(&handle, text);
    snprintf(queue, sizeof queue, "%u", handle.queue_id);
    snprintf(offset, sizeof offset, "%llu", (unsigned long long)handle.offset);
    rig_again(opaque);
    rig_ask(opaque, code, "consumerGroup", "g", "topic", "T", "queueId", queue, "offset", offset, "extraInfo",
            text, "invisibleTime", invisible_ms, option, "true");
}

static inline void ack(int32_t answer, struct pop_handle handle)
{
    ask_with_handle(SCRATCH, ACK_MESSAGE, handle, "0", "none");
    rig_settle_until(rig_answered(SCRATCH));
    rig_settle();
    rig_expect(SCRATCH, answer);
}

/* Returns the handle that is valid afterwards. */
static inline struct pop_handle change(int32_t answer, struct pop_handle handle, const char *invisible_ms,
                                       const char *option)
{
    ask_with_handle(SCRATCH, CHANGE_MESSAGE_INVISIBLETIME, handle, invisible_ms, option);
    rig_settle();
    rig_expect(SCRATCH, answer);
    if (answer == RC_SUCCESS)
        handle.pop_time_ms = (uint64_t)rig_number(SCRATCH, "popTime");
    return handle;
}

static inline void nack(struct pop_handle handle)
{
    change(RC_SUCCESS, handle, "0", "none");
}

static inline uint64_t committed(uint32_t queue_id)
{
    uint64_t offset;
    ck_assert_int_eq(state_offset(rig.f.state, STR("g"), STR("T"), queue_id, &offset), 0);
    return offset;
}

#endif
