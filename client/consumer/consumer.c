/*
 * consumer.c - a consumer from its beginning to its end: subscriptions, start, timers, stop.
 *
 * The stop goes in this order: no more queues are taken; nothing more is given to the program, and listeners that run
 * are waited for; all queues leave (process_queue.c), which calls the program and commits their offsets; the group is
 * told that we leave. Locks are renewed until then.
 */
#include <stdio.h>
#include <stdlib.h>

#include "client/base/handover.h"
#include "client/consumer/consuming.h"
#include "client/consumer/once.h"
#include "client/consumer/puller.h"
#include "client/consumer/shared.h"
#include "client/route/groups.h"
#include "client/state/soon.h"
#include "client/telemetry/tally.h"
#include "client/telemetry/trace.h"
#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/base/mem.h"
#include "common/base/rng.h"
#include "common/protocol/codes.h"

#define LEAVING_MS 10000u /* before we say that the program's callback holds up the end; commits take less */

lmq_status lmq_consumer_new(lmq_client *client, const char *group, lmq_model model, lmq_consumer **out,
                            lmq_error *error)
{
    struct lmq_consumer *c = mem_new(1, sizeof *c);
    *out = NULL;
    c->client = client;
    c->model = model;
    c->made_ms = clock_wall_ms();
    c->on_request = consumer_obey;
    TAILQ_INIT(&c->subscriptions);
    TAILQ_INIT(&c->queues);
    TAILQ_INIT(&c->leaving);
    TAILQ_INIT(&c->retries);
    TAILQ_INIT(&c->wishes);
    TAILQ_INIT(&c->shared.sources);
    if (!group || group[0] == '\0' || strlen(group) + sizeof(RETRY_PREFIX) > sizeof c->group ||
        !str_copy(str_of(group), c->group, sizeof c->group)) {
        free(c);
        return client_fail(error, LMQ_INVALID, "a consumer group has a name of 1 to %zu bytes",
                           sizeof c->group - sizeof(RETRY_PREFIX));
    }
    *out = c;
    return LMQ_OK;
}

/* ---- before the start ---- */

static struct subscription *subscription_new(struct lmq_consumer *c, const char *topic,
                                             const char *expression)
{
    struct subscription *s = mem_new(1, sizeof *s + strlen(expression) + 1);
    s->consumer = c;
    snprintf(s->topic, sizeof s->topic, "%s", topic);
    strcpy(s->expression, expression);
    s->all = strcmp(expression, "*") == 0;
    s->version = (int64_t)clock_wall_ms();
    TAILQ_INSERT_TAIL(&c->subscriptions, s, link);
    return s;
}

static bool is_subscribed(const struct lmq_consumer *c, const char *topic)
{
    const struct subscription *s;
    TAILQ_FOREACH(s, &c->subscriptions, link)
        if (strcmp(s->topic, topic) == 0)
            return true;
    return false;
}

static lmq_status may_subscribe(const struct lmq_consumer *c, const char *topic, const char *expression,
                                lmq_error *error)
{
    if (c->started)
        return client_fail(error, LMQ_INVALID, "the consumer has started");
    if (!topic || topic[0] == '\0' || strlen(topic) >= sizeof(((struct subscription *)0)->topic) ||
        !expression || strlen(expression) > EXPRESSION_MAX)
        return client_fail(error, LMQ_INVALID, "topic, tags or condition are missing or too long");
    if (is_subscribed(c, topic))
        return client_fail(error, LMQ_INVALID, "topic %s is subscribed already", topic);
    return LMQ_OK;
}

lmq_status lmq_consumer_subscribe(lmq_consumer *c, const char *topic, const char *tags, lmq_error *error)
{
    lmq_status status = may_subscribe(c, topic, tags, error);
    if (status == LMQ_OK)
        subscription_new(c, topic, tags[0] != '\0' ? tags : "*");
    return status;
}

lmq_status lmq_consumer_subscribe_sql(lmq_consumer *c, const char *topic, const char *condition,
                                      lmq_error *error)
{
    lmq_status status = may_subscribe(c, topic, condition, error);
    if (status == LMQ_OK)
        status = client_check_sql(c->client, c->group, topic, condition, error);
    if (status == LMQ_OK) {
        struct subscription *s = subscription_new(c, topic, condition);
        s->sql = s->all = true;
    }
    return status;
}

lmq_status lmq_consumer_set_orderly(lmq_consumer *c)
{
    if (!c->started) /* else the client's thread reads it */
        c->orderly = true;
    return c->orderly ? LMQ_OK : LMQ_INVALID;
}

