/*
 * retries.c - messages that have to be consumed again.
 *
 *   concurrent    given back to the broker (36), which delivers it again later, to any member of the group, from the
 *                 topic for retries; or puts it to the dead letters, when it has come often enough
 *   orderly       kept and tried again here, since the next ones have to wait for it; given back to the broker for the
 *                 dead letters, when it has come often enough
 *   broadcasting  kept and tried again here: the other members have their own
 *
 * A message goes back to the group that stores it. If that cannot read it any more, or has given its queue away and
 * does not answer, the queue's group gets a copy. What it does not take back is kept here, too, unless
 * it may be of a lost history. [loop]
 */
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "client/consumer/consuming.h"
#include "client/consumer/once.h"
#include "client/message/message.h"
#include "client/route/directory.h"
#include "client/state/soon.h"
#include "common/base/mem.h"
#include "common/protocol/codes.h"
#include "common/protocol/redelivery.h"
#include "common/protocol/topic_config.h"

#define BACK_TIMEOUT_MS  3000u
#define ORDERLY_RETRY_MS 1000u
#define DEAD_LETTER      -1 /* a delayLevel */
#define FIRST_LEVEL      3  /* of a retry whose delay the program has left open */

struct sending_back {
    struct call call; /* first */
    struct item *item;
    struct group *group;
    bool is_copy;
};

static struct lmq_consumer *consumer_of(const struct item *i)
{
    return i->tray->queue->consumer;
}

static void keep_here(struct item *i, uint32_t delay_ms)
{
    struct lmq_consumer *c = consumer_of(i);
    i->due_ms = loop_now_ms(c->client->loop) + delay_ms;
    i->waits = true;
    TAILQ_INSERT_TAIL(&c->retries, i, place);
    consumer_tick_soon(c);
}

static uint32_t usual_delay_ms(const struct item *i)
{
    return consumer_of(i)->orderly ? ORDERLY_RETRY_MS : consumer_of(i)->client->options.retry_ms;
}

/* How often it may come again. */
static uint32_t retries_max(const struct item *i)
{
    uint32_t set = consumer_of(i)->client->options.reconsume_max;
    return set != UINT32_MAX ? set : consumer_of(i)->orderly ? INT32_MAX : RETRIES_DEFAULT;
}

/* The group's topic for retries is as young as its first member: look for this broker's queue if we have not yet. */
static void expect_from(struct lmq_consumer *c, struct group *g)
{
    char topic[sizeof c->group + sizeof RETRY_PREFIX];
    snprintf(topic, sizeof topic, "%s%s", RETRY_PREFIX, c->group);
    if (route_find(directory_route(c->client, topic), g->name))
        return;
    c->has_retries = g;
    c->retries_wanted_ms = loop_now_ms(c->client->loop);
    consumer_rebalance_soon(c);
}

static void send_back(struct item *i, bool as_copy);

static void on_sent_back(struct call *call, int err, const struct remoting_cmd *answer)
{
    struct sending_back *b = (struct sending_back *)call;
    struct item *i = b->item;
    struct process_queue *pq = i->tray->queue;
    bool was_copy = b->is_copy;
    struct group *group = b->group;
    i->back = NULL;
    pq->backs--;
    free(b);
    if (err == 0 && (wire_is_stored(answer->code) || i->is_superseded)) {
        tray_pass_over(i);
        once_forget(i);
        item_free(i);
        expect_from(pq->consumer, group);
    } else if (!was_copy &&
               (err == 0 ? answer->code == RC_SYSTEM_ERROR && str_starts(answer->remark, REMARK_LOOKUP_FAILED)
                         : err == ERR_TIMEOUT && group != pq->group)) {
        send_back(i, true);
    } else {
        keep_here(i, i->delay_ms > 0 ? i->delay_ms : usual_delay_ms(i));
    }
    pq->on_event(pq, QUEUE_ANSWERED); /* frees `pq` when that was the last step of leaving */
}

/* RocketMQ's messageDelayLevel as it is by default: the first level that is not shorter. 0 lets the broker choose. */
static int64_t level_of(uint32_t delay_ms)
{
    static const uint32_t levels_s[] = {1,   5,   10,  30,  60,  120,  180,  240,  300,
                                        360, 420, 480, 540, 600, 1200, 1800, 3600, 7200};
    uint32_t count = sizeof levels_s / sizeof levels_s[0], level = 0;
    if (delay_ms == 0)
        return 0;
    while (level < count - 1 && levels_s[level] * 1000 < delay_ms)
        level++;
    return level + 1;
}

static int encode_reference(const struct item *i, struct buf **frame)
{
    struct remoting_out out;
    remoting_request(&out, REMOTING_BINARY, CONSUMER_SEND_MSG_BACK, 0, false);
    remoting_put_i64(&out, "offset", i->message->physical_offset);
    remoting_put_str(&out, "group", str_of(consumer_of(i)->group));
    remoting_put_i64(&out, "delayLevel", consumer_of(i)->orderly ? DEAD_LETTER : level_of(i->delay_ms));
    remoting_put_str(&out, "originMsgId", str_of(lmq_message_id(i->message)));
    remoting_put_str(&out, "originTopic", str_of(lmq_message_topic(i->message)));
    remoting_put_bool(&out, "unitMode", false);
    remoting_put_i64(&out, "maxReconsumeTimes", retries_max(i));
    return remoting_encode(&out, NULL, 0, frame);
}

