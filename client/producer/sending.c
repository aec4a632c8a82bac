/*
 * sending.c - messages out, on the client's thread.
 *
 *   sending_begin -> route of the topic (or of TBW102, for a new one)
 *                    -> queue -> frame -> line --answer--> result -> callback
 *                         ^                  |
 *                         +---another group--+  refused for now, or silent
 *
 * Between queue and frame, a message may wait for others: batching.h. With the local spool, routes come from there, and
 * it takes over what fails for a reason that passes, or must not overtake what it holds: spooler.h. A static topic's
 * queue is chosen once, and its owner at each attempt: ordering.h.
 *
 * Within a group the line finds the leader by itself. Only a message that is free to go to any queue goes to
 * another group; then both may have stored it. When a broker says that the route was wrong, a new one is asked for.
 */
#include "client/producer/sending.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "client/base/denial.h"
#include "client/producer/batching.h"
#include "client/producer/ordering.h"
#include "client/route/directory.h"
#include "client/route/groups.h"
#include "client/route/logical.h"
#include "client/telemetry/tally.h"
#include "client/telemetry/trace.h"
#include "common/base/cut.h"
#include "common/protocol/codes.h"
#include "common/protocol/durability.h"
#include "common/protocol/full_topic.h"

/* Each group that a message may still try gets an equal share of the time that is left, but at least a third. */
#define ABSENT_ASK_MS 1000u /* Limits how often sends to a group that is down ask for the route. */
#define SHARES_MAX    3u
/* Sends that are forwarded ask for the route this often. */
#define FORWARDED_ROUTE_MS 200u
/* The text of a refusal leaves room for the name that client_fail_answer appends. */
#define REFUSAL_TEXT_MAX (LMQ_ERROR_TEXT_MAX - sizeof " [LMQ_REFUSED SERVICE_NOT_AVAILABLE]" + 1)

static void on_done(struct call *call, int err, const struct remoting_cmd *answer);
static void on_written(struct call *call, int err, const struct remoting_cmd *answer);
static void find_queue(struct sending *s);
static void renew_route(struct sending *s);

/* Requests and replies bypass the spool: by the time it is replayed, nobody waits for them. */
static bool uses_spool(const struct sending *s)
{
    return s->producer->client->spooler && !s->is_request && !s->fields.reply;
}

/* ---- the end of a send ---- */

void sending_give_back(struct lmq_producer *p)
{
    if (!p->ending)
        return;
    p->ending = false;
    p->counters.in_flight--;
    p->counters.in_flight_bytes -= p->ending_bytes;
    pthread_cond_broadcast(&p->room);
}

static void end_send(struct sending *s, const lmq_send_result *result, const lmq_error *error)
{
    struct lmq_producer *p = s->producer;
    pthread_mutex_lock(&p->mutex);
    p->counters.sent += !error;
    p->counters.failed += error != NULL;
    p->counters.repeated += s->attempts > 1 ? s->attempts - 1 : 0;
    p->ending = true;
    p->ending_bytes = s->bytes;
    pthread_mutex_unlock(&p->mutex);
    if (s->callback)
        s->callback(s->arg, result, error);
    free(s);
    pthread_mutex_lock(&p->mutex);
    sending_give_back(p);
    pthread_mutex_unlock(&p->mutex);
}

static void trace_end(const struct sending *s, const struct remoting_cmd *answer,
                      const lmq_send_result *result)
{
    struct traced_send t = {&s->fields, s->body, s->deadline_ms - s->timeout_ms, s->attempts, s->delayed};
    trace_sent(s->producer->client, &t, answer, result);
}

static void tally(const struct sending *s, enum tally_count what)
{
    tally_sent(s->producer->client, &s->fields, s->body, what);
}

/* Take the next message out of a batch that has ended. NULL: none is left, and the batch is freed. */
static struct sending *next_member(struct sending *batch)
{
    struct sending *s = batch->members;
    if (!s) {
        free(batch);
        return NULL;
    }
    batch->members = s->next_member;
    s->attempts = batch->attempts;
    s->fields.born_ms = batch->fields.born_ms; /* as the broker stores it */
    memcpy(s->broker, batch->broker, sizeof s->broker);
    memcpy(s->logical_broker, batch->logical_broker, sizeof s->logical_broker);
    return s;
}

