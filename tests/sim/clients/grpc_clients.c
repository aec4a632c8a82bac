/* grpc_clients.c - the gRPC workload. A consumer's acks have a connection of their own, so they reach other
 * replicas. */
#include "tests/sim/clients/grpc_clients.h"

#include <inttypes.h>
#include <stdio.h>

#include "tests/lib/chance.h"
#include "tests/sim/checks/renewal_history.h"
#include "tests/sim/clients/grpc_channel.h"

#define SIMPLE_CONSUMER 0u
#define THINK_US        (400 * MS) /* This is a consumer's mean pause between two receives. */
#define RETRY_US        (300 * MS)
#define TIMEOUT_MS      2800u /* The channel gives up a little later. */
#define POLL_MS         5000u
#define BATCH_MAX       4u
#define INVISIBLE_MS    10000u /* This is the least that a simple consumer may ask for. */
#define CHANGED_MAX_MS  2000u
#define SLOW_MIN_MS     33000u
#define TROUBLE_US      (40 * SECOND) /* Slowness or loss in later faults would mostly make the run longer. */

/* These are the chances for each receive. */
#define LOSE  0.04
#define LEAVE 0.02
/* These are the chances for each delivery. */
#define SLOW    0.15
#define FAIL    0.15
#define FORWARD 0.3 /* A consumer that fails at poison asks for a dead letter. */

struct grpc_consumer {
    struct channel *receives, *acks;
    char client_id[32];
    uint64_t life;       /* It counts the consumers that have had this place. */
    uint64_t connection; /* The one of `receives` that has the Telemetry stream. */
    uint64_t attempt_id;
    bool repeats;           /* The next receive has the same attempt id. */
    struct pop_receipt pop; /* It describes the newest receive. */
};

struct grpc_clients {
    struct world *w;
    struct grpc_clients_opts opts;
    struct pop_history *history;
    struct renewal_history *renewals;
    struct grpc_consumer consumers[RENEWAL_CONSUMERS];
    char name[32];
    Mq__Resource resource; /* It names both the topic and the group. */
    uint64_t pops, lives;
};

/* A delivery with its consumer, as it travels in a tag. */
struct task {
    uint64_t delivery, life;
    uint32_t consumer;
};

#define LIVES_MAX (1u << 20)

static uint64_t tag_of(struct task t)
{
    return (t.delivery * LIVES_MAX + t.life) * RENEWAL_CONSUMERS + t.consumer;
}

static struct task task_of(uint64_t tag)
{
    return (struct task){tag / RENEWAL_CONSUMERS / LIVES_MAX, tag / RENEWAL_CONSUMERS % LIVES_MAX,
                         (uint32_t)(tag % RENEWAL_CONSUMERS)};
}

static Mq__Duration duration_of(uint64_t ms)
{
    Mq__Duration duration = MQ__DURATION__INIT;
    duration.seconds = (int64_t)(ms / 1000);
    duration.nanos = (int32_t)(ms % 1000) * 1000000;
    return duration;
}

/* ---- acks, changes and dead letters ---- */

/* The strings of a request about one delivery. */
struct receipt_text {
    char handle[POP_HANDLE_MAX], lite_topic[16];
};

/* Returns the task's consumer, connected. Otherwise that has ended, or `retry` is called later. An ack that has been
 * sent once is repeated even by the next consumer, because the history must learn its outcome. */
static struct grpc_consumer *begin_task(struct grpc_clients *all, uint64_t tag, bool was_sent, event_fn retry,
                                        struct receipt_text *text)
{
    struct task t = task_of(tag);
    struct grpc_consumer *c = &all->consumers[t.consumer];
    if (c->life != t.life && !was_sent)
        return NULL;
    if (!channel_connect(c->acks)) {
        world_after(all->w, RETRY_US, retry, all, tag, was_sent);
        return NULL;
    }
    *text = (struct receipt_text){0};
    (void)pop_history_handle(all->history, t.delivery, text->handle);
    if (all->opts.lite)
        snprintf(text->lite_topic, sizeof text->lite_topic, "%u",
                 pop_history_message(all->history, t.delivery)->key);
    renewal_history_finished(all->renewals, t.delivery);
    return c;
}

