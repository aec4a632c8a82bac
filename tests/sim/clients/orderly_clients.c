/* orderly_clients.c - each consumer has one request under way; see orderly_clients.h. */
#include "tests/sim/clients/orderly_clients.h"

#include <inttypes.h>
#include <stdio.h>

#include "tests/lib/chance.h"
#include "tests/sim/checks/lock_history.h"
#include "tests/sim/clients/channel.h"

#define CONSUMERS 3u
#define THINK_US  (600 * MS) /* This is a consumer's mean pause before it locks. */
#define RETRY_US  (100 * MS)

/* These are the chances that a consumer goes on so after a pull. Otherwise it unlocks. */
#define RENEW 0.4
#define DIE   0.1

enum step { LOCK, QUERY, PULL, COMMIT, UNLOCK };

struct orderly_consumer {
    struct orderly_clients *all;
    struct channel *channel;
    uint64_t client; /* It gets a new id when it has died. */
    uint32_t queue;
    uint64_t offset, committed, sent_us;
};

struct orderly_clients {
    struct world *w;
    struct topic_history *topic;
    const struct topic_route *route;
    struct lock_history *history;
    struct orderly_consumer consumers[CONSUMERS];
    uint64_t clients;
};

static void send_request(void *arg, uint64_t step, uint64_t unused);

static void go_to(struct orderly_consumer *c, enum step step)
{
    struct world *w = c->all->w;
    world_after(w, step == LOCK ? rng_below(&w->rng, 2 * THINK_US) : 0, send_request, c, step, 0);
}

static void go_to_next_queue(struct orderly_consumer *c)
{
    c->queue = (c->queue + 1) % c->all->route->read_queues;
    go_to(c, LOCK);
}

static void end_visit(struct orderly_consumer *c)
{
    struct world *w = c->all->w;
    if (w->well_us == 0 && rng_chance(&w->rng, RENEW)) {
        go_to(c, LOCK);
    } else if (w->well_us == 0 && rng_chance(&w->rng, DIE)) {
        c->client = ++c->all->clients;
        go_to_next_queue(c);
    } else {
        go_to(c, UNLOCK);
    }
}

static void on_locked(struct orderly_consumer *c, const struct remoting_cmd *answer)
{
    if (!answer_is_success(c->all->w, "a lock", answer)) {
        go_to(c, LOCK);
    } else if (memmem(answer->body.p, answer->body.len, "queueId", strlen("queueId"))) {
        lock_history_granted(c->all->history, c->client, c->queue, c->sent_us);
        go_to(c, QUERY);
    } else {
        lock_history_refused(c->all->history, c->client, c->queue, c->sent_us);
        go_to_next_queue(c);
    }
}

static void on_offset(struct orderly_consumer *c, const struct remoting_cmd *answer)
{
    bool has_none = answer && answer->code == RC_QUERY_NOT_FOUND;
    if (!has_none && !answer_is_success(c->all->w, "a request for an offset", answer)) {
        end_visit(c);
        return;
    }
    c->offset = c->committed = has_none ? 0 : answer_number(c->all->w, answer, "offset");
    go_to(c, PULL);
}

static void on_pulled(struct orderly_consumer *c, const struct remoting_cmd *answer)
{
    struct orderly_clients *all = c->all;
    if (!answer_is_pulled(all->w, answer, all->route->may_change)) {
        end_visit(c);
        return;
    }
    uint64_t from = c->offset;
    c->offset = answer_number(all->w, answer, "nextBeginOffset");
    if (answer_sends_back(all->w, answer)) {
        go_to(c, PULL);
        return;
    }
    topic_history_pulled(all->topic, c->queue, from, answer->body, c->offset);
    bool holds = lock_history_holds(all->history, c->client, c->queue);
    struct str left = answer->body;
    for (struct message m; holds && messages_next(all->w, &left, &m);)
        lock_history_consumed(all->history, m.body);
    if (holds && c->offset > c->committed)
        go_to(c, COMMIT);
    else
        end_visit(c);
}

static void on_answer(void *arg, uint64_t step, const struct remoting_cmd *answer)
{
    struct orderly_consumer *c = arg;
    struct world *w = c->all->w;
    if (step == LOCK) {
        on_locked(c, answer);
    } else if (step == QUERY) {
        on_offset(c, answer);
    } else if (step == PULL) {
        on_pulled(c, answer);
    } else if (step == COMMIT) {
        if (answer && !answer_sends_back(w, answer))
            (void)answer_is_success(w, "the commit of an offset", answer);
        end_visit(c);
    } else {
        /* An unlock that may still be on its way would end the consumer's next lock. */
        if (!answer_is_success(w, "an unlock", answer))
            c->client = ++c->all->clients;
        go_to_next_queue(c);
    }
}

static void send_request(void *arg, uint64_t step, uint64_t unused)
{
    struct orderly_consumer *c = arg;
    struct world *w = c->all->w;
    (void)unused;
    if (!channel_connect(c->channel)) {
        world_after(w, RETRY_US, send_request, c, step, 0);
        return;
    }
    const char *name = topic_history_name(c->all->topic);
    char body[256] = "";
    struct remoting_out out;
    if (step == QUERY) {
        request_begin_queue(&out, QUERY_CONSUMER_OFFSET, name, name, c->queue);
        remoting_put_bool(&out, "setZeroIfNotFound", false);
    } else if (step == PULL) {
        request_begin_pull(&out, name, name, c->queue, c->offset, 0);
    } else if (step == COMMIT) {
        request_begin_commit(&out, name, name, c->queue, c->offset);
    } else {
        request_begin(&out, step == LOCK ? LOCK_BATCH_MQ : UNLOCK_BATCH_MQ);
        snprintf(body, sizeof body,
                 "{\"consumerGroup\":\"%s\",\"clientId\":\"%" PRIu64 "\","
                 "\"mqSet\":[{\"topic\":\"%s\",\"brokerName\":\"" SIM_BROKER "\",\"queueId\":%u}]}",
                 name, c->client, name, c->queue);
    }
    if (step == UNLOCK)
        lock_history_unlocks(c->all->history, c->client, c->queue);
    c->sent_us = w->now_us;
    channel_send(c->channel, &out, str_of(body), on_answer, step);
}

void orderly_clients_start(struct world *w, struct topic_history *topic, const struct topic_route *route)
{
    struct orderly_clients *all = world_alloc(w, sizeof *all);
    *all = (struct orderly_clients){
        .w = w, .topic = topic, .route = route, .history = lock_history_new(w, topic)};
    for (struct orderly_consumer *c = all->consumers; c < all->consumers + CONSUMERS; c++) {
        *c = (struct orderly_consumer){.all = all,
                                       .channel = channel_new(w, &(struct channel_opts){.arg = c}),
                                       .client = ++all->clients};
        go_to(c, LOCK);
    }
}