static void fail_send(struct sending *s, int err, int32_t code, const char *why)
{
    if (s->weakly_stored) { /* the program must not conclude that it is stored nowhere */
        err = ERR_IO;
        code = 0;
    }
    if (s->members) {
        for (struct sending *member; (member = next_member(s));)
            fail_send(member, err, code, why);
        return;
    }
    lmq_error error;
    if (code != 0)
        client_fail_answer(&error, code, why);
    else
        client_fail_err(&error, err, why);
    tally(s, TALLY_FAILED);
    trace_end(s, NULL, NULL);
    end_send(s, NULL, &error);
}

static lmq_send_status status_of(int32_t code)
{
    return code == RC_FLUSH_DISK_TIMEOUT    ? LMQ_SEND_FLUSH_DISK_TIMEOUT
           : code == RC_FLUSH_SLAVE_TIMEOUT ? LMQ_SEND_FLUSH_SLAVE_TIMEOUT
           : code == RC_SLAVE_NOT_AVAILABLE ? LMQ_SEND_SLAVE_NOT_AVAILABLE
                                            : LMQ_SEND_OK;
}

/* Returns the broker name for the send's result. A transaction's decision needs the group that has its half message. */
static const char *broker_of(const struct sending *s)
{
    bool is_half = (s->fields.sys_flag & SYS_TRANSACTION) == SYS_HALF;
    return sending_is_logical(s) && !is_half ? s->logical_broker : s->broker;
}

static void succeed_at(struct sending *s, const struct remoting_cmd *answer, int64_t offset,
                       struct str offset_id)
{
    lmq_send_result r = {.queue_offset = offset,
                         .queue_id = (int32_t)remoting_i64_or(answer, "queueId", -1),
                         .status = status_of(answer->code)};
    r.durability = (lmq_durability)durability_named(remoting_str(answer, FIELD_DURABILITY));
    if (!str_copy(offset_id, r.offset_id, sizeof r.offset_id))
        r.offset_id[0] = '\0';
    if (!str_copy(remoting_str(answer, "recallHandle"), r.recall_handle, sizeof r.recall_handle))
        r.recall_handle[0] = '\0';
    snprintf(r.message_id, sizeof r.message_id, "%s", s->id);
    snprintf(r.broker, sizeof r.broker, "%s", broker_of(s));
    /* "It was there already" counts only for a first attempt. In the answer to a later one it means that our own
     * earlier attempt has stored the message. */
    bool repeated =
        s->producer->client->tallies && s->attempts == 1 && remoting_bool_or(answer, FIELD_REPEATED, false);
    tally(s, repeated ? TALLY_REPEATED : TALLY_ACKNOWLEDGED);
    trace_end(s, answer, &r);
    struct lmq_producer *p = s->producer;
    p->answer = answer;
    end_send(s, &r, NULL);
    p->answer = NULL;
}

static void succeed(struct sending *s, const struct remoting_cmd *answer)
{
    struct str ids = remoting_str(answer, "msgId");
    int64_t offset = remoting_i64_or(answer, "queueOffset", -1);
    if (!s->members) {
        succeed_at(s, answer, offset, str_cut(&ids, ','));
        return;
    }
    for (struct sending *member; (member = next_member(s)); offset += offset >= 0 && offset < INT64_MAX)
        succeed_at(member, answer, offset, str_cut(&ids, ','));
}

/* ---- queues ---- */

/* `resting`: one that rests will do. */
static bool fits(const struct sending *s, const struct route_broker *b, bool resting)
{
    struct lmq_client *c = s->producer->client;
    struct group *g = group_find(c, b->name);
    return g && g != s->avoid && !b->is_absent &&
           (resting || !(group_rests(g) || (c->spooler && spooler_knows_down(c, g->name))));
}

/* Round robin over all queues. The turn of a group that rests, or where this message has failed, goes to another one:
 * if need be, to one that rests. */
