/* handle_pop.c - the remoting form of the operations in broker/messaging/pop/pop.h, and of a pop of lite
 * topics; common/protocol/pop.h and lite.h have the fields. */
#include "broker/messaging/lite/lite.h"
#include "broker/messaging/pop/pop.h"
#include "broker/messaging/pop/reconsume_times.h"
#include "broker/messaging/pull/pull.h"
#include "broker/pipeline/clients/subscription_query.h"
#include "broker/protocols/remoting/handlers.h"
#include "common/base/clock.h"
#include "common/protocol/codes.h"
#include "common/protocol/grpc_fields.h"
#include "common/protocol/lite.h"
#include "common/protocol/pop.h"

#define BODY_MAX 4096u /* No client sends a body, and it is held with the request. */
/* Each message adds at most a retry flag, a queue id, an offset and their separators to a list. */
#define OFFSET_LIST_MAX (POP_MESSAGES_MAX * 32u)
#define PROP_POP_HANDLE "POP_CK"

#define JAVA_RECONSUME_MAX 16 /* This is the default of Java's maxReconsumeTimes. */
/* This is an hour below Java's four (see keep_below_java_limit), to allow for the listener and for clock skew. */
#define JAVA_OLD_MS 10800000

/* The values of startOffsetInfo and msgOffsetInfo, from which Java builds its receipt handles. */
struct offset_lists {
    char starts[OFFSET_LIST_MAX], offsets[OFFSET_LIST_MAX];
    size_t starts_len, offsets_len;
};

static size_t append_number(char *text, size_t len, char separator, int64_t number)
{
    if (len > 0)
        text[len++] = separator;
    return len + i64_text(number, text + len);
}

/* Appends the retry flag, the queue id and the offset of a queue's first message. */
static size_t append_queue(char *text, size_t len, const struct message *m)
{
    len = append_number(text, len, ';', 0);
    len = append_number(text, len, ' ', m->queue_id);
    return append_number(text, len, ' ', (int64_t)m->queue_offset);
}

/* Returns false if the lists must be left out. With them, Java would take a stored POP_CK for the handle, which a
 * consumer that forwards its messages leaves there. Without them, it builds each handle from the message itself. */
static bool list_offsets(const struct buf *body, struct offset_lists *lists)
{
    struct message messages[POP_MESSAGES_MAX];
    uint32_t count = 0;
    for (uint32_t at = 0; at < body->len; at += messages[count++].total_size) {
        if (count == POP_MESSAGES_MAX) /* The header has no room for more. */
            return false;
        ENSURE(message_decode(body->data + at, body->len - at, false, &messages[count]) == 0);
        if (message_property(messages[count].properties, PROP_POP_HANDLE).len > 0)
            return false;
    }
    lists->starts_len = lists->offsets_len = 0;
    uint64_t listed = 0;
    for (uint32_t first = 0; first < count; first++) {
        if (listed >> first & 1)
            continue;
        lists->starts_len = append_queue(lists->starts, lists->starts_len, &messages[first]);
        lists->offsets_len = append_queue(lists->offsets, lists->offsets_len, &messages[first]);
        for (uint32_t i = first + 1; i < count; i++) {
            if (messages[i].queue_id != messages[first].queue_id)
                continue;
            listed |= (uint64_t)1 << i;
            lists->offsets_len =
                append_number(lists->offsets, lists->offsets_len, ',', (int64_t)messages[i].queue_offset);
        }
    }
    return true;
}

/* Java's consumer acknowledges a message beyond its maxReconsumeTimes unseen, and one that has reached them if it fails
 * and is over four hours old. So it is never told that much, and the group's own limit makes the dead letters. */
static void keep_below_java_limit(struct buf *body, int32_t limit)
{
    int64_t born_before_ms = (int64_t)clock_wall_ms() - JAVA_OLD_MS;
    struct message m;
    for (uint32_t at = 0; at < body->len; at += m.total_size) {
        ENSURE(message_decode(body->data + at, body->len - at, false, &m) == 0);
        int32_t max = (int64_t)m.born_ms < born_before_ms ? limit - 1 : limit;
        if (m.reconsume_times > max)
            pop_set_reconsume_times(body, &m, max);
    }
}

