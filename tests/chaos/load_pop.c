/*
 * load_pop.c - shared (POP) consumers, in one plain and one FIFO group that read the same topic. See load.h.
 *
 * A message must not come once its acknowledgement has been confirmed, and must keep coming until then.
 * In the FIFO group a key has one holder at a time, and its messages come in order. Now and then a listener fails a
 * message or works longer than a lease lasts, and a member closes and is replaced.
 *
 * After a stale acknowledgement the message must come again. One that timed out may have been committed, so its
 * message may come again but need not.
 */
#include <stdatomic.h>
#include <unistd.h>

#include "common/base/clock.h"
#include "common/base/ensure.h"
#include "tests/chaos/load.h"

#define TOPIC        "chaos_pop"
#define KEYS         64u   /* Message n has the key n % KEYS. */
#define MEMBERS      3u    /* Each group has so many. */
#define PAUSE_US     5000u /* The producer waits so long between two messages. */
#define WORK_US      500u  /* A FIFO listener holds its key so long, so that a second holder would be seen. */
#define LEASE_MS     "2000" /* It is shorter than the longest faults, so that leases do end. */
#define SLOW_US      2500000u
#define RETRY_MS     50u
#define FAIL_ONE_OF  100u
#define SLOW_ONE_OF  1000u
#define REPLACE_EACH 400u /* After so many messages one member of each group is replaced. */

struct member {
    struct pop_group *group;
    lmq_client *client;
    lmq_consumer *consumer;
};

static struct pop_group {
    const char *name;
    bool fifo;
    struct member members[MEMBERS];
    atomic_bool seen[LOAD_NUMBERS_MAX];      /* A listener has had the message. */
    atomic_bool answered[LOAD_NUMBERS_MAX];  /* Its acknowledgement was confirmed, or is in doubt. */
    atomic_bool confirmed[LOAD_NUMBERS_MAX]; /* Its acknowledgement was confirmed. */
    atomic_bool finished[LOAD_NUMBERS_MAX];  /* A listener has consumed it. */
    atomic_uint repeated, failed_acks, confirmed_acks;
} groups[2];

static atomic_bool key_is_held[KEYS];

static void on_sent(void *arg, const lmq_send_result *result, const lmq_error *error)
{
    (void)arg, (void)result;
    if (error)
        load_wrong("a send has failed: %s", error->text);
}

static void on_ack(void *arg, const lmq_message *message, const lmq_error *error)
{
    struct pop_group *g = arg;
    uint32_t number = load_number(message);
    if (number == LOAD_NUMBERS_MAX)
        return;
    if (!error)
        atomic_store(&g->confirmed[number], true);
    atomic_fetch_add(error ? &g->failed_acks : &g->confirmed_acks, 1);
    if (!error || error->status != LMQ_NOT_FOUND)
        atomic_store(&g->answered[number], true);
}

static void hold_key(struct pop_group *g, uint32_t number)
{
    if (atomic_exchange(&key_is_held[number % KEYS], true))
        load_wrong("%s: message %u has come while another consumer held its key", g->name, number);
    if (number >= KEYS && !atomic_load(&g->finished[number - KEYS]))
        load_wrong("%s: message %u has come before message %u was finished", g->name, number, number - KEYS);
    usleep(WORK_US);
}

static lmq_consume receive(void *arg, const lmq_message *message)
{
    const struct member *member = arg;
    struct pop_group *g = member->group;
    uint32_t number = load_number(message);
    if (number == LOAD_NUMBERS_MAX)
        return LMQ_CONSUMED;
    if (atomic_load(&g->confirmed[number]))
        load_wrong("%s: message %u has come after its acknowledgement was confirmed", g->name, number);
    if (atomic_load(&g->finished[number]))
        atomic_fetch_add(&g->repeated, 1);
    if (g->fifo)
        hold_key(g, number);
    bool is_first = !atomic_exchange(&g->seen[number], true);
    struct rng r = load_draw(number);
    bool fails = is_first && rng_below(&r, FAIL_ONE_OF) == 0;
    /* A FIFO listener is never slow: during a long fault it would lose its lease, and rightly its key. */
    if (is_first && !g->fifo && rng_below(&r, SLOW_ONE_OF) == 0 &&
        clock_mono_ms() + SLOW_US / 1000 < load_end_ms())
        usleep(SLOW_US);
    if (!fails)
        atomic_store(&g->finished[number], true);
    if (g->fifo)
        atomic_store(&key_is_held[number % KEYS], false);
    if (fails)
        (void)lmq_consumer_retry(member->consumer, lmq_message_token(message), RETRY_MS, NULL);
    return fails ? LMQ_RETRY_LATER : LMQ_CONSUMED;
}