static int write_retry_properties(const struct item *i, struct wr *w)
{
    const struct lmq_message *m = i->message;
    const char *origin_id = lmq_message_property(m, PROP_ORIGIN_ID);
    int64_t tries = MAX(m->reconsume_times, 0);
    char level[24];
    snprintf(level, sizeof level, "%lld",
             (long long)(i->delay_ms > 0 ? level_of(i->delay_ms) : FIRST_LEVEL + tries));
    const char *const added[][2] = {{PROP_UNIQ_KEY, lmq_message_id(m)},
                                    {PROP_RETRY_TOPIC, lmq_message_topic(m)},
                                    {PROP_ORIGIN_ID, origin_id[0] != '\0' ? origin_id : lmq_message_id(m)},
                                    {PROP_DELAY, level}};
    int rc = 0;
    for (struct str left = m->props, name, value; rc == 0 && props_next(&left, &name, &value);)
        if (value.len > 0 && (!message_is_transport_property(name) || str_is(name, PROP_REDELIVERY)))
            rc = props_put(w, name, value);
    for (size_t at = 0; rc == 0 && at < sizeof added / sizeof added[0]; at++)
        rc = props_put(w, str_of(added[at][0]), str_of(added[at][1]));
    return rc;
}

/* A send to the group's retry topic. The broker makes it a dead letter if it has come often enough. */
static int encode_copy(const struct item *i, struct buf **frame)
{
    const struct lmq_message *m = i->message;
    const struct lmq_consumer *c = consumer_of(i);
    char topic[sizeof c->group + sizeof RETRY_PREFIX], properties[PROPERTIES_MAX];
    snprintf(topic, sizeof topic, "%s%s", RETRY_PREFIX, c->group);
    struct wr w = wr_of(properties, sizeof properties);
    int rc = write_retry_properties(i, &w);
    if (rc)
        return rc;
    struct send_fields fields = {.group = str_of(c->group),
                                 .topic = str_of(topic),
                                 .properties = {properties, (size_t)((char *)w.p - properties)},
                                 .sys_flag = m->sys_flag & (SYS_COMPRESSED | SYS_COMPRESSION_MASK),
                                 .flag = m->flag,
                                 .reconsume_times = MIN(MAX(m->reconsume_times, 0), INT32_MAX - 1) + 1,
                                 .born_ms = (uint64_t)m->born_ms};
    struct remoting_out out;
    wire_send_head(&out, &fields);
    remoting_put_i64(&out, "l", retries_max(i));
    return remoting_encode(&out, m->stored_body.p, m->stored_body.len, frame);
}

static void send_back(struct item *i, bool as_copy)
{
    const struct process_queue *pq = i->tray->queue;
    const struct lmq_options *o = &pq->consumer->client->options;
    struct sending_back *b = mem_new(1, sizeof *b);
    if ((as_copy ? encode_copy(i, &b->call.frame) : encode_reference(i, &b->call.frame)) != 0) {
        free(b);
        keep_here(i, usual_delay_ms(i));
        return;
    }
    b->item = i;
    b->group = as_copy ? pq->group : i->stored_by;
    b->is_copy = as_copy;
    b->call.deadline_ms = pq_now_ms(pq) + BACK_TIMEOUT_MS;
    b->call.answer_ms = o->answer_ms;
    b->call.done = on_sent_back;
    i->back = b;
    i->tray->queue->backs++;
    line_send(b->group->line, &b->call);
}

void retry_item(struct item *i, uint32_t delay_ms)
{
    bool in_vain =
        i->message->reconsume_times >= 0 && (uint32_t)i->message->reconsume_times >= retries_max(i);
    i->delay_ms = delay_ms;
    if ((consumer_of(i)->orderly && !in_vain) || consumer_of(i)->model == LMQ_BROADCASTING)
        keep_here(i, delay_ms > 0 ? delay_ms : usual_delay_ms(i));
    else
        send_back(i, !i->stored_by);
}

void retry_forget(struct item *i)
{
    if (i->back) {
        line_cancel(i->back->group->line, &i->back->call);
        free(i->back);
        i->tray->queue->backs--;
    }
    if (i->waits)
        TAILQ_REMOVE(&consumer_of(i)->retries, i, place);
    i->back = NULL;
    i->waits = false;
}

void retries_give(struct lmq_consumer *c, uint64_t now_ms)
{
    struct item *i, *next;
    for (i = TAILQ_FIRST(&c->retries); i; i = next) {
        next = TAILQ_NEXT(i, place);
        if (i->due_ms > now_ms)
            continue;
        TAILQ_REMOVE(&c->retries, i, place);
        i->waits = false;
        if (!pq_is_giving(i->tray->queue))
            continue; /* it is forgotten with the others */
        i->message = message_again(i->message);
        i->message->reconsume_times++;
        struct item_list one = TAILQ_HEAD_INITIALIZER(one);
        TAILQ_INSERT_TAIL(&one, i, place);
        tray_put(i->tray, &one);
    }
}