static struct queue_at next_in_turn(struct sending *s, const struct route *r, uint32_t queues)
{
    struct lmq_producer *p = s->producer;
    struct queue_at q = route_write_queue(r, p->turn++ % queues);
    if (fits(s, q.broker, false))
        return q;
    uint32_t detour = p->detour++;
    for (uint32_t i = 0; i < 2 * r->broker_count; i++) {
        const struct route_broker *b = &r->brokers[(detour + i) % r->broker_count];
        uint32_t count = route_broker_write_queues(b);
        if (count > 0 && fits(s, b, i >= r->broker_count))
            return (struct queue_at){b, detour / r->broker_count % count};
    }
    return q;
}

static bool is_other_well(const struct sending *s, const struct route *r, const struct route_broker *chosen)
{
    for (uint32_t i = 0; i < r->broker_count; i++)
        if (&r->brokers[i] != chosen && route_broker_write_queues(&r->brokers[i]) > 0 &&
            fits(s, &r->brokers[i], false))
            return true;
    return false;
}

/* The program chooses. */
static int64_t selected(struct sending *s, const struct route *r, uint32_t queues)
{
    lmq_queue *list = calloc(queues, sizeof *list);
    ENSURE(list);
    for (uint32_t i = 0; i < queues; i++) {
        struct queue_at q = sending_is_logical(s) ? (struct queue_at){NULL, i} : route_write_queue(r, i);
        snprintf(list[i].topic, sizeof list[i].topic, "%s", s->fields.topic.p);
        snprintf(list[i].broker, sizeof list[i].broker, "%s", q.broker ? q.broker->name : s->logical_broker);
        list[i].id = (int32_t)q.id;
    }
    int64_t at = s->selector(s->selector_arg, list, queues);
    free(list);
    return at;
}

static int64_t by_selector_or_key(struct sending *s, const struct route *r, uint32_t queues)
{
    return s->selector ? selected(s, r, queues) : ((uint32_t)s->hash & INT32_MAX) % queues;
}

/* Round robin over the logical queues. It passes over those whose owner does not fit, as next_in_turn does. */
static uint32_t next_logical(struct sending *s, const struct route *r, uint32_t queues)
{
    uint32_t id = 0;
    for (uint32_t i = 0; i < 2 * queues; i++) {
        id = s->producer->turn++ % queues;
        const struct route_broker *b = logical_owner(r, id);
        if (b && route_broker_write_queues(b) > 0 && fits(s, b, i >= queues)) {
            s->elsewhere = r->broker_count > 1;
            s->hurried = s->elsewhere && is_other_well(s, r, b);
            break;
        }
    }
    return id;
}

/* As in RocketMQ's Java client, the id of a named queue is logical whatever broker it names. So a program goes on when
 * its topic becomes static. */
static bool choose_logical(struct sending *s, const struct route *r, uint32_t queues)
{
    logical_name(r, s->logical_broker);
    int64_t id = s->pinned                    ? s->fields.queue_id
                 : sending_takes_any_queue(s) ? next_logical(s, r, queues)
                                              : by_selector_or_key(s, r, queues);
    if (id < 0 || id >= queues)
        return false;
    s->fields.queue_id = (int32_t)id;
    memcpy(s->broker, s->logical_broker, sizeof s->broker);
    return true;
}

static bool choose(struct sending *s, const struct route *r)
{
    if (logical_count(r) > 0)
        return choose_logical(s, r, logical_count(r));
    s->logical_broker[0] = '\0';
    uint32_t queues = route_write_queues(r);
    if (s->pinned)
        return route_find(r, s->broker);
    if (queues == 0)
        return false;
    int64_t at = by_selector_or_key(s, r, queues);
    if (at < 0 || at >= queues)
        return false;
    bool free_to_go = sending_takes_any_queue(s);
    struct queue_at q = free_to_go ? next_in_turn(s, r, queues) : route_write_queue(r, (uint32_t)at);
    if (q.broker->is_absent) /* It may be back by now. */
        directory_ask_if_older(s->producer->client, s->fields.topic.p, ABSENT_ASK_MS);
    s->elsewhere = free_to_go && route_broker_write_queues(q.broker) < queues;
    s->hurried = s->elsewhere && is_other_well(s, r, q.broker);
    snprintf(s->broker, sizeof s->broker, "%s", q.broker->name);
    s->fields.queue_id = (int32_t)(s->borrowed ? q.id % DEFAULT_TOPIC_QUEUES : q.id);
    return true;
}

