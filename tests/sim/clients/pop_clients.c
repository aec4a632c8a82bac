/* pop_clients.c - the POP workload. Acks and changes have a connection of their own, so they reach other replicas. */
#include "tests/sim/clients/pop_clients.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/protocol/grpc_fields.h"
#include "tests/lib/chance.h"
#include "tests/sim/checks/pop_history.h"
#include "tests/sim/clients/channel.h"
#include "tests/sim/replica/replica.h"

#define CONSUMERS        LITE_CONSUMERS
#define THINK_US         (400 * MS) /* This is a consumer's mean pause between two pops. */
#define RETRY_US         (200 * MS)
#define POLL_MS          2000u
#define COUNT_MAX        4u
#define INVISIBLE_MIN_MS 300u
#define INVISIBLE_MAX_MS 2000u
#define LAG_US           (2 * SECOND) /* This is the mean pause between two requests for the lag. */
/* The leases of a lost response last so long, as if a gRPC listener renewed them. But an attempt id reaches only the
 * lite topics to which its consumer still subscribes, so where that changes, they must end by themselves. */
#define RENEWED_MS       3600000
#define RENEWED_SHORT_MS 5000
#define DOUBTS_MAX       64u /* With so many lost responses in doubt, no more are lost. */

#define LOSE 0.1 /* This is the chance that a consumer loses a response, and repeats its attempt id. */

/* These are the chances that a consumer treats a delivery so. Otherwise it acknowledges within the invisible time. */
#define ABANDON  0.15
#define CHANGE   0.2
#define ACK_LATE 0.15

enum pop_purpose {
    USUAL,
    LOST,       /* The consumer ignores the response. */
    REPETITION, /* It repeats the attempt id of a lost one. */
    /* The same when that id may still be in use by an unanswered pop. It could take the messages away again, so the
     * response is ignored, and the leases end at once. */
    CLEARING,
};

struct consumer {
    enum pop_purpose purpose; /* of the newest pop */
    uint64_t attempt_id;
    struct channel *channel;
    struct pop_receipt pop; /* It describes the newest pop. */
};

struct pop_clients {
    struct world *w;
    struct pop_clients_opts opts;
    struct pop_history *history;
    struct channel *acks, *admin;
    struct consumer consumers[CONSUMERS];
    uint64_t pops;
    /* These attempt ids are cleared once more when the faults have stopped. */
    uint64_t doubts[DOUBTS_MAX + CONSUMERS];
    uint32_t doubt_count;
};

static const char *const digits[] = {"0", "1", "2", "3"};
_Static_assert(CONSUMERS <= 4 && TOPIC_KEYS <= 4, "each consumer and lite topic has a digit as its name");

static uint64_t draw_invisible_ms(struct world *w)
{
    return rng_between(&w->rng, INVISIBLE_MIN_MS, INVISIBLE_MAX_MS);
}

static void begin_consumer_request(const struct pop_clients *all, struct remoting_out *out, int32_t code,
                                   int64_t queue_id)
{
    const char *name = topic_history_name(all->opts.topic);
    request_begin_queue(out, code, name, name, queue_id);
}

/* ---- acks and changes ---- */

static void send_ack(void *arg, uint64_t delivery, uint64_t unused);

/* The request may refer to `text` until it is sent. */
static void begin_handle_request(const struct pop_clients *all, struct remoting_out *out, int32_t code,
                                 uint64_t delivery, char text[POP_HANDLE_MAX])
{
    struct pop_handle handle = pop_history_handle(all->history, delivery, text);
    begin_consumer_request(all, out, code, handle.queue_id);
    remoting_put_i64(out, "offset", (int64_t)handle.offset);
    remoting_put_str(out, "extraInfo", str_of(text));
    if (all->opts.lite)
        remoting_put_str(out, "liteTopic", str_of(digits[pop_history_message(all->history, delivery)->key]));
}

