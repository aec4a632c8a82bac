/* retry_clients.c - each consumer has one request under way; see retry_clients.h. */
#include "tests/sim/clients/retry_clients.h"

#include <stdio.h>
#include <sys/param.h>

#include "tests/lib/chance.h"
#include "tests/sim/checks/forgetting.h"
#include "tests/sim/checks/history.h"
#include "tests/sim/checks/retry_history.h"
#include "tests/sim/clients/channel.h"

#define RETRY_CONSUMER TOPIC_QUEUES_MAX /* The others have the numbers of their queues. */
#define THINK_US       (400 * MS)       /* This is a consumer's mean pause before a pull. */
#define RETRY_US       (200 * MS)
#define HANG_MAX_US    (12 * SECOND) /* This outlasts the grace period of a change of the queue count. */
#define HOLD_MS        4000u

#define FAIL 0.2 /* This is the chance that a consumer fails at a message. */
#define HANG 0.1 /* This is the chance that it hangs before a pull. */
#define LOSE 0.1 /* This is the chance that it ignores the response to a send-back. */

struct retry_consumer {
    struct retry_clients *all;
    struct channel *channel;
    const char *topic;
    uint32_t queue;
    uint64_t offset, committed;
    struct failure {
        uint64_t number, position;
        uint32_t retries;
    } failures[SIM_PULL_MESSAGES]; /* These are still to be sent back, the last one first. */
    uint32_t failure_count;
    bool sends_copy;    /* The last request for that one has failed. */
    bool was_sent_back; /* Like a push consumer, it then drops its own offset and asks for its group's. */
};

struct retry_clients {
    struct world *w;
    struct topic_history *topic;
    const struct topic_route *route;
    struct retry_history *history;
    struct retry_consumer consumers[RETRY_CONSUMER + 1];
};

static void send_request(void *arg, uint64_t has_committed, uint64_t unused);

static void go_on(struct retry_consumer *c)
{
    struct world *w = c->all->w;
    bool hangs = w->well_us == 0 && rng_chance(&w->rng, HANG);
    uint64_t max_us = c->failure_count > 0 ? RETRY_US : hangs ? HANG_MAX_US : 2 * THINK_US;
    world_after(w, rng_below(&w->rng, max_us), send_request, c, 0, 0);
}

/* ---- sending back ---- */

static void on_sent_back(void *arg, uint64_t unused, const struct remoting_cmd *answer)
{
    struct retry_consumer *c = arg;
    struct world *w = c->all->w;
    const struct failure *f = &c->failures[c->failure_count - 1];
    (void)unused;
    /* Retention may have deleted the message since its pull, or it may be corrupt. */
    bool cannot_be_read =
        answer && answer->code == RC_SYSTEM_ERROR && !c->sends_copy &&
        (f->position < MAX(forgetting_begin(w->forgetting), forgetting_trimmed_before(w->forgetting)) ||
         world_reads_may_fail(w));
    bool is_confirmed = !cannot_be_read && answer_is_success(w, "a send-back", answer);
    if (is_confirmed)
        retry_history_confirmed(c->all->history, f->number, f->retries);
    w->count.retries_sent_as_copies += is_confirmed && c->sends_copy;
    bool is_done = is_confirmed && (w->healing || !rng_chance(&w->rng, LOSE));
    c->sends_copy = !is_done && !c->sends_copy;
    c->failure_count -= is_done;
    go_on(c);
}

static void send_back(struct retry_consumer *c)
{
    const struct failure *f = &c->failures[c->failure_count - 1];
    const char *name = topic_history_name(c->all->topic);
    retry_history_sent_back(c->all->history, f->number, f->retries);
    char properties[64];
    uint8_t body[TOPIC_BODY_BYTES];
    history_fill_body(f->number, body, sizeof body);
    struct remoting_out out;
    if (c->sends_copy) {
        snprintf(properties, sizeof properties, "RETRY_TOPIC\1%s\2DELAY\1%u\2", name,
                 RETRY_FIRST_LEVEL + f->retries);
        request_begin_send(&out, str_of(retry_history_topic(c->all->history)), 0, 0, str_of(properties));
        remoting_put_i64(&out, "j", f->retries + 1);
        remoting_put_i64(&out, "l", RETRIES_MAX);
    } else {
        request_begin(&out, CONSUMER_SEND_MSG_BACK);
        remoting_put_str(&out, "group", str_of(name));
        remoting_put_i64(&out, "offset", (int64_t)f->position);
        remoting_put_i64(&out, "maxReconsumeTimes", RETRIES_MAX);
    }
    channel_send(c->channel, &out, (struct str){(const char *)body, c->sends_copy ? sizeof body : 0},
                 on_sent_back, 0);
}

