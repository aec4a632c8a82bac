/*
 * obey.c - what an operator has a broker tell or ask a consumer: go on at these offsets, or drop this message (220),
 * where are you (221), what are you doing (307), consume this (309). [loop]
 */
#include "client/consumer/consuming.h"
#include "client/state/group.h"
#include "common/json/json_put.h"
#include "common/protocol/codes.h"
#include "common/protocol/queue_key.h"
#include "common/protocol/skip.h"

#define TABLE_NODES_MAX  400000u /* 65,536 queues */
#define STATUS_MAX_BYTES (8u << 20)

/* A queue that is not ours is another member's business. */
static void reset_queue(struct lmq_consumer *c, const struct queue_key *q, int64_t offset)
{
    struct process_queue *pq;
    TAILQ_FOREACH(pq, &c->queues, link)
        if (offset >= 0 && pq->id == (uint32_t)q->id && strcmp(q->broker, pq_route_name(pq)) == 0 &&
            strcmp(q->topic, pq->subscription->topic) == 0)
            pq_seek(pq, offset);
}

/* The table has queues as its keys. RocketMQ sends a list instead when the operator says that the clients are C++. */
static void reset_offsets(struct lmq_consumer *c, struct str body)
{
    struct json_doc *doc;
    struct err err;
    if (json_parse(body, TABLE_NODES_MAX, &doc, &err) != 0) {
        client_trouble(c->client, LMQ_IO, "a reset of offsets cannot be read: %s", err.text);
        return;
    }
    const struct json *table = json_get(json_root(doc), "offsetTable");
    for (const struct json *row = table ? table->first : NULL; row; row = row->next) {
        struct queue_key q;
        if (queue_key_read(row, &q))
            reset_queue(c, &q, json_i64(table->type == JSON_ARRAY ? json_get(row, "offset") : row, -1));
    }
    json_free(doc);
}

static void drop_skipped(const struct lmq_consumer *c, const struct remoting_cmd *cmd)
{
    struct process_queue *pq;
    TAILQ_FOREACH(pq, &c->queues, link)
        if (str_is(remoting_str(cmd, "topic"), pq->subscription->topic))
            pq_drop_skipped(pq, remoting_i64_or(cmd, FIELD_SKIPPED_POSITION, -1),
                            remoting_i64_or(cmd, FIELD_SKIPPED_STORE_MS, -1));
}

static void write_offset(struct jw *w, const struct process_queue *pq)
{
    pq_write_key(w, pq);
    jw_i64(w, pq_committable(pq));
}

static void answer_status(const struct lmq_consumer *c, const struct reply_to *reply,
                          const struct remoting_cmd *cmd)
{
    struct bld text = bld_of(STATUS_MAX_BYTES);
    struct jw w = jw_of(&text);
    jw_object(&w);
    jw_put_object(&w, "messageQueueTable");
    const struct process_queue *pq;
    TAILQ_FOREACH(pq, &c->queues, link)
        if (str_is(remoting_str(cmd, "topic"), pq->subscription->topic) && pq_committable(pq) >= 0)
            write_offset(&w, pq);
    jw_end_object(&w);
    jw_end_object(&w);
    reply_body(reply, &text);
}

static void answer_running(const struct lmq_consumer *c, const struct reply_to *reply,
                           const struct remoting_cmd *cmd)
{
    struct bld text = bld_of(STATUS_MAX_BYTES);
    struct jw w = jw_of(&text);
    running_write(&w, c, remoting_bool_or(cmd, "jstackEnable", false));
    reply_body(reply, &text);
}

void consumer_obey(struct lmq_consumer *c, struct line *line, const struct remoting_cmd *cmd)
{
    if (cmd->code == RESET_CONSUMER_CLIENT_OFFSET) { /* one-way */
        if (remoting_str(cmd, FIELD_SKIPPED_POSITION).len > 0)
            drop_skipped(c, cmd);
        else
            reset_offsets(c, cmd->body);
        return;
    }
    struct reply_to reply = line_reply_to(line);
    if (cmd->code == GET_CONSUMER_STATUS_FROM_CLIENT)
        answer_status(c, &reply, cmd);
    else if (cmd->code == GET_CONSUMER_RUNNING_INFO)
        answer_running(c, &reply, cmd);
    else if (cmd->code == CONSUME_MESSAGE_DIRECTLY)
        direct_begin(c, cmd, &reply);
}
