/* backlog_rig.h - what the tests of drains and of resizes share: a leader with topic T, and requests with numbers. */
#ifndef TESTS_UNIT_FRONT_BACKLOG_RIG_H
#define TESTS_UNIT_FRONT_BACKLOG_RIG_H

#include "broker/pipeline/replica/level.h"
#include "tests/unit/broker/process/rig.h"

#define ASKED 1 /* the opaque of all requests */

#define text(number) number_text((char[24]){0}, (uint64_t)(number))
static inline const char *number_text(char out[24], uint64_t number)
{
    snprintf(out, 24, "%llu", (unsigned long long)number);
    return out;
}

/* Ask, and wait: the answer's code. */
#define call(code, ...) (rig_again(ASKED), rig_ask(ASKED, code, __VA_ARGS__), await_answer())
static inline int32_t await_answer(void)
{
    rig_settle();
    rig_settle_until(rig_answered(ASKED));
    return rig_answer(ASKED)->code;
}

#define succeeds(code) ck_assert_int_eq(code, RC_SUCCESS)
static inline void refused(int32_t code, const char *words)
{
    char remark[512];
    ck_assert(str_copy(rig_answer(ASKED)->remark, remark, sizeof remark));
    ck_assert_msg(code != RC_SUCCESS && strstr(remark, words), "%d \"%s\" lacks \"%s\"", code, remark, words);
}

static inline void force_queues(uint32_t queues)
{
    succeeds(call(UPDATE_AND_CREATE_TOPIC, "topic", "T", "readQueueNums", text(queues), "writeQueueNums",
                  text(queues), "force", "true"));
}

/* The body is the number. Returns the queue that has got it. */
static inline uint32_t send_number(uint32_t queue_id, uint32_t number, const char *properties)
{
    rig_again(ASKED);
    rig_ask_body(ASKED, SEND_MESSAGE, str_of(text(number)), SEND_FIELDS("T", text(queue_id), properties),
                 NULL);
    succeeds(await_answer());
    return (uint32_t)rig_number(ASKED, "queueId");
}

static inline void commit(const char *group, const char *topic, uint32_t queue_id, uint64_t offset)
{
    succeeds(call(UPDATE_CONSUMER_OFFSET, "consumerGroup", group, "topic", topic, "queueId", text(queue_id),
                  "commitOffset", text(offset)));
}

static inline int32_t pull(const char *group, const char *topic, uint32_t queue_id, uint64_t offset)
{
    return call(PULL_MESSAGE, "consumerGroup", group, "topic", topic, "queueId", text(queue_id),
                "queueOffset", text(offset), "maxMsgNums", "32", "sysFlag", "4", "subscription", "*");
}

/* The numbers in the answer to a pull; returns how many. */
static inline uint32_t pulled(uint32_t numbers[32])
{
    struct str body = rig_answer(ASKED)->body;
    struct message m;
    uint32_t count = 0;
    for (size_t at = 0; at < body.len; at += m.total_size) {
        int64_t number;
        ck_assert(message_decode((const uint8_t *)body.p + at, body.len - at, true, &m) == 0 &&
                  str_to_i64(m.body, &number));
        numbers[count++] = (uint32_t)number;
    }
    return count;
}

/* A replica that starts from the checkpoint has the same state. */
static inline void expect_durable(void)
{
    struct state_opts opts = {.checkpoint = &rig.checkpoint, .worker = rig.worker, .cache_blocks = 4};
    struct state *restarted;
    struct err err;
    state_flush(rig.f.state, NULL, NULL);
    while (worker_run_one(rig.worker))
        ;
    ck_assert_msg(state_open(&opts, &restarted, &err) == 0, "%s", err.text);
    ck_assert_uint_eq(state_digest(restarted), state_digest(rig.f.state));
    state_close(restarted);
}

/* Queues of other topics push all blocks of T out of the cache. */
static inline void make_index_cold(void)
{
    enum { ROWS = 80 * 170 };
    succeeds(call(UPDATE_AND_CREATE_TOPIC, "topic", "Other"));
    expect_durable();
    struct message m = {.topic = STR("Other"), .body = STR("x")};
    struct buf *b = buf_new(DL_RECORD_HEAD + ROWS * message_size(&m));
    b->len = DL_RECORD_HEAD;
    for (uint32_t i = 0; i < ROWS; i++, b->len += (uint32_t)message_size(&m))
        message_encode(&m, b->data + b->len);
    propose_buf(rig.f.proposals, CMD_MESSAGES, b, rig_stored, NULL);
    rig_settle();
    expect_durable();
    struct index_row row;
    uint32_t n;
    ck_assert_int_eq(state_rows(rig.f.state, STR("T"), 1, 0, 1, &row, &n), ERR_AGAIN);
}

static inline void begin_at(uint32_t level, uint32_t queues)
{
    rig_begin_at(level);
    force_queues(queues);
}

#endif