/* ---- pulls and commits ---- */

static void consume(struct retry_consumer *c, const struct message *given)
{
    struct world *w = c->all->w;
    struct topic_message *m = topic_history_find(c->all->topic, given->body);
    if (!m)
        return;
    ENSURE(c->failure_count < SIM_PULL_MESSAGES);
    if (m->is_poison || (w->well_us == 0 && rng_chance(&w->rng, FAIL)))
        c->failures[c->failure_count++] =
            (struct failure){m->number, given->position, (uint32_t)given->reconsume_times};
    else
        m->finished_us = w->now_us;
    topic_history_progress(c->all->topic);
}

static void on_pulled(void *arg, uint64_t unused, const struct remoting_cmd *answer)
{
    struct retry_consumer *c = arg;
    struct retry_clients *all = c->all;
    bool is_of_retries = c == &all->consumers[RETRY_CONSUMER];
    (void)unused;
    if (answer && !(is_of_retries && answer->code == RC_TOPIC_NOT_EXIST) &&
        answer_is_pulled(all->w, answer, all->route->may_change)) {
        uint64_t next = answer_number(all->w, answer, "nextBeginOffset");
        c->was_sent_back = answer_sends_back(all->w, answer);
        if (!c->was_sent_back && !is_of_retries)
            topic_history_pulled(all->topic, c->queue, c->offset, answer->body, next);
        c->offset = next;
        struct str left = answer->body;
        for (struct message given; messages_next(all->w, &left, &given);)
            consume(c, &given);
    }
    go_on(c);
}

static void on_committed(void *arg, uint64_t unused, const struct remoting_cmd *answer)
{
    struct retry_consumer *c = arg;
    struct world *w = c->all->w;
    (void)unused;
    if (answer && !answer_sends_back(w, answer) && answer_is_success(w, "the commit of an offset", answer))
        c->committed = c->offset;
    world_after(w, 0, send_request, c, true, 0);
}

static void on_offset_told(void *arg, uint64_t unused, const struct remoting_cmd *answer)
{
    struct retry_consumer *c = arg;
    (void)unused;
    bool has_none = answer && answer->code == RC_QUERY_NOT_FOUND;
    if (has_none || answer_is_success(c->all->w, "a question for an offset", answer)) {
        c->offset = c->committed = has_none ? 0 : answer_number(c->all->w, answer, "offset");
        c->was_sent_back = false;
    }
    go_on(c);
}

static void send_request(void *arg, uint64_t has_committed, uint64_t unused)
{
    struct retry_consumer *c = arg;
    const char *group = topic_history_name(c->all->topic);
    (void)unused;
    struct remoting_out out;
    bool rests =
        c->all->route->group_is_away || (c->failure_count == 0 && c->queue >= c->all->route->read_queues);
    if (rests || !channel_connect(c->channel)) {
        go_on(c);
    } else if (c->failure_count > 0) {
        send_back(c);
    } else if (c->was_sent_back) {
        request_begin_queue(&out, QUERY_CONSUMER_OFFSET, group, c->topic, c->queue);
        channel_send(c->channel, &out, STR(""), on_offset_told, 0);
    } else if (c->committed < c->offset && !has_committed) {
        request_begin_commit(&out, group, c->topic, c->queue, c->offset);
        channel_send(c->channel, &out, STR(""), on_committed, 0);
    } else {
        request_begin_pull(&out, group, c->topic, c->queue, c->offset, HOLD_MS);
        channel_send(c->channel, &out, STR(""), on_pulled, 0);
    }
}

void retry_clients_start(struct world *w, struct topic_history *topic, const struct topic_route *route)
{
    struct retry_clients *all = world_alloc(w, sizeof *all);
    *all = (struct retry_clients){
        .w = w, .topic = topic, .route = route, .history = retry_history_new(w, topic)};
    for (uint32_t i = 0; i <= RETRY_CONSUMER; i++) {
        struct retry_consumer *c = &all->consumers[i];
        *c = (struct retry_consumer){
            .all = all,
            .channel = channel_new(w, &(struct channel_opts){.held_us = HOLD_MS * MS, .arg = c}),
            .topic = i == RETRY_CONSUMER ? retry_history_topic(all->history) : topic_history_name(topic),
            .queue = i == RETRY_CONSUMER ? 0 : i};
        go_on(c);
    }
}