static void begin_answer(const struct pending *p, const struct pop_result *r, int32_t revive_qid,
                         struct remoting_out *out)
{
    if (r->status == POP_FOUND)
        reply_begin(&p->reply, out, RC_SUCCESS, STR("FOUND"));
    else if (r->status == POP_TOO_MANY_WAIT)
        reply_begin(&p->reply, out, RC_POLLING_FULL, STR("too many pops wait here for messages"));
    else if (r->status == POP_TOO_MANY_LITE_CONSUMERS)
        reply_begin(&p->reply, out, RC_POLLING_FULL, STR("there are too many lite consumers"));
    else
        reply_begin(&p->reply, out, r->kind == POP_PEEK ? RC_PULL_NOT_FOUND : RC_POLLING_TIMEOUT,
                    STR("NO_MESSAGE_IN_QUEUE"));
    remoting_put_i64(out, "popTime", r->kind == POP_PEEK ? 0 : (int64_t)r->pop_time_ms);
    remoting_put_i64(out, "invisibleTime", r->invisible_ms);
    remoting_put_i64(out, "reviveQid", r->fifo ? POP_FIFO_REVIVE_QID : revive_qid);
}

static void answer(struct pending *p, const struct pop_result *r, bool has_lists, int32_t revive_qid)
{
    struct remoting_out out;
    struct offset_lists lists;
    begin_answer(p, r, revive_qid, &out);
    remoting_put_i64(&out, "restNum", (int64_t)r->remaining);
    if (has_lists && !r->fifo && r->messages && p->reply.library.language == LANG_JAVA)
        keep_below_java_limit(r->messages, r->client_retry_limit);
    if (has_lists && r->messages && list_offsets(r->messages, &lists)) {
        remoting_put_str(&out, "startOffsetInfo", (struct str){lists.starts, lists.starts_len});
        remoting_put_str(&out, "msgOffsetInfo", (struct str){lists.offsets, lists.offsets_len});
    }
    reply_out(&p->reply, &out, r->messages);
}

static void answer_with_lists(struct pending *p, const struct pop_result *r)
{
    answer(p, r, true, 0);
}

static void answer_in_namespace(struct pending *p, const struct pop_result *r)
{
    answer(p, r, true, POP_NAMESPACE_REVIVE_QID);
}

static void answer_without_lists(struct pending *p, const struct pop_result *r)
{
    answer(p, r, false, 0);
}

static void answer_lite(struct pending *p, const struct pop_result *r)
{
    struct remoting_out out;
    begin_answer(p, r, LITE_REVIVE_QUEUE, &out);
    char counts[LITE_POP_MAX * (I64_TEXT_MAX + 1)];
    size_t len = 0;
    struct message m;
    for (uint32_t at = 0; r->messages && at < r->messages->len; at += m.total_size) {
        ENSURE(message_decode(r->messages->data + at, r->messages->len - at, false, &m) == 0);
        len = append_number(counts, len, ';', m.reconsume_times);
    }
    if (r->messages)
        remoting_put_str(&out, "orderCountInfo", (struct str){counts, len});
    reply_out(&p->reply, &out, r->messages);
}

static void answer_notification(struct pending *p, const struct pop_result *r)
{
    struct remoting_out out;
    reply_begin(&p->reply, &out, RC_SUCCESS, (struct str){0});
    remoting_put_bool(&out, "hasMsg", r->status == POP_FOUND);
    remoting_put_bool(&out, "pollingFull", r->status == POP_TOO_MANY_WAIT);
    reply_out(&p->reply, &out, NULL);
}

static bool read_number(const struct request *req, const char *field, int64_t *number)
{
    if (remoting_i64(req->cmd, field, number) == 0)
        return true;
    reply_code(&req->reply, RC_INVALID_PARAMETER, "%s is missing or not a number", field);
    return false;
}

/* Returns false if the request was refused. */
static bool read_names(const struct request *req, struct pop_request *request)
{
    request->group = remoting_str(req->cmd, "consumerGroup");
    request->topic = remoting_str(req->cmd, "topic");
    if (req->cmd->body.len <= BODY_MAX)
        return true;
    reply_code(&req->reply, RC_INVALID_PARAMETER, "this request has no body, but %zu bytes came",
               req->cmd->body.len);
    return false;
}

/* Reads the fields that all requests about ordinary topics have. Returns false if the request was refused. */
static bool read_queue(const struct request *req, struct pop_request *request)
{
    if (!read_names(req, request))
        return false;
    if (remoting_i32(req->cmd, "queueId", &request->queue_id) == 0)
        return true;
    reply_code(&req->reply, RC_INVALID_PARAMETER, "queueId is missing or not a number");
    return false;
}