/* An ack is repeated until its outcome is known, because a stored one ends the deliveries. */
static void on_acked(void *arg, uint64_t delivery, const struct remoting_cmd *answer)
{
    struct pop_clients *all = arg;
    struct world *w = all->w;
    if (answer_is_failure(answer)) {
        world_after(w, RETRY_US, send_ack, all, delivery, 0);
    } else if (answer->code == RC_SUCCESS) {
        pop_history_acked(all->history, delivery);
    } else if (answer->code == RC_NO_MESSAGE) {
        w->count.pop_stale_acks++;
    } else {
        answer_unexpected(w, "an ack", answer);
    }
}

static void send_ack(void *arg, uint64_t delivery, uint64_t unused)
{
    struct pop_clients *all = arg;
    (void)unused;
    if (!channel_connect(all->acks)) {
        world_after(all->w, RETRY_US, send_ack, all, delivery, 0);
        return;
    }
    struct remoting_out out;
    char handle[POP_HANDLE_MAX];
    begin_handle_request(all, &out, ACK_MESSAGE, delivery, handle);
    pop_history_ack_sent(all->history, delivery, false);
    channel_send(all->acks, &out, STR(""), on_acked, delivery);
}

/* A consumer that does not learn its new handle abandons the message. */
static void on_changed(void *arg, uint64_t delivery, const struct remoting_cmd *answer)
{
    struct pop_clients *all = arg;
    struct world *w = all->w;
    if (answer_is_failure(answer) || answer->code == RC_NO_MESSAGE)
        return;
    if (answer->code != RC_SUCCESS) {
        answer_unexpected(w, "a change of the invisible time", answer);
        return;
    }
    pop_history_changed(all->history, delivery, answer_number(w, answer, "popTime"));
    world_after(w, rng_below(&w->rng, INVISIBLE_MAX_MS * MS), send_ack, all, delivery, 0);
}

static void send_change(void *arg, uint64_t delivery, uint64_t unused)
{
    struct pop_clients *all = arg;
    struct world *w = all->w;
    (void)unused;
    if (!channel_connect(all->acks))
        return;
    struct remoting_out out;
    char handle[POP_HANDLE_MAX];
    uint64_t invisible_ms = draw_invisible_ms(w);
    begin_handle_request(all, &out, CHANGE_MESSAGE_INVISIBLETIME, delivery, handle);
    remoting_put_i64(&out, "invisibleTime", (int64_t)invisible_ms);
    remoting_put_bool(&out, FIELD_KEEP_HANDLE, rng_chance(&w->rng, 0.5));
    pop_history_change_sent(all->history, delivery, invisible_ms);
    channel_send(all->acks, &out, STR(""), on_changed, delivery);
}

/* ---- pops ---- */

static void send_pop(void *arg, uint64_t consumer, uint64_t unused);

static void process(struct pop_clients *all, uint64_t delivery, uint64_t invisible_us)
{
    struct world *w = all->w;
    if (w->well_us > 0)
        world_after(w, 0, send_ack, all, delivery, 0);
    else if (rng_chance(&w->rng, CHANGE))
        world_after(w, rng_below(&w->rng, invisible_us * 3 / 2), send_change, all, delivery, 0);
    else if (rng_chance(&w->rng, ACK_LATE))
        world_after(w, invisible_us + rng_below(&w->rng, invisible_us), send_ack, all, delivery, 0);
    else if (!rng_chance(&w->rng, ABANDON))
        world_after(w, rng_below(&w->rng, invisible_us / 2), send_ack, all, delivery, 0);
}

/* Chooses what the consumer's next pop is for. */
static void plan_pop(struct pop_clients *all, struct consumer *c, bool was_answered)
{
    struct world *w = all->w;
    if (!was_answered && (c->purpose == LOST || c->purpose == REPETITION))
        all->doubts[all->doubt_count++] = c->attempt_id;
    if (!was_answered && c->purpose != USUAL) {
        c->purpose = CLEARING;
    } else if (c->purpose == LOST) {
        c->purpose = REPETITION;
    } else if (w->well_us > 0 && all->doubt_count > 0) {
        c->purpose = CLEARING;
        c->attempt_id = all->doubts[--all->doubt_count];
    } else {
        c->purpose = !w->healing && all->doubt_count < DOUBTS_MAX && rng_chance(&w->rng, LOSE) ? LOST : USUAL;
        c->attempt_id = ++all->pops;
    }
}

