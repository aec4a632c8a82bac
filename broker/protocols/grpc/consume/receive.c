/*
 * receive.c - ReceiveMessage: pops until there are messages or the poll time is over, and streams the result.
 *
 * A pop that fails for lack of a leader is repeated, so the client does not notice an election.
 */
#include "broker/pipeline/config/settings.h"
#include "broker/pipeline/context/counters.h"
#include "broker/pipeline/request/gate.h"
#include "broker/protocols/grpc/consume/internal.h"
#include "broker/protocols/grpc/consume/large_responses.h"
#include "broker/protocols/grpc/consume/other_groups.h"
#include "broker/protocols/grpc/consume/poll_time.h"
#include "broker/protocols/grpc/consume/renewal.h"
#include "broker/protocols/grpc/consume/stream.h"
#include "broker/protocols/grpc/core/resource.h"
#include "broker/protocols/grpc/core/route_cache.h"
#include "broker/protocols/grpc/core/status.h"
#include "broker/protocols/grpc/core/values.h"
#include "common/protocol/codes.h"

#define INVISIBLE_MIN_MS 10000 /* RocketMQ's proxy refuses a receive with a shorter invisible duration. */
#define PAUSE_MS         100u /* A repeated pop and an error wait this long, because some SDKs retry at once. */
#define ATTEMPT_ID_MAX   128u /* This limits the bytes of attempt_id, for which SDKs use a UUID. */

/* It lies in the call's arena. At any time it waits either for the timer `pause`, or (`waiting`) for a response or its
 * writing. */
struct receive {
    struct call *call;
    struct receipt source;           /* What the receipts of its messages have in common. */
    const struct route_group *other; /* The queue's broker group, or NULL if it is this one. */
    struct other_groups others;
    const struct route_group *visited; /* The pop in flight has gone to this one of `others`. */
    uint64_t ask_others_ms; /* The loop time from which they are asked again, or UINT64_MAX for never. */
    bool lite, waiting;
    bool is_finished; /* Only `others` still needs the call. */
    uint64_t poll_end_ms;
    Mq__Status *failure; /* It is sent when the pause ends. If it is NULL, the pop is repeated then. */
    struct timer pause, deadline;
    LIST_ENTRY(receive) link;
};

static uint64_t now_ms(const struct receive *r)
{
    return loop_now_ms(r->call->gateway->front->loop);
}

/* ---- the response ---- */

static void finish(struct receive *r)
{
    timer_release(&r->pause);
    timer_release(&r->deadline);
    LIST_REMOVE(r, link);
    r->is_finished = true;
    if (r->others.unanswered > 0)
        call_end(r->call);
    else
        call_finish(r->call);
}

/* Answers without messages. While a request is in flight, this ends only the stream, and the request's
 * callback frees the call. */
static void answer(struct receive *r, Mq__Status *status)
{
    if (stream_write_status(r->call, status) && status->code != MQ__CODE__MESSAGE_NOT_FOUND)
        metric_add(&r->call->gateway->front->counters->grpc_failures, 1);
    stream_write_timestamp(r->call);
    if (r->waiting)
        call_end(r->call);
    else
        finish(r);
}

static Mq__Status *not_found(struct receive *r)
{
    return status_new(&r->call->arena, MQ__CODE__MESSAGE_NOT_FOUND, "no new message");
}

static void fail(struct receive *r, Mq__Status *failure)
{
    r->failure = failure;
    if (r->call->cancelled || r->call->gateway->stopping)
        answer(r, failure);
    else
        timer_start(&r->pause, PAUSE_MS);
}

static void on_written(struct call *call, bool is_delivered)
{
    struct receive *r = call->data;
    r->waiting = false;
    if (is_delivered)
        finish(r);
    else
        answer(r, not_found(r));
}

static void deliver(struct receive *r, const struct bridge_result *result)
{
    if (r->visited) {
        r->source.handle.broker = str_of(r->visited->broker->name);
        r->source.address = r->visited->is_local ? NULL : r->visited->address;
    }
    if (!r->call->session->ended)
        consumer_of(r->call->session)->active_ms = now_ms(r);
    int rc = stream_deliver(r->call, &r->source, r->lite, result);
    r->waiting = rc == ERR_TOO_LARGE;
    if (r->waiting)
        large_responses_add(r->call, &r->source, r->lite, result, on_written);
    else
        on_written(r->call, rc == 0);
}