/* How many more groups it may try after the one that is chosen now. */
static uint32_t retries_left(const struct sending *s)
{
    const struct lmq_options *o = &s->producer->client->options;
    return (s->awaited ? o->send_retries : o->async_retries) - s->groups_tried;
}

static const char *no_choice(const struct sending *s)
{
    if (s->pinned && sending_is_logical(s))
        return "it is static, and has no queue with this id";
    return s->selector ? "the selector chose none of its queues, or it has none that can be written"
                       : "it has no queue that can be written";
}

static void fail_choice(struct sending *s)
{
    char text[LMQ_ERROR_TEXT_MAX];
    snprintf(text, sizeof text, "topic %.200s: %s", s->fields.topic.p, no_choice(s));
    fail_send(s, ERR_NO_ROUTE, 0, text);
}

/* The topic may have become static, or the queue may have moved, since it was chosen. Returns false if the send has
 * ended. */
static bool find_owner(struct sending *s)
{
    const struct route *r = directory_route(s->producer->client, s->fields.topic.p);
    if (!sending_is_logical(s) && !s->physical_only && logical_count(r) > 0 && !choose(s, r)) {
        fail_choice(s);
        return false;
    }
    /* Nobody would hear the refusal of a one-way send. Only a topic on one group can become static, and its queues keep
     * their ids. */
    s->fields.logical = sending_is_logical(s) || (s->fields.oneway && r && r->broker_count == 1);
    if (!sending_is_logical(s))
        return true;
    const struct route_broker *owner = logical_owner(r, s->fields.queue_id);
    const char *lane = uses_spool(s) ? spooler_lane_of_queue(s) : NULL;
    snprintf(s->broker, sizeof s->broker, "%s", lane ? lane : owner ? owner->name : s->logical_broker);
    return true;
}

static void send_now(struct sending *s);

/* Returns true if the send waits for older ones or for its queue's owner, or has waited in vain. */
static bool is_held(struct sending *s, const struct group *g)
{
    bool lacks_owner = sending_is_logical(s) && !g && !uses_spool(s);
    if (!lacks_owner && !ordering_must_wait(s, g))
        return false;
    if (!uses_spool(s) && loop_now_ms(s->producer->client->loop) >= s->deadline_ms) {
        char why[LMQ_ERROR_TEXT_MAX];
        snprintf(why, sizeof why, "queue %d of topic %.200s: %s", s->fields.queue_id, s->fields.topic.p,
                 lacks_owner ? "no broker group that is up has it"
                             : "older sends have not come back in time");
        fail_send(s, s->attempts == 0 ? ERR_NO_ROUTE : ERR_TIMEOUT, 0, why);
    } else {
        (lacks_owner ? ordering_await_route : ordering_hold)(s, send_now);
    }
    return true;
}

static void send_now(struct sending *s)
{
    struct lmq_client *c = s->producer->client;
    if (!find_owner(s))
        return;
    struct group *g = group_find(c, s->broker);
    if (is_held(s, g) || (uses_spool(s) && spooler_diverts(s)))
        return;
    s->fields.must_exist |= sending_is_logical(s);
    char why[LMQ_ERROR_TEXT_MAX];
    if (!g) {
        snprintf(why, sizeof why, "no address of broker %s is known", s->broker);
        fail_send(s, ERR_NO_ROUTE, 0, why);
        return;
    }
    if (s->attempts > 0) /* perhaps by this very group */
        s->fields.sys_flag |= MESSAGE_AGAIN;
    if (wire_send(&s->fields, s->body.p, s->body.len, &s->call.frame) != 0) {
        fail_send(s, ERR_TOO_LARGE, 0, "message does not fit a frame");
        return;
    }
    s->group = g;
    s->begun_ms = loop_now_ms(c->loop);
    group_tried(g);
    s->call.deadline_ms = s->deadline_ms;
    if (!s->fields.oneway && s->hurried && s->begun_ms < s->deadline_ms)
        s->call.deadline_ms =
            s->begun_ms + (s->deadline_ms - s->begun_ms) / MIN(retries_left(s) + 1, SHARES_MAX);
    s->call.answer_ms = c->options.answer_ms;
    s->call.flags = CALL_IN_ORDER | (s->fields.oneway ? CALL_ONEWAY : 0);
    s->call.done = s->fields.oneway ? on_written : on_done;
    if (uses_spool(s))
        spooler_note_leaving(s);
    if (s->is_request) /* the broker must know this client before the reply comes */
        heartbeat_if_due(c);
    ordering_note_leaving(s);
    line_send(g->line, &s->call);
}