static void send_ack(void *arg, uint64_t tag, uint64_t was_sent);

/* Every response begins with its status. An ack is repeated until its outcome is known. */
static void on_acked(void *arg, uint64_t tag, const struct remoting_cmd *answer)
{
    struct grpc_clients *all = arg;
    struct str left = grpc_channel_responses(all->w, answer);
    Mq__StatusResponse *response = grpc_channel_next(&left, &mq__status_response__descriptor);
    if (response && grpc_channel_is_ok(all->w, "an ack", response->status, MQ__CODE__INVALID_RECEIPT_HANDLE))
        pop_history_acked(all->history, task_of(tag).delivery);
    else if (!response || response->status->code != MQ__CODE__INVALID_RECEIPT_HANDLE)
        world_after(all->w, RETRY_US, send_ack, all, tag, true);
    mq__status_response__free_unpacked(response, NULL);
}

/* A poison message is never acknowledged, but forwarded to the dead letters. */
static void send_ack(void *arg, uint64_t tag, uint64_t was_sent)
{
    struct grpc_clients *all = arg;
    struct receipt_text text;
    const struct grpc_consumer *c = begin_task(all, tag, was_sent, send_ack, &text);
    if (!c)
        return;
    Mq__AckMessageEntry entry = MQ__ACK_MESSAGE_ENTRY__INIT, *entries[] = {&entry};
    Mq__AckMessageRequest ack = MQ__ACK_MESSAGE_REQUEST__INIT;
    Mq__ForwardMessageToDeadLetterQueueRequest forward =
        MQ__FORWARD_MESSAGE_TO_DEAD_LETTER_QUEUE_REQUEST__INIT;
    ack.group = ack.topic = forward.group = forward.topic = &all->resource;
    entry.receipt_handle = forward.receipt_handle = text.handle;
    entry.lite_topic = forward.lite_topic = text.lite_topic;
    ack.entries = entries;
    ack.n_entries = 1;
    bool forwards = pop_history_message(all->history, task_of(tag).delivery)->is_poison;
    pop_history_ack_sent(all->history, task_of(tag).delivery, forwards);
    all->w->count.grpc_forwarded += forwards;
    struct grpc_request request = {c->client_id, forwards ? "ForwardMessageToDeadLetterQueue" : "AckMessage",
                                   forwards ? &forward.base : &ack.base, TIMEOUT_MS};
    grpc_channel_call(c->acks, &request, on_acked, tag);
}

static void send_change(void *arg, uint64_t tag, uint64_t unused);

/* A change is repeated too, or the broker would go on renewing. A repetition finds the handle stale. */
static void on_changed(void *arg, uint64_t tag, const struct remoting_cmd *answer)
{
    struct grpc_clients *all = arg;
    struct str left = grpc_channel_responses(all->w, answer);
    Mq__ChangeInvisibleDurationResponse *response =
        grpc_channel_next(&left, &mq__change_invisible_duration_response__descriptor);
    struct pop_handle handle;
    struct err err;
    if (response &&
        grpc_channel_is_ok(all->w, "a change", response->status, MQ__CODE__INVALID_RECEIPT_HANDLE)) {
        if (pop_handle_parse(str_of(response->receipt_handle), &handle, &err) == 0)
            pop_history_changed(all->history, task_of(tag).delivery, handle.pop_time_ms);
        else
            world_fail(all->w, "B19: a change is answered with a bad receipt handle: %s", err.text);
    } else if (!response || response->status->code != MQ__CODE__INVALID_RECEIPT_HANDLE) {
        world_after(all->w, RETRY_US, send_change, all, tag, 0);
    }
    mq__change_invisible_duration_response__free_unpacked(response, NULL);
}

