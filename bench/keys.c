/*
 * keys.c - how much faster an orderly consumer gets through one queue when its keys run at the same time.
 *
 *   keys NAMESRV TOPIC
 *
 * Sends messages with 64 sharding keys to the topic, which has one queue, and consumes them twice with a listener that
 * takes a millisecond: one after the other, as consumeOrder = QUEUE has it, and with KEY and a thread for each key.
 * Prints one line of JSON: messages a second both ways, and how many came out of the order of their key.
 */
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "bench/client.h"
#include "common/base/clock.h"

#define KEYS        64
#define OF_EACH_KEY 600
#define WORK_US     1000u
#define LOOK_US     1000u
#define MEASURE_US  2000000u

static atomic_int count, out_of_order, last[KEYS];

static void on_sent(void *arg, const lmq_send_result *result, const lmq_error *error)
{
    (void)arg, (void)result;
    must(error ? error->status : LMQ_OK, error);
}

static void send_all(lmq_client *client, const char *topic)
{
    lmq_error error;
    lmq_producer *producer;
    must(lmq_producer_new(client, "keys", &producer, &error), &error);
    for (int i = 0; i < KEYS * OF_EACH_KEY; i++) {
        char key[16];
        int number = i / KEYS + 1;
        lmq_message *m = lmq_message_new(topic, &number, sizeof number);
        snprintf(key, sizeof key, "%d", i % KEYS);
        must(lmq_message_set_sharding_key(m, key), &error);
        must(lmq_producer_send_async(producer, m, on_sent, NULL, &error), &error);
        lmq_message_free(m);
    }
    lmq_producer_free(producer);
}

static lmq_consume work(void *arg, const lmq_message *m)
{
    (void)arg;
    size_t size;
    int number, key = atoi(lmq_message_sharding_key(m));
    const void *body = lmq_message_body(m, &size);
    if (size != sizeof number || lmq_message_sharding_key(m)[0] == '\0')
        return LMQ_CONSUMED; /* not ours */
    memcpy(&number, body, size);
    usleep(WORK_US);
    atomic_fetch_add(&out_of_order, atomic_exchange(&last[key], number) != number - 1);
    atomic_fetch_add(&count, 1);
    return LMQ_CONSUMED;
}

/* Messages a second. */
static double consume(const char *namesrv, const char *topic, const char *order)
{
    lmq_error error;
    lmq_consumer *consumer;
    lmq_client *client =
        client_of(namesrv, (const char *const[]){"consumeOrder", order, "consumeThreads", "64", NULL});
    must(lmq_consumer_new(client, order, LMQ_CLUSTERING, &consumer, &error), &error);
    must(lmq_consumer_subscribe(consumer, topic, "*", &error), &error);
    must(lmq_consumer_set_orderly(consumer), &error);
    atomic_store(&count, 0);
    for (int i = 0; i < KEYS; i++)
        atomic_store(&last[i], 0);
    must(lmq_consumer_start(consumer, work, NULL, &error), &error);
    while (atomic_load(&count) == 0) /* the group finds its queue */
        usleep(LOOK_US);
    int before = atomic_load(&count);
    uint64_t begin_us = clock_mono_us();
    while (atomic_load(&count) < KEYS * OF_EACH_KEY && clock_mono_us() - begin_us < MEASURE_US)
        usleep(LOOK_US);
    double rate = (double)(atomic_load(&count) - before) * 1e6 / (double)(clock_mono_us() - begin_us);
    lmq_consumer_free(consumer);
    lmq_client_free(client);
    return rate;
}

int main(int argc, char **argv)
{
    if (argc != 3) {
        fprintf(stderr, "usage: keys NAMESRV TOPIC\n");
        return 2;
    }
    lmq_client *client = client_of(argv[1], NULL);
    send_all(client, argv[2]);
    lmq_client_free(client);
    double by_queue = consume(argv[1], argv[2], "QUEUE"), by_key = consume(argv[1], argv[2], "KEY");
    printf("{\"keys\":%d,\"byQueue\":%.0f,\"byKey\":%.0f,\"ratio\":%.1f,\"outOfOrder\":%d}\n", KEYS, by_queue,
           by_key, by_key / by_queue, atomic_load(&out_of_order));
    return atomic_load(&out_of_order) > 0;
}