lmq_status lmq_consumer_on_queue(lmq_consumer *c, lmq_queue_callback callback, void *arg)
{
    if (c->started || c->model == LMQ_SHARED)
        return LMQ_INVALID;
    c->on_queue = callback;
    c->on_queue_arg = arg;
    return LMQ_OK;
}

lmq_status lmq_consumer_on_ack(lmq_consumer *c, lmq_ack_callback callback, void *arg)
{
    if (c->started || c->model != LMQ_SHARED)
        return LMQ_INVALID;
    c->shared.on_ack = callback;
    c->shared.on_ack_arg = arg;
    return LMQ_OK;
}

/* ---- queues that the program chooses ---- */

struct assignment {
    struct lmq_consumer *consumer;
    const lmq_queue *queues;
    size_t count;
};

static void assign(void *arg)
{
    const struct assignment *a = arg;
    struct lmq_consumer *c = a->consumer;
    if (c->started && !c->assigned) /* brokers must give our share to the others */
        heartbeat_soon(c->client);
    free(c->assigned);
    c->assigned = mem_copy(a->queues, a->count * sizeof *a->queues);
    c->assigned_count = a->count;
    if (c->started)
        consumer_rebalance_soon(c);
}

lmq_status lmq_consumer_assign(lmq_consumer *c, const lmq_queue *queues, size_t count, lmq_error *error)
{
    if (c->model == LMQ_SHARED)
        return client_fail(error, LMQ_INVALID, "a shared consumer owns no queues, so none can be assigned");
    for (size_t i = 0; i < count; i++)
        if (!is_subscribed(c, queues[i].topic))
            return client_fail(error, LMQ_INVALID, "topic %s is not subscribed", queues[i].topic);
    client_run(c->client, assign, &(struct assignment){c, queues, count});
    return LMQ_OK;
}

/* ---- what the program has finished ---- */

static void on_collect(void *arg)
{
    queues_collect(arg);
}

static void on_finished(void *arg)
{
    struct lmq_consumer *c = arg;
    client_post(c->client, on_collect, c);
}

/* ---- offsets of a broadcasting consumer: written by the worker ---- */

struct saving {
    struct job job; /* first */
    struct lmq_client *client;
    struct offsets_file *file;
    struct err err;
};

static void run_saving(struct job *job)
{
    struct saving *s = (struct saving *)job;
    s->err.code = offsets_file_write(s->file, &s->err);
}

static void on_saved(struct job *job)
{
    struct saving *s = (struct saving *)job;
    if (s->err.code != 0)
        client_trouble(s->client, LMQ_IO, "offsets not saved: %s", s->err.text);
    offsets_file_free(s->file);
    free(s);
}

static void save_local(struct lmq_consumer *c)
{
    if (!c->local)
        return;
    struct saving *s = mem_new(1, sizeof *s);
    s->job = (struct job){run_saving, on_saved, NULL};
    s->client = c->client;
    s->file = local_offsets_file(c->local);
    if (worker_submit(c->worker, &s->job) != 0)
        on_saved(&s->job);
}

/* ---- timers ---- */

static void on_rebalance(void *arg)
{
    consumer_rebalance(arg);
}

static void on_persist(void *arg)
{
    struct lmq_consumer *c = arg;
    struct process_queue *pq;
    handout_expire(c->handout, clock_mono_ms());
    queues_collect(c);
    TAILQ_FOREACH(pq, &c->queues, link)
        (void)pq_commit(pq, false);
    save_local(c);
    timer_start(&c->persist, c->client->options.persist_ms);
}

static void on_relock(void *arg)
{
    struct lmq_consumer *c = arg;
    struct process_queue *pq;
    TAILQ_FOREACH(pq, &c->queues, link)
        if (pq->locked_ms != 0)
            pq_lock(pq);
    TAILQ_FOREACH(pq, &c->leaving, link) /* the program still needs it */
        if (pq->locked_ms != 0 && !pq->last_commit)
            pq_lock(pq);
    timer_start(&c->relock, c->client->options.relock_ms);
}