/* This is how a consumer says that it has failed at a message. */
static void send_change(void *arg, uint64_t tag, uint64_t unused)
{
    struct grpc_clients *all = arg;
    (void)unused;
    struct receipt_text text;
    const struct grpc_consumer *c = begin_task(all, tag, false, send_change, &text);
    if (!c)
        return;
    uint64_t delivery = task_of(tag).delivery;
    uint64_t invisible_ms = 1 + delivery * 397 % CHANGED_MAX_MS; /* A repetition asks for the same. */
    Mq__Duration invisible = duration_of(invisible_ms);
    Mq__ChangeInvisibleDurationRequest change = MQ__CHANGE_INVISIBLE_DURATION_REQUEST__INIT;
    change.group = change.topic = &all->resource;
    change.receipt_handle = text.handle;
    change.lite_topic = text.lite_topic;
    change.invisible_duration = &invisible;
    pop_history_change_sent(all->history, delivery, invisible_ms);
    grpc_channel_call(
        c->acks, &(struct grpc_request){c->client_id, "ChangeInvisibleDuration", &change.base, TIMEOUT_MS},
        on_changed, tag);
}

static void process(struct grpc_clients *all, struct task t, bool is_poison)
{
    struct world *w = all->w;
    /* Few leases outlast the faults, so slow listeners come again when those have just ended. */
    bool is_slow =
        (w->now_us < TROUBLE_US || (w->healing && w->well_us == 0 && t.consumer != SIMPLE_CONSUMER)) &&
        rng_chance(&w->rng, SLOW);
    bool fails = is_poison ? !rng_chance(&w->rng, FORWARD) : w->well_us == 0 && rng_chance(&w->rng, FAIL);
    uint64_t takes_ms =
        is_slow ? rng_between(&w->rng, SLOW_MIN_MS, GRPC_SLOW_MAX_MS) : rng_below(&w->rng, 500);
    world_after(w, takes_ms * MS, fails ? send_change : send_ack, all, tag_of(t), 0);
}

/* ---- receiving ---- */

static void receive_message(struct grpc_clients *all, uint32_t consumer, const Mq__Message *given)
{
    const struct grpc_consumer *c = &all->consumers[consumer];
    const Mq__SystemProperties *system = given->system_properties;
    const struct topic_message *m =
        topic_history_find(all->opts.topic, (struct str){(const char *)given->body.data, given->body.len});
    struct pop_handle handle;
    struct err err;
    if (!m || pop_handle_parse(str_of(system->receipt_handle), &handle, &err) != 0) {
        world_fail(all->w, "B19: a message comes with the bad receipt handle \"%s\"", system->receipt_handle);
        return;
    }
    if (all->opts.lite)
        lite_history_received(all->opts.lite, consumer, m, handle.offset, c->pop.sent_us);
    uint64_t delivery =
        pop_history_received(all->history, &c->pop, m, handle, (uint32_t)system->delivery_attempt - 1);
    if (consumer != SIMPLE_CONSUMER)
        renewal_history_received(all->renewals, consumer, delivery, c->pop.sent_us);
    all->w->count.grpc_received++;
    all->w->count.grpc_repeated += c->repeats;
    process(all, (struct task){delivery, c->life, consumer}, m->is_poison);
}

static void send_receive(void *arg, uint64_t consumer, uint64_t has_left);

