/*
 * load_keys.c - an orderly consumer by key: the messages of each sharding key come in order, one at a time, and none is
 * left out. See load.h.
 *
 * Two members of a group share the queues. Now and then a listener wants a message again: its key waits for it. When a
 * queue changes hands, the new owner begins at what the group had committed, so messages may come again: then all from
 * there on must.
 */
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/base/clock.h"
#include "common/base/ensure.h"
#include "tests/chaos/load.h"

#define TOPIC        "chaos_keys"
#define KEYS         64u /* message n has key n % KEYS: of one key come k, k + KEYS, k + 2 KEYS, ... */
#define MEMBERS      2
#define PAUSE_US     2000u /* between two messages */
#define AGAIN_ONE_OF 1000u

static struct key {
    atomic_bool busy;
    atomic_uint next, highest; /* number of the message that must come; the first that has never come */
} keys[KEYS];
static atomic_uint repeated;
static atomic_bool again[LOAD_NUMBERS_MAX]; /* the listener has wanted it again */

static void on_sent(void *arg, const lmq_send_result *result, const lmq_error *error)
{
    (void)arg, (void)result;
    if (error)
        load_wrong("a send has failed: %s", error->text);
}

static uint32_t send_all(lmq_client *client)
{
    lmq_error error;
    lmq_producer *producer;
    uint32_t number = 0;
    must(lmq_producer_new(client, "chaos_keys", &producer, &error), &error);
    for (; clock_mono_ms() < load_end_ms(); number++) {
        ENSURE(number < LOAD_NUMBERS_MAX);
        lmq_message *m = load_message(TOPIC, number);
        lmq_message_set_sharding_key(m, load_text(number % KEYS));
        if (lmq_producer_send_async(producer, m, on_sent, NULL, &error) != LMQ_OK)
            load_wrong("message %u could not be sent: %s", number, error.text);
        lmq_message_free(m);
        usleep(PAUSE_US);
    }
    lmq_producer_free(producer); /* waits for the answers */
    return number;
}

static lmq_consume receive(void *arg, const lmq_message *message)
{
    (void)arg;
    uint32_t number = load_number(message);
    if (number == LOAD_NUMBERS_MAX)
        return LMQ_CONSUMED;
    struct key *k = &keys[number % KEYS];
    if (atomic_exchange(&k->busy, true))
        load_wrong("message %u has come while another one of its key was being consumed", number);
    uint32_t next = atomic_load(&k->next);
    struct rng r = load_draw(number);
    bool wanted_again = rng_below(&r, AGAIN_ONE_OF) == 0 && !atomic_exchange(&again[number], true);
    if (number > next)
        load_wrong("message %u has come, and the next one of its key was %u", number, next);
    if (number < next)
        atomic_fetch_add(&repeated, 1);
    if (!wanted_again) {
        atomic_store(&k->next, number + KEYS);
        if (number + KEYS > atomic_load(&k->highest))
            atomic_store(&k->highest, number + KEYS);
    }
    atomic_store(&k->busy, false);
    return wanted_again ? LMQ_RETRY_LATER : LMQ_CONSUMED;
}

static lmq_consumer *join(lmq_client *client)
{
    lmq_error error;
    lmq_consumer *consumer;
    must(lmq_consumer_new(client, "chaos_keys", LMQ_CLUSTERING, &consumer, &error), &error);
    must(lmq_consumer_subscribe(consumer, TOPIC, "*", &error), &error);
    must(lmq_consumer_set_orderly(consumer), &error);
    must(lmq_consumer_start(consumer, receive, NULL, &error), &error);
    return consumer;
}

/* The first message that has not come, of all keys; `count`: none. */
static uint32_t first_missing(uint32_t count)
{
    uint32_t first = count;
    for (uint32_t i = 0; i < KEYS; i++)
        if (atomic_load(&keys[i].highest) < first)
            first = atomic_load(&keys[i].highest);
    return first;
}

int main(int argc, char **argv)
{
    lmq_client *clients[MEMBERS];
    lmq_consumer *consumers[MEMBERS];
    load_begin(argc, argv);
    for (uint32_t i = 0; i < KEYS; i++) {
        atomic_store(&keys[i].next, i);
        atomic_store(&keys[i].highest, i);
    }
    for (int i = 0; i < MEMBERS; i++) {
        clients[i] = load_connect("KEY");
        consumers[i] = join(clients[i]);
    }
    uint32_t count = send_all(clients[0]);
    uint64_t until_ms = clock_mono_ms() + LOAD_SETTLE_MS;
    while (first_missing(count) < count && clock_mono_ms() < until_ms)
        usleep(LOAD_LOOK_US);
    if (first_missing(count) < count)
        load_wrong("message %u and later ones of its key have not come within %u ms", first_missing(count),
                   LOAD_SETTLE_MS);
    for (int i = 0; i < MEMBERS; i++) {
        lmq_consumer_free(consumers[i]);
        lmq_client_free(clients[i]);
    }
    load_figure("messages", count);
    load_figure("repeated", atomic_load(&repeated));
    return load_report();
}
