/*
 * later_clients.c - see later_clients.h. Nobody waits for an answer before he says something again: a decision is sent
 * over one of two connections, and the history compares the answers.
 */
#include "tests/sim/clients/later_clients.h"

#include <stdio.h>

#include "common/base/mem.h"
#include "tests/lib/chance.h"
#include "tests/sim/checks/history.h"
#include "tests/sim/checks/later_history.h"
#include "tests/sim/clients/channel.h"
#include "tests/sim/world/ring.h"

#define SEND_US        (250 * MS) /* mean pause between two messages */
#define UNDER_WAY_MAX  8u         /* of which nothing was heard */
#define SOON_MS        2000u
#define LATE_MS        8000u
#define DECISIONS_MAX  3u
#define DECIDE_US      (3 * SECOND) /* within that, unless asked */
#define RECALL         0.15
#define CONTRARY       0.1
#define ANSWER_IS_LOST 0.2
#define ONEWAY         0.3 /* chance that a decision wants no answer, as with RocketMQ's clients */
#define SILENT         0.3 /* chance that a connection has no heartbeat, so that nobody is asked there */
#define CHANNELS       2u
#define OUTCOMES       4u /* The tag of a decision is its number times this, plus its outcome. */
#define HANDLE_MAX     128u
/* Then recalls end. The state keeps the last 65,536, which would be piling up during the whole of a long run. */
#define RECALLS_US (900 * SECOND)

/* What the brokers have said about a message. */
struct receipt {
    uint64_t position, queue_offset; /* of a transaction */
    char handle[HANDLE_MAX];         /* of a timer */
};

struct later_clients {
    struct world *w;
    struct channel *channels[CHANNELS];
    struct ring receipts; /* by number */
    uint32_t under_way;
};

/* What becomes of a transaction is in its number: all who are asked say the same. */
static enum half_outcome wish_of(uint64_t number)
{
    return number % 3 == 0 ? HALF_ROLLED_BACK : HALF_COMMITTED;
}

static enum half_outcome opposite_of(enum half_outcome outcome)
{
    return outcome == HALF_COMMITTED ? HALF_ROLLED_BACK : HALF_COMMITTED;
}

static bool never_says(uint64_t number)
{
    return number % 7 == 0;
}

/* NULL: there is none now. */
static struct channel *any_channel(struct later_clients *all)
{
    struct channel *c = all->channels[rng_below(&all->w->rng, CHANNELS)];
    return channel_connect(c) ? c : NULL;
}

/* ---- decisions ---- */

static void on_answer(void *arg, uint64_t tag, const struct remoting_cmd *answer)
{
    struct world *w = ((struct later_clients *)arg)->w;
    if (answer_is_failure(answer))
        return;
    /* After a connection without a heartbeat, or an election, the broker may not recognize the sender. */
    if (tag % OUTCOMES == HALF_ROLLED_BACK && answer_says(answer, "may be another service"))
        return;
    w->count.decisions++;
    later_answered(w->later, tag / OUTCOMES, (enum half_outcome)(tag % OUTCOMES), answer->code);
}

static void on_decide(void *arg, uint64_t tag, uint64_t was_asked)
{
    struct later_clients *all = arg;
    struct world *w = all->w;
    struct channel *channel = any_channel(all);
    if (!channel)
        return;
    uint64_t number = tag / OUTCOMES;
    enum half_outcome outcome = (enum half_outcome)(tag % OUTCOMES);
    const struct receipt *receipt = ring_at(&all->receipts, number);
    bool half = later_message(w->later, number)->half;
    struct remoting_out out;
    later_decides(w->later, number, outcome);
    int32_t recall = number % 2 == 0 ? RECALL_MESSAGE : TIMER_CANCEL; /* The second is an operator's. */
    request_begin(&out, half ? END_TRANSACTION : recall);
    remoting_put_str(&out, "producerGroup", STR(SIM_PRODUCER_GROUP));
    remoting_put_str(&out, "topic", STR(SIM_LATER_TOPIC));
    if (half) {
        remoting_put_i64(&out, "commitLogOffset", (int64_t)receipt->position);
        remoting_put_i64(&out, "tranStateTableOffset", (int64_t)receipt->queue_offset);
        remoting_put_i64(&out, "commitOrRollback", outcome == HALF_COMMITTED ? SYS_COMMIT : SYS_ROLLBACK);
        remoting_put_bool(&out, "fromTransactionCheck", was_asked);
    } else {
        w->count.recalled++;
        remoting_put_str(&out, "recallHandle", str_of(receipt->handle));
    }
    channel_send(channel, &out, STR(""), half && rng_chance(&w->rng, ONEWAY) ? NULL : on_answer, tag);
}

static void decide_within(struct later_clients *all, uint64_t number, enum half_outcome outcome, uint64_t us)
{
    bool was_asked = us < DECIDE_US;
    world_after(all->w, rng_below(&all->w->rng, us), on_decide, all, number * OUTCOMES + outcome, was_asked);
}

static void on_request(void *arg, const struct remoting_cmd *request)
{
    struct later_clients *all = arg;
    struct world *w = all->w;
    if (request->code != CHECK_TRANSACTION_STATE)
        return;
    struct receipt told = {.position = answer_number(w, request, "commitLogOffset"),
                           .queue_offset = answer_number(w, request, "tranStateTableOffset")};
    uint64_t number;
    if (!later_asked(w->later, request->body, told.position, told.queue_offset, &number))
        return;
    w->count.asked++;
    *(struct receipt *)ring_at(&all->receipts, number) = told;
    if (!never_says(number) && !rng_chance(&w->rng, ANSWER_IS_LOST))
        decide_within(all, number, wish_of(number), 100 * MS);
}