static void on_received(void *arg, uint64_t consumer, const struct remoting_cmd *answer)
{
    struct grpc_clients *all = arg;
    struct world *w = all->w;
    struct grpc_consumer *c = &all->consumers[consumer];
    world_after(w, rng_below(&w->rng, 2 * THINK_US), send_receive, all, consumer, 0);
    if (answer)
        renewal_history_answered(all->renewals, (uint32_t)consumer, c->connection,
                                 channel_replica(c->receives));
    else
        renewal_history_disconnected(all->renewals, (uint32_t)consumer);
    bool is_lost = w->now_us < TROUBLE_US && rng_chance(&w->rng, LOSE); /* It may be a proxy that loses it. */
    struct str left = is_lost ? STR("") : grpc_channel_responses(w, answer);
    bool has_timed_out = left.len == 0;
    for (Mq__ReceiveMessageResponse *r;
         (r = grpc_channel_next(&left, &mq__receive_message_response__descriptor));) {
        if (r->content_case == MQ__RECEIVE_MESSAGE_RESPONSE__CONTENT_STATUS)
            (void)grpc_channel_is_ok(w, "a receive", r->status, MQ__CODE__MESSAGE_NOT_FOUND);
        else if (r->content_case == MQ__RECEIVE_MESSAGE_RESPONSE__CONTENT_MESSAGE)
            receive_message(all, (uint32_t)consumer, r->message);
        mq__receive_message_response__free_unpacked(r, NULL);
    }
    c->repeats = has_timed_out && all->opts.repeats_attempt_ids && consumer != SIMPLE_CONSUMER;
}

static void on_heartbeat(void *arg, uint64_t consumer, const struct remoting_cmd *answer)
{
    struct grpc_clients *all = arg;
    const struct grpc_consumer *c = &all->consumers[consumer];
    if (answer)
        renewal_history_answered(all->renewals, (uint32_t)consumer, c->connection,
                                 channel_replica(c->receives));
}

static void send_heartbeat(struct grpc_clients *all, uint32_t consumer)
{
    const struct grpc_consumer *c = &all->consumers[consumer];
    Mq__HeartbeatRequest heartbeat = MQ__HEARTBEAT_REQUEST__INIT;
    heartbeat.group = &all->resource;
    grpc_channel_call(c->receives,
                      &(struct grpc_request){c->client_id, "Heartbeat", &heartbeat.base, TIMEOUT_MS},
                      on_heartbeat, consumer);
}

static void open_telemetry(struct grpc_clients *all, uint32_t consumer)
{
    const struct grpc_consumer *c = &all->consumers[consumer];
    Mq__SubscriptionEntry entry = MQ__SUBSCRIPTION_ENTRY__INIT, *entries[] = {&entry};
    Mq__Subscription subscription = MQ__SUBSCRIPTION__INIT;
    entry.topic = subscription.group = &all->resource;
    subscription.subscriptions = entries;
    subscription.n_subscriptions = 1;
    Mq__Settings settings = MQ__SETTINGS__INIT;
    settings.client_type =
        consumer == SIMPLE_CONSUMER ? MQ__CLIENT_TYPE__SIMPLE_CONSUMER : MQ__CLIENT_TYPE__PUSH_CONSUMER;
    settings.pub_sub_case = MQ__SETTINGS__PUB_SUB_SUBSCRIPTION;
    settings.subscription = &subscription;
    Mq__TelemetryCommand command = MQ__TELEMETRY_COMMAND__INIT;
    command.command_case = MQ__TELEMETRY_COMMAND__COMMAND_SETTINGS;
    command.settings = &settings;
    grpc_channel_call(c->receives, &(struct grpc_request){c->client_id, "Telemetry", &command.base, 0}, NULL,
                      0);
}

static void begin_life(struct grpc_clients *all, struct grpc_consumer *c)
{
    c->life = ++all->lives;
    c->repeats = false;
    snprintf(c->client_id, sizeof c->client_id, "client%" PRIu64, c->life);
}

static void on_terminated(void *arg, uint64_t consumer, const struct remoting_cmd *answer)
{
    struct grpc_clients *all = arg;
    (void)answer;
    world_after(all->w, 0, send_receive, all, consumer, true);
}