/* ---- popping ---- */

static bool is_abandoned(const struct receive *r)
{
    return r->call->cancelled || r->call->session->ended || r->call->gateway->stopping;
}

static Mq__Status *check_filter(struct arena *arena, const Mq__FilterExpression *filter, bool lite)
{
    if (!filter)
        return NULL;
    struct str text = str_trim(str_of(filter->expression));
    bool is_sql = filter->type == MQ__FILTER_TYPE__SQL;
    if (!is_sql && filter->type != MQ__FILTER_TYPE__TAG &&
        filter->type != MQ__FILTER_TYPE__FILTER_TYPE_UNSPECIFIED)
        return status_new(arena, MQ__CODE__ILLEGAL_FILTER_EXPRESSION, "filter type %d is neither TAG nor SQL",
                          (int)filter->type);
    if (is_sql && text.len == 0)
        return status_new(arena, MQ__CODE__ILLEGAL_FILTER_EXPRESSION, "the SQL filter is empty");
    if (!is_sql && text.len > 0 && filter->expression[strspn(filter->expression, "| ")] == 0)
        return status_new(arena, MQ__CODE__ILLEGAL_FILTER_EXPRESSION, "the tag filter names no tag");
    if (lite && (is_sql || (text.len > 0 && !str_is(text, "*"))))
        return status_new(arena, MQ__CODE__ILLEGAL_FILTER_EXPRESSION,
                          "lite topics cannot be filtered; use the tag *");
    return NULL;
}

static void switch_to_lite(struct receive *r)
{
    const Mq__ReceiveMessageRequest *request = r->call->request;
    Mq__Status *failure = check_filter(&r->call->arena, request->filter_expression, true);
    r->lite = true;
    r->ask_others_ms = UINT64_MAX;
    lite_sync_remember(r->call->session, r->source.group, r->source.topic);
    if (failure)
        fail(r, failure);
    else
        timer_start(&r->pause, 0);
}

static void on_news_of_others(struct call *call)
{
    struct receive *r = call->data;
    if (r->is_finished && r->others.unanswered == 0)
        call_finish(call);
    else if (!r->is_finished && !r->waiting && !r->failure)
        timer_start(&r->pause, 0);
}

static void on_route_of_others(struct call *call, const struct route *route, Mq__Status *failure)
{
    (void)failure;
    struct receive *r = call->data;
    if (route && !r->is_finished && !is_abandoned(r))
        other_groups_begin(&r->others, route, r->source.handle.broker);
    if (--r->others.unanswered == 0)
        on_news_of_others(call);
}

/* The answers of other groups end the pause. One that is silent delays the next pop only by that. */
static void pause_and_ask_others(struct receive *r)
{
    timer_start(&r->pause, PAUSE_MS);
    if (now_ms(r) + PAUSE_MS < r->ask_others_ms)
        return;
    r->ask_others_ms = now_ms(r) + OTHER_GROUPS_PERIOD_MS;
    if (r->others.count > 0) {
        other_groups_ask(&r->others);
    } else if (r->others.unanswered == 0) {
        r->others.unanswered++;
        route_cache_query(r->call, r->source.topic, on_route_of_others);
    }
}

static void on_popped(void *arg, const struct bridge_result *result)
{
    struct receive *r = arg;
    r->waiting = false;
    int32_t code = result->code;
    /* A consumer may start before the send that creates its topic. */
    bool awaits_topic = code == RC_TOPIC_NOT_EXIST && route_creates_topics(r->call->gateway);
    bool is_empty =
        code == RC_SUCCESS || code == RC_POLLING_TIMEOUT || code == RC_PULL_NOT_FOUND || awaits_topic;
    bool has_time = now_ms(r) + PAUSE_MS < r->poll_end_ms;
    if (code == RC_SUCCESS && result->messages.len > 0)
        deliver(r, result);
    else if (is_abandoned(r) || ((is_empty || r->visited) && !has_time))
        answer(r, not_found(r));
    else if (r->visited) /* The client has not asked that group, so its errors do not count. */
        timer_start(&r->pause, 0);
    else if (code == RC_ILLEGAL_OPERATION && !r->lite)
        switch_to_lite(r);
    else if (has_time && (is_empty || code == RC_SERVICE_NOT_AVAILABLE))
        pause_and_ask_others(r);
    else if (code == RC_POLLING_FULL)
        fail(r,
             status_new(&r->call->arena, MQ__CODE__TOO_MANY_REQUESTS, "too many polls wait for this topic"));
    else
        fail(r, status_of_code(&r->call->arena, code, result->remark));
}