static void receive(struct pop_clients *all, uint32_t consumer, uint64_t pop_time_ms,
                    const struct message *given)
{
    const struct pop_receipt *pop = &all->consumers[consumer].pop;
    const struct topic_message *m = topic_history_find(all->opts.topic, given->body);
    if (!m)
        return;
    if (!all->opts.changes_subscriptions)
        topic_history_subscribed(all->opts.topic);
    if (all->opts.lite)
        lite_history_received(all->opts.lite, consumer, m, given->queue_offset, pop->sent_us);
    else if ((uint32_t)given->queue_id != m->queue || given->queue_offset != m->offset ||
             given->position != m->position)
        world_fail(all->w, "B3: a pop gives a message with another queue, offset or position than it has");
    struct pop_handle handle = {.queue_id = all->opts.lite ? 0 : m->queue,
                                .offset = given->queue_offset,
                                .pop_time_ms = pop_time_ms,
                                .invisible_ms = pop->invisible_ms,
                                .fifo = all->opts.fifo};
    uint64_t delivery = pop_history_received(all->history, pop, m, handle, (uint32_t)given->reconsume_times);
    if (!m->is_poison)
        process(all, delivery, pop->invisible_ms * MS);
}

static void on_popped(void *arg, uint64_t consumer, const struct remoting_cmd *answer)
{
    struct pop_clients *all = arg;
    struct world *w = all->w;
    /* Priorities matter only with a backlog. */
    uint64_t think_us = all->opts.by_priority && w->well_us == 0 ? 3 * THINK_US : THINK_US;
    world_after(w, rng_below(&w->rng, 2 * think_us), send_pop, all, consumer, 0);
    enum pop_purpose purpose = all->consumers[consumer].purpose;
    bool has_failed =
        answer_is_failure(answer) || (answer->code == RC_SYSTEM_ERROR && world_reads_may_fail(w)) ||
        (answer->code == RC_INVALID_PARAMETER && all->opts.route->may_change && purpose == USUAL);
    /* A follower that loses its leader relays a pop again. The first copy may still be in use, and stays unanswered. */
    struct consumer *c = &all->consumers[consumer];
    bool may_have_copy = purpose == LOST && !has_failed &&
                         w->leaderless_us[replica_id(channel_replica(c->channel)) - 1] >= c->pop.sent_us;
    plan_pop(all, c, !has_failed && !may_have_copy);
    if (has_failed || answer->code == RC_POLLING_TIMEOUT || !answer_is_success(w, "a pop", answer) ||
        purpose == LOST || purpose == CLEARING)
        return;
    w->count.pops_repeated += purpose == REPETITION;
    struct str left = answer->body;
    for (struct message given; messages_next(w, &left, &given);)
        receive(all, (uint32_t)consumer, answer_number(w, answer, "popTime"), &given);
}

static uint64_t choose_invisible_ms(const struct pop_clients *all, enum pop_purpose purpose)
{
    if (purpose == LOST)
        return all->opts.changes_subscriptions ? RENEWED_SHORT_MS : RENEWED_MS;
    if (purpose == CLEARING)
        return all->opts.lite ? 1 : 0; /* This is the least that each kind of pop takes. */
    return draw_invisible_ms(all->w);
}

