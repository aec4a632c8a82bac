/*
 * fuzz_judge.c - any request before the judge. From a stranger it is refused. From a user who may do everything except
 * to the topic and the group "no" it passes only if no field that a handler of messages reads names them.
 *
 * The input is a JSON header, and after a NUL the body.
 */
#include <check.h>

#include "common/base/ensure.h"

/* The fixture of the unit tests, without their runner. */
#undef ck_assert_msg
#define ck_assert_msg(cond, ...) ENSURE(cond)

#include "tests/unit/broker/pipeline/access/court.h"

static bool names_no(const struct remoting_cmd *cmd, const char *field)
{
    struct str name = remoting_str(cmd, field);
    const char *nul = name.len > 0 ? memchr(name.p, 0, name.len) : NULL;
    name.len = nul ? (size_t)(nul - name.p) : name.len;
    return str_is(name, "no") || str_is(name, RETRY_PREFIX "no") || str_is(name, DLQ_PREFIX "no");
}

static bool touches_no(const struct remoting_cmd *cmd)
{
    switch (cmd->code) {
    case SEND_MESSAGE_V2:
    case SEND_BATCH_MESSAGE:
        return names_no(cmd, "b");
    case PULL_MESSAGE:
    case LITE_PULL_MESSAGE:
    case UPDATE_CONSUMER_OFFSET:
        return names_no(cmd, "topic") || str_is(remoting_str(cmd, "consumerGroup"), "no");
    case SEND_MESSAGE:
    case QUERY_MESSAGE:
        return names_no(cmd, "topic");
    default:
        return false;
    }
}

static void judge(const struct remoting_cmd *cmd)
{
    struct access_verdict v;
    judge_request(court.judge, cmd, &court.peer, &v);
    ENSURE(v.finding != FOUND_ALLOWED && !v.user && v.why[0] != '\0');
    judge_request(court.judge, cmd, &court.trusted, &v);
    ENSURE(v.finding == FOUND_ALLOWED ? !touches_no(cmd) : v.why[0] != '\0');
    struct message m = {.topic = STR(TOPIC_HALVES), .properties = cmd->body};
    judge_message(court.judge, cmd, &court.trusted, &m, &v);
    ENSURE(v.finding != FOUND_ALLOWED || !str_is(message_property(m.properties, PROP_REAL_TOPIC), "no"));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (!court.judge) {
        court_open();
        allow(ACTIONS_ALL, "*");
        deny(ACTIONS_ALL, "Topic:no");
        deny(ACTIONS_ALL, "Group:no");
    }
    if (size == 0)
        return 0;
    const uint8_t *nul = memchr(data, 0, size);
    size_t header_len = nul ? (size_t)(nul - data) : size, body_len = nul ? size - header_len - 1 : 0;
    struct buf *frame = buf_new(8 + header_len + body_len);
    frame->len = (uint32_t)(8 + header_len + body_len);
    put_be32(frame->data, frame->len - 4);
    put_be32(frame->data + 4, (uint32_t)header_len);
    memcpy(frame->data + 8, data, header_len);
    memcpy(frame->data + 8 + header_len, data + size - body_len, body_len);
    if (remoting_decode(frame->data, frame->len, &court.cmd, NULL) == 0)
        judge(&court.cmd);
    buf_unref(frame);
    return 0;
}