static void join(struct member *m)
{
    lmq_error error;
    must(lmq_consumer_new(m->client, m->group->name, LMQ_SHARED, &m->consumer, &error), &error);
    must(lmq_consumer_subscribe(m->consumer, TOPIC, "*", &error), &error);
    ENSURE(lmq_consumer_on_ack(m->consumer, on_ack, m->group) == LMQ_OK);
    ENSURE(!m->group->fifo || lmq_consumer_set_orderly(m->consumer) == LMQ_OK);
    must(lmq_consumer_start(m->consumer, receive, m, &error), &error);
}

static void replace_members(uint32_t turn)
{
    for (uint32_t i = 0; i < 2; i++) {
        struct member *m = &groups[i].members[turn % MEMBERS];
        lmq_consumer_free(m->consumer);
        join(m);
    }
}

/* Returns the number of messages. */
static uint32_t send_all(void)
{
    lmq_error error;
    lmq_client *client = load_connect(NULL);
    lmq_producer *producer;
    uint32_t number = 0;
    must(lmq_producer_new(client, TOPIC, &producer, &error), &error);
    for (; clock_mono_ms() < load_end_ms() && number < LOAD_NUMBERS_MAX; number++) {
        lmq_message *m = load_message(TOPIC, number);
        lmq_message_set_sharding_key(m, load_text(number % KEYS));
        if (lmq_producer_send_async(producer, m, on_sent, NULL, &error) != LMQ_OK)
            load_wrong("message %u could not be sent: %s", number, error.text);
        lmq_message_free(m);
        if ((number + 1) % REPLACE_EACH == 0)
            replace_members(number / REPLACE_EACH);
        usleep(PAUSE_US);
    }
    lmq_producer_free(producer);
    lmq_client_free(client);
    return number;
}

static void await_all(const struct pop_group *g, uint32_t count, uint64_t until_ms)
{
    for (uint32_t number = 0; number < count; number++) {
        while (!atomic_load(&g->answered[number]) && clock_mono_ms() < until_ms)
            usleep(LOAD_LOOK_US);
        if (!atomic_load(&g->answered[number]))
            load_wrong("%s: message %u has not come%s", g->name, number,
                       atomic_load(&g->seen[number]) ? " again" : "");
    }
    if (atomic_load(&g->confirmed_acks) == 0)
        load_wrong("%s: no acknowledgement was confirmed", g->name);
}

int main(int argc, char **argv)
{
    load_begin(argc, argv);
    /* No message may become a dead letter, however often faults end its lease. */
    const char *const settings[] = {
        "popInvisibleTime", LEASE_MS, "consumeThreads", "4", "maxReconsumeTimes", "1000", NULL};
    for (uint32_t i = 0; i < 2; i++) {
        groups[i].fifo = i == 1;
        groups[i].name = groups[i].fifo ? "chaos_pop_fifo" : "chaos_pop_plain";
        for (uint32_t k = 0; k < MEMBERS; k++) {
            groups[i].members[k] =
                (struct member){.group = &groups[i], .client = client_of(argv[1], settings)};
            join(&groups[i].members[k]);
        }
    }
    uint32_t count = send_all();
    uint64_t until_ms = clock_mono_ms() + LOAD_SETTLE_MS;
    for (uint32_t i = 0; i < 2; i++)
        await_all(&groups[i], count, until_ms);
    for (uint32_t i = 0; i < 2 * MEMBERS; i++) {
        struct member *m = &groups[i / MEMBERS].members[i % MEMBERS];
        lmq_consumer_free(m->consumer);
        lmq_client_free(m->client);
    }
    load_figure("messages", count);
    load_figure("repeated", atomic_load(&groups[0].repeated));
    load_figure("failedAcks", atomic_load(&groups[0].failed_acks));
    load_figure("fifoRepeated", atomic_load(&groups[1].repeated));
    load_figure("fifoFailedAcks", atomic_load(&groups[1].failed_acks));
    return load_report();
}