static void on_tick(void *arg)
{
    struct lmq_consumer *c = arg;
    uint64_t now_ms = loop_now_ms(c->client->loop);
    c->ticking = false;
    retries_give(c, now_ms);
    if (handout_look(c->handout))
        consumer_tick_soon(c);
    struct process_queue *pq;
    TAILQ_FOREACH(pq, &c->queues, link) {
        pq_tick(pq, now_ms);
        if (pq->rest_until_ms != 0)
            consumer_tick_soon(c);
    }
    if (!TAILQ_EMPTY(&c->leaving)) /* the time for a hand-over may be up */
        queues_collect(c);
    if (!TAILQ_EMPTY(&c->retries) || !TAILQ_EMPTY(&c->leaving))
        consumer_tick_soon(c);
}

/* ---- start ---- */

/* Name of the directory in which a broadcasting consumer keeps its offsets. It must be the same after a restart:
 * the client's id, or ip@DEFAULT, as Java clients have it, when that id changes with each start. */
static struct local_offsets *open_local(const struct lmq_consumer *c, struct err *err)
{
    const struct lmq_options *o = &c->client->options;
    const char *id = c->client->id;
    char whose[sizeof c->client->id];
    snprintf(whose, sizeof whose, "%.*s@DEFAULT", (int)strcspn(id, "@"), id);
    return local_offsets_open(o->offset_dir, o->instance[0] != '\0' ? id : whose, c->group, err);
}

/* Brokers know the members of a group by the client's id. Two consumers of one group in one client would be one
 * member for them: both would take the same queues, and use each other's locks. */
static bool is_group_taken(const struct lmq_consumer *c)
{
    const struct lmq_consumer *k;
    TAILQ_FOREACH(k, &c->client->consumers, link)
        if (strcmp(k->group, c->group) == 0)
            return true;
    return false;
}

static void join_client(void *arg)
{
    struct lmq_consumer *c = arg;
    c->started = !is_group_taken(c);
    if (!c->started)
        return;
    timer_init(&c->rebalance, c->client->loop, on_rebalance, c);
    timer_init(&c->persist, c->client->loop, on_persist, c);
    timer_init(&c->relock, c->client->loop, on_relock, c);
    timer_init(&c->tick, c->client->loop, on_tick, c);
    TAILQ_INSERT_TAIL(&c->client->consumers, c, link);
    timer_start(&c->persist, c->client->options.persist_ms);
    if (c->orderly && c->model == LMQ_CLUSTERING)
        timer_start(&c->relock, c->client->options.relock_ms);
    heartbeat_soon(c->client);
    consumer_rebalance(c);
}

static void release_threads(struct lmq_consumer *c)
{
    handout_stop(c->handout);
    listeners_free(c->listeners);
    c->listeners = NULL;
}

static void release_rest(struct lmq_consumer *c)
{
    once_stop(c);
    worker_free(c->worker);
    handout_free(c->handout);
    local_offsets_close(c->local);
    c->worker = NULL;
    c->handout = NULL;
    c->local = NULL;
}

static void on_delivery(void *consumer, const struct item *i, uint64_t out_ms)
{
    trace_delivered(consumer, i, out_ms);
    enum tally_count end = i->outcome == LMQ_CONSUMED ? TALLY_FINISHED : TALLY_GIVEN_BACK;
    if (i->tray->queue) /* A message that an operator has consumed directly moves no offset at a broker. */
        tally_received(consumer, i, i->state == ITEM_FINISHED ? end : TALLY_DELIVERED);
}

/* `call` NULL: the program polls. */
static lmq_status start(lmq_consumer *c, const struct listener_call *call, lmq_error *error)
{
    const struct lmq_options *o = &c->client->options;
    if (c->started || TAILQ_EMPTY(&c->subscriptions))
        return client_fail(error, LMQ_INVALID, "the consumer has %s",
                           c->started ? "started" : "no subscription");
    if (client_on_loop(c->client))
        return client_fail(error, LMQ_INVALID, "a callback must not start a consumer");
    char retry_topic[256];
    struct err err;
    if (c->model == LMQ_BROADCASTING && !(c->local = open_local(c, &err)))
        return client_fail(error, LMQ_IO, "%s", err.text);
    if (c->once_by[0] != '\0' && once_start(c, error) != LMQ_OK) {
        release_rest(c);
        return LMQ_IO;
    }
    snprintf(retry_topic, sizeof retry_topic, "%s%.240s", RETRY_PREFIX, c->group);
    if (c->model == LMQ_CLUSTERING && !is_subscribed(c, retry_topic))
        subscription_new(c, retry_topic, "*");
    c->handout = handout_new(o->consume_timeout_ms, on_finished, c);
    if (c->once)
        handout_hurry(c->handout); /* until its key is written, a crash brings a finished message again */
    atomic_store(&c->shared.demand, call ? o->consume_threads * call->batch_max : 1);
    c->trace_mark = rng_entropy();
    if (c->client->traces || c->client->tallies)
        handout_observe(c->handout, on_delivery);
    if (c->on_queue || c->local)
        c->worker = worker_new(c->client->loop, "lmq-consumer", 1);
    if (call)
        c->listeners = listeners_new(c, call, o->consume_threads);
    bool threads = !call || c->listeners;
    if (threads)
        client_run(c->client, join_client, c);
    if (c->started)
        return LMQ_OK;
    release_threads(c);
    release_rest(c);
    if (!threads)
        return client_fail(error, LMQ_IO, "no thread could be started");
    return client_fail(error, LMQ_INVALID, "the client has a consumer of group %s already", c->group);
}