static void send_pop(void *arg, uint64_t consumer, uint64_t unused)
{
    struct pop_clients *all = arg;
    struct world *w = all->w;
    struct consumer *c = &all->consumers[consumer];
    (void)unused;
    if (all->opts.route->group_is_away || !channel_connect(c->channel)) {
        world_after(w, RETRY_US, send_pop, all, consumer, 0);
        return;
    }
    bool is_usual = c->purpose == USUAL, names_queue = is_usual && rng_chance(&w->rng, 0.2);
    c->pop = (struct pop_receipt){.pop_number = ++all->pops,
                                  .sent_us = w->now_us,
                                  .invisible_ms = choose_invisible_ms(all, c->purpose),
                                  .is_by_priority = all->opts.by_priority && is_usual && !names_queue};
    struct remoting_out out;
    begin_consumer_request(all, &out, all->opts.lite ? POP_LITE_MESSAGE : POP_MESSAGE,
                           names_queue ? (int64_t)rng_below(&w->rng, all->opts.route->read_queues) : -1);
    remoting_put_i64(&out, all->opts.lite ? "maxMsgNum" : "maxMsgNums",
                     (int64_t)rng_between(&w->rng, 1, COUNT_MAX));
    remoting_put_i64(&out, "invisibleTime", (int64_t)c->pop.invisible_ms);
    remoting_put_i64(&out, "pollTime", is_usual && rng_chance(&w->rng, 0.8) ? POLL_MS : 0);
    if (!is_usual)
        remoting_put_i64(&out, "attemptId", (int64_t)c->attempt_id);
    if (all->opts.lite)
        remoting_put_str(&out, "clientId", str_of(digits[consumer]));
    remoting_put_i64(&out, "initMode", POP_INIT_MIN);
    remoting_put_bool(&out, "order", all->opts.fifo);
    remoting_put_bool(&out, FIELD_ONE_PER_KEY, false);
    channel_send(c->channel, &out, STR(""), on_popped, consumer);
}

/* ---- the operator ---- */

/* Returns the sum of the numbers that follow `key` in the text, whose keys are not all strings as in JSON. */
static uint64_t sum_members(struct str text, const char *key)
{
    uint64_t sum = 0;
    const char *end = text.p + text.len;
    for (const char *at = text.p; (at = memmem(at, (size_t)(end - at), key, strlen(key)));) {
        at += strlen(key);
        sum += strtoull(at, NULL, 10);
    }
    return sum;
}

static void on_lag(void *arg, uint64_t sent_us, const struct remoting_cmd *answer)
{
    struct pop_clients *all = arg;
    if (answer_is_failure(answer))
        return;
    if (answer->code != RC_SUCCESS) {
        answer_unexpected(all->w, "a request for the POP group's lag", answer);
        return;
    }
    all->w->count.pop_lags++;
    pop_history_check_lag(all->history, sent_us,
                          sum_members(answer->body, "\"brokerOffset\":") -
                              sum_members(answer->body, "\"consumerOffset\":"));
}

static void ask_lag(void *arg, uint64_t unused, uint64_t unused_too)
{
    struct pop_clients *all = arg;
    struct world *w = all->w;
    (void)unused, (void)unused_too;
    world_after(w, rng_below(&w->rng, 2 * LAG_US), ask_lag, all, 0, 0);
    if (!channel_connect(all->admin))
        return;
    struct remoting_out out;
    begin_consumer_request(all, &out, GET_CONSUME_STATS, -1);
    out.language = LANG_JAVA;
    channel_send(all->admin, &out, STR(""), on_lag, w->now_us);
}

void pop_clients_start(struct world *w, const struct pop_clients_opts *opts)
{
    struct pop_clients *all = world_alloc(w, sizeof *all);
    all->w = w;
    all->opts = *opts;
    all->history = pop_history_new(w, opts->topic, opts->fifo);
    all->admin = channel_new(w, &(struct channel_opts){.arg = all});
    all->acks = channel_new(w, &(struct channel_opts){.arg = all});
    for (uint32_t i = 0; i < CONSUMERS; i++) {
        all->consumers[i].channel =
            channel_new(w, &(struct channel_opts){.held_us = POLL_MS * MS, .arg = all});
        world_after(w, 0, send_pop, all, i, 0);
    }
    if (!opts->lite) /* That request does not know lite topics. */
        world_after(w, 0, ask_lag, all, 0, 0);
}
