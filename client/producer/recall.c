/*
 * recall.c - take back a message that is not delivered yet (370).
 *
 * The handle is RocketMQ's: base64 of "v1 TOPIC BROKER DUE ID", and what the broker adds.
 */
#include "client/route/route.h"
#include "client/telemetry/trace.h"
#include "common/protocol/codes.h"
#include "common/text/base64.h"

struct handle {
    char topic[256], broker[ROUTE_NAME_MAX], id[64];
};

static bool read_handle(const char *text, struct handle *h)
{
    char words[LMQ_RECALL_HANDLE_MAX];
    int64_t len = text ? base64_read(str_of(text), words, sizeof words - 1) : -1;
    if (len < 0)
        return false;
    words[len] = '\0';
    char *left = words, *version = strsep(&left, " "), *topic = strsep(&left, " "),
         *broker = strsep(&left, " ");
    const char *due = strsep(&left, " ");
    (void)str_copy(str_of(strsep(&left, " ")), h->id, sizeof h->id);
    return due && strcmp(version, "v1") == 0 && str_copy(str_of(topic), h->topic, sizeof h->topic) &&
           str_copy(str_of(broker), h->broker, sizeof h->broker);
}

lmq_status lmq_producer_recall(lmq_producer *p, const char *recall_handle, lmq_error *error)
{
    struct handle h;
    if (!read_handle(recall_handle, &h))
        return client_fail(error, LMQ_INVALID, "this is no handle from the result of a send");
    const char *const fields[] = {"producerGroup", p->group,      "topic", h.topic,
                                  "recallHandle",  recall_handle, NULL};
    lmq_answer *answer;
    lmq_status s = lmq_client_request(p->client, h.broker, RECALL_MESSAGE, fields, NULL, 0,
                                      p->client->options.send_timeout_ms, &answer, error);
    if (s == LMQ_OK && lmq_answer_code(answer) != RC_SUCCESS)
        s = client_fail_answer(error, lmq_answer_code(answer), lmq_answer_remark(answer));
    lmq_answer_free(answer);
    trace_recalled(p, h.topic, h.id, s == LMQ_OK);
    return s;
}