lmq_status lmq_consumer_start(lmq_consumer *c, lmq_listener listener, void *arg, lmq_error *error)
{
    struct listener_call call = {.one = listener, .arg = arg, .batch_max = 1};
    if (!listener)
        return client_fail(error, LMQ_INVALID, "there is no listener");
    return start(c, &call, error);
}

lmq_status lmq_consumer_start_orderly(lmq_consumer *c, lmq_listener listener, void *arg, lmq_error *error)
{
    if (c->started) /* the client's thread reads `orderly` now */
        return client_fail(error, LMQ_INVALID, "the consumer has started");
    bool was_orderly = c->orderly;
    c->orderly = true;
    lmq_status status = lmq_consumer_start(c, listener, arg, error);
    if (status != LMQ_OK)
        c->orderly = was_orderly;
    return status;
}

lmq_status lmq_consumer_start_batch(lmq_consumer *c, lmq_batch_listener listener, void *arg, size_t max,
                                    lmq_error *error)
{
    struct listener_call call = {.batch = listener, .arg = arg, .batch_max = (uint32_t)max};
    if (!listener || max == 0 || max > BATCH_MAX)
        return client_fail(error, LMQ_INVALID, "a batch listener is called with at most 1 to %u messages",
                           BATCH_MAX);
    return start(c, &call, error);
}

lmq_status lmq_consumer_start_polling(lmq_consumer *c, lmq_error *error)
{
    return start(c, NULL, error);
}

/* ---- end ---- */

static void stop_rounds(void *arg)
{
    struct lmq_consumer *c = arg;
    c->closing = true;
    timer_release(&c->rebalance);
    timer_release(&c->persist);
    timer_release(&c->tick);
    struct subscription *s;
    TAILQ_FOREACH(s, &c->subscriptions, link)
        subscription_stop(s);
    shared_wake(c);
}

static void drop_queues(void *arg)
{
    struct lmq_consumer *c = arg;
    struct process_queue *pq;
    c->quiet = true;
    queues_collect(c);
    direct_end(c, LMQ_RETRY_LATER);
    while ((pq = TAILQ_FIRST(&c->queues)))
        pq_drop(pq);
    shared_give_back(c);
}

static bool has_left_all(const void *arg)
{
    const struct lmq_consumer *c = arg;
    return TAILQ_EMPTY(&c->queues) && TAILQ_EMPTY(&c->leaving);
}

static void leave_client(void *arg)
{
    struct lmq_consumer *c = arg;
    timer_release(&c->relock); /* until now: queue callbacks may have run for long */
    save_local(c);
    shared_free(c);
    TAILQ_REMOVE(&c->client->consumers, c, link);
    unregister(c->client, NULL, c->group);
}

void lmq_consumer_free(lmq_consumer *c)
{
    if (!c)
        return;
    if (consumer_inside == c || client_on_loop(c->client)) {
        LOG_ERROR("consumer not freed", "group=%s why=\"a callback cannot wait for its own end\"", c->group);
        return;
    }
    if (c->started) {
        client_run(c->client, stop_rounds, c);
        release_threads(c);
        client_run(c->client, drop_queues, c);
        while (!wishes_wait(c->client, &c->wishes, has_left_all, c, clock_mono_ms() + LEAVING_MS))
            LOG_WARN("consumer waits for a queue callback", "group=%s", c->group);
        if (c->model == LMQ_SHARED)
            shared_await_close(c);
        client_run(c->client, leave_client, c);
        release_rest(c);
    }
    struct subscription *s;
    while ((s = TAILQ_FIRST(&c->subscriptions))) {
        TAILQ_REMOVE(&c->subscriptions, s, link);
        free(s);
    }
    free(c->assigned);
    free(c);
}