/* The consumer ends, and another one takes its place. */
static void leave(struct grpc_clients *all, uint32_t consumer)
{
    struct grpc_consumer *c = &all->consumers[consumer];
    Mq__NotifyClientTerminationRequest notice = MQ__NOTIFY_CLIENT_TERMINATION_REQUEST__INIT;
    notice.group = &all->resource;
    renewal_history_left(all->renewals, consumer);
    all->w->count.grpc_left++;
    if (rng_chance(&all->w->rng, 0.5))
        grpc_channel_call(
            c->receives,
            &(struct grpc_request){c->client_id, "NotifyClientTermination", &notice.base, TIMEOUT_MS},
            on_terminated, consumer);
    else
        on_terminated(all, consumer, NULL);
    begin_life(all, c);
}

static void call_receive(struct grpc_clients *all, uint32_t consumer)
{
    struct grpc_consumer *c = &all->consumers[consumer];
    bool is_push = consumer != SIMPLE_CONSUMER;
    c->pop = (struct pop_receipt){.pop_number = ++all->pops,
                                  .sent_us = all->w->now_us,
                                  .invisible_ms = is_push ? RENEWAL_INITIAL_MS : INVISIBLE_MS};
    c->attempt_id = c->repeats ? c->attempt_id : c->pop.pop_number;
    char attempt_id[24];
    snprintf(attempt_id, sizeof attempt_id, "%" PRIu64, c->attempt_id);
    Mq__MessageQueue queue = MQ__MESSAGE_QUEUE__INIT;
    queue.topic = &all->resource;
    Mq__Duration invisible = duration_of(INVISIBLE_MS), poll = duration_of(POLL_MS);
    Mq__ReceiveMessageRequest receive = MQ__RECEIVE_MESSAGE_REQUEST__INIT;
    receive.group = &all->resource;
    receive.message_queue = &queue;
    receive.batch_size = (int32_t)rng_between(&all->w->rng, 1, BATCH_MAX);
    receive.long_polling_timeout = &poll;
    receive.auto_renew = is_push;
    if (is_push)
        receive.attempt_id = attempt_id;
    else
        receive.invisible_duration = &invisible;
    grpc_channel_call(
        c->receives,
        &(struct grpc_request){c->client_id, "ReceiveMessage", &receive.base, POLL_MS + TIMEOUT_MS},
        on_received, consumer);
}

static void send_receive(void *arg, uint64_t consumer, uint64_t has_left)
{
    struct grpc_clients *all = arg;
    struct world *w = all->w;
    struct grpc_consumer *c = &all->consumers[consumer];
    if (has_left) {
        channel_close(c->receives);
        channel_close(c->acks);
    }
    uint64_t connection = channel_connect(c->receives);
    if (connection != c->connection)
        renewal_history_disconnected(all->renewals, (uint32_t)consumer);
    if (connection == 0) {
        world_after(w, RETRY_US, send_receive, all, consumer, false);
        return;
    }
    if (connection != c->connection) {
        open_telemetry(all, (uint32_t)consumer);
        send_heartbeat(all, (uint32_t)consumer);
    }
    c->connection = connection;
    if (!w->healing && rng_chance(&w->rng, LEAVE))
        leave(all, (uint32_t)consumer);
    else
        call_receive(all, (uint32_t)consumer);
}

void grpc_clients_start(struct world *w, const struct grpc_clients_opts *opts)
{
    struct grpc_clients *all = world_alloc(w, sizeof *all);
    *all = (struct grpc_clients){.w = w, .opts = *opts, .resource = MQ__RESOURCE__INIT};
    all->history = pop_history_new(w, opts->topic, opts->fifo);
    all->renewals = renewal_history_new(w, all->history);
    snprintf(all->name, sizeof all->name, "%s", topic_history_name(opts->topic));
    all->resource.name = all->name;
    for (uint32_t i = 0; i < RENEWAL_CONSUMERS; i++) {
        struct grpc_consumer *c = &all->consumers[i];
        c->receives =
            channel_new(w, &(struct channel_opts){.is_grpc = true, .held_us = POLL_MS * MS, .arg = all});
        c->acks = channel_new(w, &(struct channel_opts){.is_grpc = true, .arg = all});
        begin_life(all, c);
        world_after(w, 0, send_receive, all, i, false);
    }
}
