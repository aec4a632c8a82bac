/*
 * running.c - what a consumer is doing, as RocketMQ's ConsumerRunningInfo (307). [loop]
 *
 * A library cannot take the stacks of a C program's threads. In their place it says which thread has which message, and
 * for how long; the number is the kernel's, as top -H and gdb show it.
 */
#include <stdio.h>

#include "client/consumer/consuming.h"
#include "client/message/message.h"
#include "client/route/groups.h"
#include "common/base/clock.h"
#include "common/json/json_put.h"
#include "common/protocol/skip.h"

#define MESSAGES_NAMED_MAX 1000u /* those that are out for longest */
#define THREADS_MAX_BYTES  (MESSAGES_NAMED_MAX * 1024u)

/* Java reads properties as texts. */
static void put_property(struct jw *w, const char *key, uint64_t number)
{
    char text[I64_TEXT_MAX];
    jw_put_str(w, key, (struct str){text, i64_text((int64_t)number, text)});
}

static void write_properties(struct jw *w, const struct lmq_consumer *c, const struct handout_counts *counts)
{
    jw_put_object(w, "properties");
    jw_put_cstr(w, "PROP_CLIENT_VERSION", "libledgermq");
    jw_put_cstr(w, "PROP_CONSUMEORDERLY", c->orderly ? "true" : "false");
    put_property(w, "PROP_CONSUMER_START_TIMESTAMP", c->made_ms);
    jw_put_cstr(w, "PROP_CONSUME_TYPE", c->model == LMQ_SHARED ? "CONSUME_POP" : "CONSUME_PASSIVELY");
    jw_put_cstr(w, "PROP_NAMESERVER_ADDR", c->client->options.namesrv);
    jw_put_cstr(w, RUNNING_DROPS_SKIPPED, "true");
    put_property(w, "consumed", counts->consumed);
    put_property(w, "retried", counts->retried);
    put_property(w, "expired", counts->expired);
    put_property(w, "unfinished", counts->out);
    put_property(w, "oldestUnfinishedMillis", counts->oldest_ms);
    jw_end_object(w);
}

static int64_t wall_ms(const struct process_queue *pq, uint64_t loop_ms)
{
    return loop_ms == 0 ? 0 : (int64_t)(clock_wall_ms() - (pq_now_ms(pq) - loop_ms));
}

static void write_queue(struct jw *w, const struct process_queue *pq)
{
    const struct item *first = TAILQ_FIRST(&pq->pending), *last = TAILQ_LAST(&pq->pending, item_list);
    pq_write_key(w, pq);
    jw_object(w);
    jw_put_i64(w, "commitOffset", pq_committable(pq));
    jw_put_i64(w, "cachedMsgCount", pq->item_count);
    jw_put_i64(w, "cachedMsgMinOffset", first ? first->offset : 0);
    jw_put_i64(w, "cachedMsgMaxOffset", last ? last->offset : 0);
    jw_put_i64(w, "cachedMsgSizeInMiB", (int64_t)(pq->item_bytes >> 20));
    jw_put_i64(w, "lastPullTimestamp", wall_ms(pq, pq->pulled_ms));
    jw_put_i64(w, "lastConsumeTimestamp", wall_ms(pq, pq->consumed_ms));
    jw_put_i64(w, "lastLockTimestamp", wall_ms(pq, pq->locked_ms));
    jw_put_bool(w, "locked", pq->locked_ms != 0);
    jw_end_object(w);
}

/* In the layout of Java's stacks, so that tools find the thread's name in the same way. */
static void name_thread(void *text, const struct item *i, uint64_t out_ms)
{
    bld_fmt(text, "thread-%-33dTID: %d STATE: %s\n", i->thread, i->thread,
            i->in_listener ? "IN_LISTENER" : "UNFINISHED");
    bld_fmt(text, "thread-%-33dmessage %.255s of topic %.255s, queue %d, offset %lld, taken %llu ms ago\n\n",
            i->thread, lmq_message_id(i->message), i->message->topic, i->message->queue_id,
            (long long)i->message->queue_offset, (unsigned long long)out_ms);
}

static void write_threads(struct jw *w, const struct lmq_consumer *c)
{
    struct bld text = bld_of(THREADS_MAX_BYTES);
    handout_visit_out(c->handout, MESSAGES_NAMED_MAX, name_thread, &text);
    struct buf *b = bld_take(&text);
    jw_put_str(w, "jstack", buf_str(b));
    buf_unref(b);
}

void running_write(struct jw *w, const struct lmq_consumer *c, bool threads)
{
    struct handout_counts counts;
    handout_count(c->handout, &counts);
    jw_object(w);
    write_properties(w, c, &counts);
    jw_key(w, "subscriptionSet");
    subscriptions_write(w, c);
    jw_put_object(w, "mqTable");
    const struct process_queue *pq;
    TAILQ_FOREACH(pq, &c->queues, link)
        write_queue(w, pq);
    jw_end_object(w);
    if (threads)
        write_threads(w, c);
    jw_end_object(w);
}