/* Go's lite push consumer asks for no renewal. That SDK has no lite SimpleConsumer. */
static bool may_be_push_consumer(const struct receive *r)
{
    const Mq__ReceiveMessageRequest *request = r->call->request;
    return request->auto_renew || (r->lite && r->call->session->language == LANG_GO);
}

/* The pop leaves its order open, so that the leader decides by the group's configuration. */
static void pop(struct receive *r)
{
    struct call *call = r->call;
    const Mq__ReceiveMessageRequest *request = call->request;
    const Mq__FilterExpression *filter = request->filter_expression;
    r->visited = other_groups_take(&r->others);
    const struct route_group *other = r->visited ? r->visited : r->other;
    uint64_t until_ms = r->ask_others_ms < r->poll_end_ms ? r->ask_others_ms : r->poll_end_ms;
    /* All clients share the connection to another broker group, so its pops do not wait there, but are repeated. */
    uint64_t wait_ms = !other && until_ms > now_ms(r) ? until_ms - now_ms(r) : 0;
    struct pop_request typed = {
        .kind = POP_TAKE,
        .group = r->source.group,
        .topic = r->source.topic,
        .queue_id = -1,
        .count_max = stream_batch_size(call, r->source.topic),
        .invisible_ms = (int64_t)r->source.handle.invisible_ms,
        .poll_ms = (int64_t)wait_ms,
        .expression_type = filter && filter->type == MQ__FILTER_TYPE__SQL ? STR("SQL92") : STR("TAG"),
        .expression = filter && filter->expression[0] ? str_of(filter->expression) : STR("*"),
        .attempt_id = str_of(request->attempt_id),
        .client_id = str_of(call->session->client_id),
        .order = POP_ORDER_OF_GROUP,
        .is_one_per_key = may_be_push_consumer(r),
        .refuses_lite_group = true};
    r->waiting = true;
    operation_pop(route_path(call, other), &typed, r->lite, on_popped, r);
}

static void on_pause_over(void *arg)
{
    struct receive *r = arg;
    if (r->failure || is_abandoned(r))
        answer(r, r->failure ? r->failure : not_found(r));
    else
        pop(r);
}

static void on_deadline_near(void *arg)
{
    struct receive *r = arg;
    const struct front *front = r->call->gateway->front;
    if (!r->failure && !front->stopped && gate_role(front->gate)->leader == DL_NOBODY)
        r->failure =
            status_new(&r->call->arena, MQ__CODE__HA_NOT_AVAILABLE, "the broker group has no leader");
    answer(r, r->failure ? r->failure : not_found(r));
}

static void on_cancel(struct call *call)
{
    struct receive *r = call->data;
    if (!r->waiting)
        finish(r);
}

static void on_route(struct call *call, const struct route *route, Mq__Status *failure)
{
    struct receive *r = call->data;
    r->waiting = false;
    r->other = route ? receipt_find_group(route, r->source.handle.broker) : NULL;
    if (is_abandoned(r)) {
        answer(r, not_found(r));
    } else if (r->other) {
        r->source.address = r->other->address;
        pop(r);
    } else if (route) {
        fail(r,
             status_new(&call->arena, MQ__CODE__TOPIC_NOT_FOUND, "topic %s has no queue in broker group %s",
                        r->source.topic.p, r->source.handle.broker.p));
    } else {
        fail(r, failure);
    }
}

void receive_end_all(struct grpc_consume *consume)
{
    for (struct receive *r = LIST_FIRST(&consume->receives), *next; r; r = next) {
        next = LIST_NEXT(r, link);
        answer(r, r->failure ? r->failure : not_found(r));
    }
}

/* ---- the request ---- */

