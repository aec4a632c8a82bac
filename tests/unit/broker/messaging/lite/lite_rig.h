/* lite_rig.h - a leader with the parent topic T, and the requests that the tests of light queues share. */
#ifndef TESTS_UNIT_LITE_RIG_H
#define TESTS_UNIT_LITE_RIG_H

#include "broker/state/light/light.h"
#include "broker/storage/retention/retention.h"
#include "proto/command.pb-c.h"
#include "tests/unit/broker/process/backlog_rig.h"

static inline int32_t call_with_body(int32_t code, const char *body)
{
    rig_again(ASKED);
    rig_ask_body(ASKED, code, str_of(body), NULL);
    return await_answer();
}

static inline void put_parent(const char *attributes)
{
    succeeds(call(UPDATE_AND_CREATE_TOPIC, "topic", "T", "attributes", attributes));
}

/* Binds the group to T. `more` has further attributes, each after a comma. */
static inline void bind_group(const char *group, const char *more)
{
    char body[512];
    snprintf(body, sizeof body,
             "{groupName:\"%s\",retryMaxTimes:2,attributes:{\"+lite.bind.topic\":\"T\"%s}}", group, more);
    succeeds(call_with_body(UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, body));
}

static inline void lite_begin(void)
{
    begin_at(LEVEL_NEWEST, 2);
    put_parent("+message.type=LITE");
    bind_group("g", "");
}

/* Every test ends with a state that a restart would find again. */
static inline void lite_end(void)
{
    expect_durable();
    rig_end();
}

static inline void send_lite(const char *name, uint32_t number)
{
    char properties[128];
    snprintf(properties, sizeof properties, PROP_LITE_TOPIC "\1%s\2", name);
    (void)send_number(number % 2, number, properties);
}

/* Stores the numbers from 0 on in one entry, past the checks. Number n goes to the queue `prefix` + n % spread. */
static inline void store_many(const char *property, const char *prefix, uint32_t count, uint32_t spread,
                              uint64_t store_ms)
{
    struct bld entry = bld_of(DL_RECORD_MAX);
    memset(bld_room(&entry, DL_RECORD_HEAD), 0, DL_RECORD_HEAD);
    for (uint32_t n = 0; n < count; n++) {
        char properties[128];
        snprintf(properties, sizeof properties, "%s\1%s%u\2", property, prefix, n % spread);
        struct message m = {.topic = STR("T"),
                            .body = str_of(text(n)),
                            .properties = str_of(properties),
                            .sys_flag = SYS_DISPATCH,
                            .store_ms = store_ms};
        message_encode(&m, bld_room(&entry, message_size(&m)));
    }
    propose_buf(rig.f.proposals, CMD_MESSAGES, bld_take(&entry), rig_stored, NULL);
    rig_settle();
}

static inline void tick_at(uint64_t clock_ms)
{
    Ledgermq__Command__RetentionTick tick = LEDGERMQ__COMMAND__RETENTION_TICK__INIT;
    tick.clock_ms = clock_ms;
    rig.ticks = true;
    propose_command(rig.f.proposals, CMD_RETENTION_TICK, &tick.base, rig_stored, NULL);
    rig_settle();
}

/* Makes all messages so far older by the retention clock. */
static inline void age_by_minutes(uint64_t minutes)
{
    uint64_t now_ms = retention_expiry(rig.m.retention).clock_ms;
    tick_at(now_ms);
    tick_at(now_ms + minutes * 60000);
}

/* The response has these messages: their bodies, with blanks between them. */
static inline void expect_numbers(const char *expected)
{
    uint32_t numbers[32], count = pulled(numbers);
    char got[256] = "";
    for (size_t i = 0, len = 0; i < count; i++)
        len += (size_t)snprintf(got + len, sizeof got - len, "%s%u", i > 0 ? " " : "", numbers[i]);
    ck_assert_str_eq(got, expected);
}

static inline struct message first_message(void)
{
    struct str body = rig_answer(ASKED)->body;
    struct message m;
    ck_assert_int_eq(message_decode((const uint8_t *)body.p, body.len, true, &m), 0);
    return m;
}

static inline struct light_counts counts(void)
{
    return light_counts(rig.f.state);
}

#endif