/* What has been tried before is older than all that wait in batches, and must be repeated unchanged. */
static void send_or_batch(struct sending *s)
{
    if (s->groups_tried > 0)
        send_now(s);
    else
        batching_add(s, send_now);
}

/* ---- answers ---- */

/* Failures that another broker may not have. */
static bool is_local(int32_t code)
{
    return code == RC_SYSTEM_ERROR || code == RC_SYSTEM_BUSY || code == RC_SERVICE_NOT_AVAILABLE ||
           code == RC_NO_PERMISSION || code == RC_TOPIC_NOT_EXIST || code == RC_NO_BUYER_ID ||
           code == RC_NOT_IN_CURRENT_UNIT;
}

/* Refusals that a route of today would have spared us: the topic was deleted or moved, its queues are fewer or not
 * to be written any more. */
static bool is_about_route(int32_t code)
{
    return code == RC_TOPIC_NOT_EXIST || code == RC_NO_PERMISSION || code == RC_INVALID_PARAMETER;
}

/* A message that was not stored gets another queue, if there may be one. */
static bool try_again(struct sending *s, int err, int32_t code)
{
    struct lmq_client *c = s->producer->client;
    bool doubt = err == 0 && is_about_route(code) && !s->borrowed && !s->doubted && !s->foreign;
    if (err == ERR_CLOSED || loop_now_ms(c->loop) >= s->deadline_ms || retries_left(s) == 0)
        return false;
    s->groups_tried++;
    if (!doubt && (!s->elsewhere || (err == 0 && !is_local(code))))
        return false;
    s->avoid = s->group;
    if (doubt)
        renew_route(s);
    else
        find_queue(s);
    return true;
}

/* A send that is spooled goes to no other group: this one may have stored it, and only this one would recognize the
 * repetition. */
static bool is_spooled(struct sending *s, int err, const struct remoting_cmd *answer)
{
    return uses_spool(s) && spooler_takes_failed(s, err, answer);
}

/* retryAnotherBrokerWhenNotStoreOK. The first copy stays, so the message will be there twice. */
static bool try_for_better(struct sending *s, int32_t code)
{
    if (code == RC_SUCCESS || !s->hurried ||
        strcmp(s->producer->client->options.retry_not_stored, "true") != 0)
        return false;
    s->weakly_stored = true;
    return try_again(s, ERR_IO, 0);
}

/* The remark gets all the room, because it names the remedy. mqspool passes the response itself on. */
static void fail_for_full_topic(struct sending *s, const struct remoting_cmd *answer)
{
    struct lmq_producer *p = s->producer;
    char why[REFUSAL_TEXT_MAX];
    call_explain(&s->call, 0, answer, why, sizeof why);
    p->answer = answer;
    fail_send(s, 0, answer->code, why);
    p->answer = NULL;
}

static void on_done(struct call *call, int err, const struct remoting_cmd *answer)
{
    struct sending *s = (struct sending *)call;
    struct lmq_client *c = s->producer->client;
    s->attempts += call->attempts;
    if (is_spooled(s, err, answer))
        return;
    if (logical_wants_new_route(answer) && !s->physical_only && loop_now_ms(c->loop) < s->deadline_ms) {
        ordering_await_route(s, send_now);
        return;
    }
    ordering_note_back(s);
    if (err == 0 && wire_is_stored(answer->code)) {
        if (sending_is_logical(s) && remoting_has(answer, FIELD_STORED_BY))
            directory_ask_if_older(c, s->fields.topic.p, FORWARDED_ROUTE_MS);
        group_stored(s->group);
        if (!try_for_better(s, answer->code))
            succeed(s, answer);
        return;
    }
    if (err != 0 && err != ERR_CLOSED)
        group_failed(s->group, s->begun_ms);
    if (denial_of(answer) == 0 && try_again(s, err, answer ? answer->code : 0))
        return;
    if (says_topic_is_full(answer)) {
        fail_for_full_topic(s, answer);
        return;
    }
    char why[LMQ_ERROR_TEXT_MAX];
    size_t len = (size_t)snprintf(why, sizeof why, "send to broker %.100s: ", s->broker);
    call_explain(call, err, answer, why + len, sizeof why - len);
    fail_send(s, err, answer ? answer->code : 0, why);
}