/* ---- sending ---- */

/* What its sender says without being asked. */
static void plan_decisions(struct later_clients *all, uint64_t number)
{
    struct rng *rng = &all->w->rng;
    enum half_outcome wish = wish_of(number);
    uint64_t times = rng_below(rng, DECISIONS_MAX + 1);
    if (!later_message(all->w->later, number)->half) {
        if (all->w->now_us < RECALLS_US && rng_chance(rng, RECALL))
            for (times++; times > 0; times--) /* again, as if no answer had come */
                decide_within(all, number, HALF_ROLLED_BACK, DECIDE_US);
        return;
    }
    for (; times > 0 && !never_says(number); times--)
        decide_within(all, number, rng_chance(rng, CONTRARY) ? opposite_of(wish) : wish, DECIDE_US);
}

static void on_acked(struct later_clients *all, uint64_t number, const struct remoting_cmd *answer)
{
    struct world *w = all->w;
    struct receipt *receipt = ring_at(&all->receipts, number);
    struct sockaddr_in host;
    receipt->queue_offset = answer_number(w, answer, "queueOffset");
    if (message_id_parse(remoting_str(answer, "msgId"), &host, &receipt->position) != 0) {
        answer_unexpected(w, "a send, without a message id,", answer);
        return;
    }
    later_acked(w->later, number, receipt->position, receipt->queue_offset);
    struct str handle = remoting_str(answer, "recallHandle"); /* A timer that was due on arrival has none. */
    if (later_message(w->later, number)->half ||
        (handle.len > 0 && str_copy(handle, receipt->handle, HANDLE_MAX)))
        plan_decisions(all, number);
}

static void on_sent(void *arg, uint64_t number, const struct remoting_cmd *answer)
{
    struct later_clients *all = arg;
    all->under_way--;
    if (answer_is_refusal(answer))
        later_refused(all->w->later, number);
    else if (answer && answer->code == RC_SUCCESS)
        on_acked(all, number, answer);
    else if (!answer_is_failure(answer))
        answer_unexpected(all->w, "a timer or transaction", answer);
}

static void send_one(struct later_clients *all, struct channel *channel)
{
    struct world *w = all->w;
    struct rng *rng = &w->rng;
    struct later_message m = {.half = rng_chance(rng, 0.5)};
    m.queue = (uint32_t)rng_below(rng, SIM_LATER_QUEUES);
    m.body_len = (uint32_t)rng_between(rng, SIM_BODY_MIN, SIM_LATER_BODY_MAX);
    if (!m.half || rng_chance(rng, 0.3))
        m.due_ms = world_wall_ms(w) + rng_between(rng, 1, rng_chance(rng, 0.7) ? SOON_MS : LATE_MS);
    uint64_t number = later_sent(w->later, &m);
    ring_add(&all->receipts, &(struct receipt){0}, sizeof(struct receipt));
    uint8_t body[SIM_LATER_BODY_MAX];
    char properties[128];
    history_fill_body(number, body, m.body_len);
    snprintf(properties, sizeof properties, "UNIQ_KEY\1L%llu\2TIMER_DELIVER_MS\1%llu\2%s",
             (unsigned long long)number, (unsigned long long)m.due_ms,
             m.half ? PROP_HALF "\1true\2" PROP_PRODUCER_GROUP "\1" SIM_PRODUCER_GROUP "\2" : "");
    struct remoting_out out;
    request_begin_send(&out, STR(SIM_LATER_TOPIC), m.queue, m.half ? SYS_HALF : 0, str_of(properties));
    all->under_way++;
    w->count.transactions += m.half;
    w->count.timers += !m.half;
    channel_send(channel, &out, (struct str){(const char *)body, m.body_len}, on_sent, number);
}

/* It stays connected when it sends no more, since it may be asked. */
static void on_time(void *arg, uint64_t unused, uint64_t unused_too)
{
    struct later_clients *all = arg;
    struct world *w = all->w;
    struct channel *channel = w->has_topics ? any_channel(all) : NULL;
    (void)unused, (void)unused_too;
    if (channel && w->well_us == 0 && all->under_way < UNDER_WAY_MAX)
        send_one(all, channel);
    world_after(w, rng_below(&w->rng, 2 * SEND_US), on_time, all, 0, 0);
}

static const char *heartbeat(void *arg)
{
    struct world *w = ((struct later_clients *)arg)->w;
    bool is_away =
        w->healing ? w->now_us < w->healed_us + w->tune.producers_away_us : rng_chance(&w->rng, SILENT);
    return is_away ? NULL
                   : "{\"clientID\":\"p\",\"producerDataSet\":[{\"groupName\":\"" SIM_PRODUCER_GROUP "\"}]}";
}

struct later_clients *later_clients_start(struct world *w)
{
    struct later_clients *all = mem_new(1, sizeof *all);
    all->w = w;
    for (uint32_t i = 0; i < CHANNELS; i++)
        all->channels[i] = channel_new(
            w, &(struct channel_opts){.heartbeat = heartbeat, .on_request = on_request, .arg = all});
    if (!w->tune.expires)
        world_after(w, 0, on_time, all, 0, 0);
    return all;
}

void later_clients_free(struct later_clients *c)
{
    ring_release(&c->receipts);
    free(c);
}