/* Returns a pop with the optional fields that ordinary and lite topics share. */
static struct pop_request read_pop(const struct remoting_cmd *cmd)
{
    return (struct pop_request){.kind = POP_TAKE,
                                .poll_ms = remoting_i64_or(cmd, "pollTime", 0),
                                .max_attempts = remoting_i64_or(cmd, FIELD_MAX_ATTEMPTS, 0),
                                .attempt_id = remoting_str(cmd, "attemptId"),
                                .client_id = remoting_str(cmd, "clientId")};
}

static enum pop_order order_of(const struct remoting_cmd *cmd)
{
    if (!remoting_has(cmd, "order"))
        return POP_ORDER_OF_GROUP;
    return remoting_bool_or(cmd, "order", false) ? POP_FIFO : POP_UNORDERED;
}

/* bornTime is ignored. RocketMQ shortens the poll by the request's age, which goes wrong when clocks differ. */
void handle_pop(struct request *req)
{
    const struct consume_handlers *handlers = req->user;
    const struct remoting_cmd *cmd = req->cmd;
    struct pop_request request = read_pop(cmd);
    request.client_retry_limit = JAVA_RECONSUME_MAX;
    request.expression_type = remoting_str(cmd, "expType");
    request.expression = remoting_str(cmd, "exp");
    request.order = order_of(cmd);
    request.is_one_per_key = remoting_bool_or(cmd, FIELD_ONE_PER_KEY, false);
    request.is_bulk = remoting_has(cmd, FIELD_BULK_COUNT);
    request.from_first = remoting_i64_or(cmd, "initMode", POP_INIT_MIN) == POP_INIT_MIN;
    request.refuses_lite_group = remoting_bool_or(cmd, FIELD_GRPC, false);
    /* RocketMQ's remoting clients build their receipt handles from the offset lists. A gRPC listener does not. */
    bool needs_lists = !request.is_bulk && !request.refuses_lite_group;
    request.may_grow = needs_lists && cmd->language == LANG_JAVA &&
                       remoting_i64_or(cmd, "maxMsgNums", 0) == POP_MESSAGES_MAX;
    request.done = answer_without_lists;
    if (needs_lists)
        request.done = pop_is_in_namespace(cmd) ? answer_in_namespace : answer_with_lists;
    if (req->reply.oneway) /* Nobody would get the messages. */
        return;
    if (read_queue(req, &request) &&
        read_number(req, request.is_bulk ? FIELD_BULK_COUNT : "maxMsgNums", &request.count_max) &&
        read_number(req, "invisibleTime", &request.invisible_ms) &&
        (!needs_lists || subscription_query_retry_limit(handlers->pulling->subscription_queries, req,
                                                        request.group, &request.client_retry_limit)))
        pop_start(handlers->pops, req, &request);
}

void lite_handle_pop(struct request *req)
{
    struct pop_request request = read_pop(req->cmd);
    request.count_max = remoting_i64_or(req->cmd, "maxMsgNum", 0);
    request.invisible_ms = remoting_i64_or(req->cmd, "invisibleTime", 0);
    /* Apache's proxy does not send the field, and its lite consumers are all push consumers. */
    request.is_one_per_key = remoting_bool_or(req->cmd, FIELD_ONE_PER_KEY, true);
    request.done = answer_lite;
    if (read_names(req, &request))
        lite_pop_start(req->user, req, &request);
}

void handle_peek(struct request *req)
{
    const struct consume_handlers *handlers = req->user;
    struct pop_request request = {.kind = POP_PEEK, .done = answer_without_lists};
    if (!read_queue(req, &request) || !read_number(req, "maxMsgNums", &request.count_max))
        return;
    if (request.count_max > POP_MESSAGES_MAX) /* RocketMQ refuses this only in a pop. */
        request.count_max = POP_MESSAGES_MAX;
    pop_start(handlers->pops, req, &request);
}

void handle_notification(struct request *req)
{
    const struct consume_handlers *handlers = req->user;
    struct pop_request request = {.kind = POP_NOTIFY,
                                  .poll_ms = remoting_i64_or(req->cmd, "pollTime", 0),
                                  .order = order_of(req->cmd),
                                  .done = answer_notification};
    if (read_queue(req, &request))
        pop_start(handlers->pops, req, &request);
}

void handle_polling_info(struct request *req)
{
    const struct consume_handlers *handlers = req->user;
    struct pop_request request = {0};
    uint32_t count;
    if (!read_queue(req, &request) || !pop_count_waiting(handlers->pops, req, &request, &count))
        return;
    struct remoting_out out;
    reply_begin(&req->reply, &out, RC_SUCCESS, (struct str){0});
    remoting_put_i64(&out, "pollingNum", count);
    reply_out(&req->reply, &out, NULL);
}