/* Fills in what the request asks for, and returns NULL or the reason to refuse it. */
static Mq__Status *read_request(struct receive *r)
{
    struct call *call = r->call;
    const Mq__ReceiveMessageRequest *request = call->request;
    const Mq__MessageQueue *queue = request->message_queue;
    Mq__Status *failure = resource_topic(call, queue ? queue->topic : NULL, &r->source.topic);
    if (!failure)
        failure = resource_group(call, request->group, &r->source.group);
    if (failure)
        return failure;
    int64_t invisible_ms =
        request->auto_renew ? RENEWAL_LEASE_MS : values_duration_ms(request->invisible_duration);
    if (invisible_ms < INVISIBLE_MIN_MS || invisible_ms > INVISIBLE_MAX_MS)
        return status_new(&call->arena, MQ__CODE__ILLEGAL_INVISIBLE_TIME,
                          "the invisible duration is %lld ms; it must be from %d to %d ms",
                          (long long)invisible_ms, INVISIBLE_MIN_MS, INVISIBLE_MAX_MS);
    if (values_duration_ms(request->long_polling_timeout) < 0)
        return status_new(&call->arena, MQ__CODE__ILLEGAL_POLLING_TIME,
                          "the long polling timeout is negative");
    if (request->batch_size < 1)
        return status_new(&call->arena, MQ__CODE__BAD_REQUEST, "the batch size is %d; it must be at least 1",
                          request->batch_size);
    if (strlen(request->attempt_id) > ATTEMPT_ID_MAX)
        return status_new(&call->arena, MQ__CODE__BAD_REQUEST, "the attempt id has more than %u bytes",
                          ATTEMPT_ID_MAX);
    bool is_named = queue && queue->broker && queue->broker->name[0];
    r->source.handle.broker =
        str_of(is_named ? queue->broker->name : call->gateway->front->settings->broker_name);
    r->source.handle.invisible_ms = (uint64_t)invisible_ms;
    r->lite = consumer_is_lite(call, r->source.group);
    if (request->auto_renew && renewal_is_full(consumer_holder(call->session)))
        return status_new(
            &call->arena, MQ__CODE__TOO_MANY_REQUESTS,
            "too many messages are unacknowledged: a client may hold %u, and all clients of a replica %u",
            RENEWAL_CLIENT_MAX, RENEWAL_ALL_MAX);
    return check_filter(&call->arena, request->filter_expression, r->lite);
}

static void start_timers(struct receive *r)
{
    const Mq__ReceiveMessageRequest *request = r->call->request;
    uint64_t now = now_ms(r), deadline = r->call->deadline_ms;
    int64_t wanted_ms = values_duration_ms(request->long_polling_timeout);
    struct poll_time time =
        poll_time_of(request->long_polling_timeout && wanted_ms >= 0 ? wanted_ms : POLL_UNSET,
                     deadline > now ? deadline - now : 0);
    r->poll_end_ms = now + time.wait_ms;
    timer_init(&r->pause, r->call->gateway->front->loop, on_pause_over, r);
    timer_init(&r->deadline, r->call->gateway->front->loop, on_deadline_near, r);
    timer_start(&r->deadline, time.answer_ms);
}

/* A push consumer polls all broker groups at once, and a short poll soon goes on to the next. */
static void plan_other_groups(struct receive *r)
{
    const Mq__ReceiveMessageRequest *request = r->call->request;
    bool asks = !request->auto_renew && !r->lite &&
                r->poll_end_ms >= now_ms(r) + OTHER_GROUPS_PERIOD_MS / 2 &&
                other_groups_may_exist(r->call->gateway, r->source.topic);
    r->ask_others_ms = asks ? 0 : UINT64_MAX;
    r->others = (struct other_groups){.call = r->call, .names = &r->source, .on_news = on_news_of_others};
}

void consume_receive_message(struct call *call)
{
    struct receive *r = arena_new(&call->arena, 1, sizeof *r);
    r->call = call;
    call->data = r;
    call->on_cancel = on_cancel;
    LIST_INSERT_HEAD(&call->gateway->consume->receives, r, link);
    start_timers(r);
    Mq__Status *failure = is_abandoned(r) ? not_found(r) : read_request(r);
    if (failure) {
        fail(r, failure);
        return;
    }
    if (r->lite)
        lite_sync_remember(call->session, r->source.group, r->source.topic);
    plan_other_groups(r);
    if (receipt_is_local(call->gateway, r->source.handle.broker)) {
        pop(r);
    } else {
        r->waiting = true;
        route_query(call, r->source.topic, NULL, on_route);
    }
}
