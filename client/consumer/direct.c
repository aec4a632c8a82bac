/*
 * direct.c - an operator tells a consumer to consume one message now, out of turn (309). [loop]
 *
 * It reaches the program as any other does, through a tray that belongs to no queue; so it needs no thread of its own,
 * and a program that polls gets it too. The outcome goes to the operator only: no offset moves, and nothing is retried.
 */
#include "client/consumer/consuming.h"
#include "client/message/message.h"
#include "client/state/soon.h"
#include "common/base/mem.h"
#include "common/protocol/codes.h"

#define RESULT_MAX_BYTES 256u

struct direct {
    struct tray tray;
    struct item item;
    struct reply_to reply;
    uint64_t begun_ms;
};

static const char *obstacle(const struct lmq_consumer *c)
{
    if (c->orderly)
        return "the consumer is orderly, and a message out of turn would break that";
    if (c->closing || c->paused)
        return "the consumer is paused, or ends";
    return c->direct ? "the program has not finished the last message that it was given directly" : NULL;
}

static void give(struct lmq_consumer *c, struct lmq_message *m, const struct reply_to *reply)
{
    struct direct *d = c->direct = mem_new(1, sizeof *d);
    d->item = (struct item){.tray = &d->tray, .message = m, .offset = m->queue_offset};
    d->reply = *reply;
    d->begun_ms = loop_now_ms(c->client->loop);
    tray_init(&d->tray, c->handout, NULL, TRAY_CONCURRENT);
    tray_open(&d->tray, UINT64_MAX);
    struct item_list one = TAILQ_HEAD_INITIALIZER(one);
    TAILQ_INSERT_TAIL(&one, &d->item, place);
    tray_put(&d->tray, &one);
    consumer_tick_soon(c);
}

void direct_begin(struct lmq_consumer *c, const struct remoting_cmd *cmd, const struct reply_to *reply)
{
    struct buf *bytes = buf_copy(cmd->body.p, cmd->body.len);
    struct rd left = rd_of(bytes->data, bytes->len);
    struct stored s;
    struct err err;
    char broker[ROUTE_NAME_MAX];
    (void)str_copy(remoting_str(cmd, "brokerName"), broker, sizeof broker);
    if (obstacle(c))
        reply_code(reply, RC_SYSTEM_ERROR, "%s", obstacle(c));
    else if (stored_next(&left, &s, &err) != 0)
        reply_code(reply, RC_MESSAGE_ILLEGAL, "%s", err.text);
    else
        give(c, message_from_stored(bytes, &s, broker), reply);
    buf_unref(bytes);
}

void direct_end(struct lmq_consumer *c, lmq_consume outcome)
{
    struct direct *d = c->direct;
    if (!d)
        return;
    struct bld result = bld_of(RESULT_MAX_BYTES);
    bld_fmt(&result, "{\"autoCommit\":true,\"consumeResult\":\"%s\",\"order\":false,\"spentTimeMills\":%llu}",
            outcome == LMQ_CONSUMED ? "CR_SUCCESS" : "CR_LATER",
            (unsigned long long)(loop_now_ms(c->client->loop) - d->begun_ms));
    reply_body(&d->reply, &result);
    tray_take_back(&d->tray, true);
    lmq_message_free(d->item.message);
    free(d);
    c->direct = NULL;
}