/* One-way sends: nobody waits for the outcome. */
static void on_written(struct call *call, int err, const struct remoting_cmd *answer)
{
    struct sending *s = (struct sending *)call;
    s->attempts = call->attempts;
    if (is_spooled(s, err, answer))
        return;
    ordering_note_back(s);
    if (err != 0) {
        fail_send(s, err, 0, "not written to a connection in time");
        return;
    }
    tally(s, TALLY_ONEWAY);
    end_send(s, NULL, NULL);
}

/* ---- routes ---- */

/* No route came in time. What never left for a broker cannot be stored, and the program shall see that. */
static void fail_unrouted(struct sending *s, int err, const char *why)
{
    fail_send(s, err == ERR_TIMEOUT && s->attempts == 0 ? ERR_NO_ROUTE : err, 0, why);
}

static void on_template(void *arg, int err, const struct route *route, const char *why)
{
    struct sending *s = arg;
    s->borrowed = true;
    if (err == 0 && choose(s, route)) {
        send_or_batch(s);
        return;
    }
    char text[LMQ_ERROR_TEXT_MAX];
    snprintf(text, sizeof text, "topic %.100s does not exist, nor a template for it: %.150s",
             s->fields.topic.p, err != 0 ? why : no_choice(s));
    fail_unrouted(s, err != 0 ? err : ERR_NO_ROUTE, text);
}

static void on_route(void *arg, int err, const struct route *route, const char *why)
{
    struct sending *s = arg;
    if (err == 0 && s->groups_tried == 0 && batching_join_any(s))
        return;
    if (err == ERR_NO_ROUTE && !s->pinned) {
        directory_want(s->producer->client, DEFAULT_TOPIC, s->deadline_ms, on_template, s);
    } else if (err != 0) {
        fail_unrouted(s, err, why);
    } else if (!choose(s, route)) {
        if (!s->doubted && !s->selector) /* there may be a queue by now */
            renew_route(s);
        else
            fail_choice(s);
    } else {
        s->borrowed = false;
        send_or_batch(s);
    }
}

static void find_queue(struct sending *s)
{
    if (uses_spool(s))
        spooler_find_route(s);
    else
        directory_want(s->producer->client, s->fields.topic.p, s->deadline_ms, on_route, s);
}

/* The one we have does not fit what we see. Once for each message. */
static void renew_route(struct sending *s)
{
    s->doubted = true;
    directory_doubt(s->producer->client, s->fields.topic.p);
    find_queue(s);
}

void sending_begin(void *arg)
{
    struct sending *s = arg;
    s->number = ++s->producer->begun;
    tally_mark(s->producer->client, &s->fields, s->body);
    if (!s->foreign) {
        find_queue(s);
        return;
    }
    const struct route *layout = uses_spool(s) ? spooler_static_layout(s) : NULL;
    if (layout && !s->physical_only) /* There may be no route in memory. */
        logical_name(layout, s->logical_broker);
    send_now(s);
}

/* ---- back from the spool ---- */

static void on_spool_route(struct sending *s, const struct route *route)
{
    (s->borrowed ? on_template : on_route)(s, 0, route, "");
}

static void on_spool_end(struct sending *s, const lmq_error *error)
{
    ordering_note_back(s);
    if (s->members) {
        for (struct sending *member; (member = next_member(s));)
            on_spool_end(member, error);
        return;
    }
    lmq_send_result r = {.status = LMQ_SEND_SPOOLED, .queue_id = -1, .queue_offset = -1};
    snprintf(r.message_id, sizeof r.message_id, "%s", s->id);
    snprintf(r.broker, sizeof r.broker, "%s", broker_of(s));
    if (s->broker[0] != '\0')
        r.queue_id = s->fields.queue_id;
    tally(s, error ? TALLY_FAILED : TALLY_SPOOLED);
    if (error)
        trace_end(s, NULL, NULL);
    end_send(s, error ? NULL : &r, error);
}

const struct spooler_ops sending_spooler_ops = {on_spool_route, send_now, on_spool_end};
