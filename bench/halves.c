/*
 * halves.c - transactions that nobody decides until the broker asks, while its leader is killed.
 *
 *   halves NAMESRV TOPIC COUNT
 *
 * Sends COUNT half messages, prints "undecided", and says "commit" whenever it is asked. At the first question it
 * prints "asked": whoever started it kills the leader then. When all have come to a consumer, or nothing comes any
 * more, it prints one line of JSON: how many came, never or twice, how many questions there were, and the longest time
 * without one until nine tenths had been asked. (What the dead leader asked and nobody read comes again later, after
 * transactionCheckInterval.)
 */
#include <inttypes.h>
#include <pthread.h>
#include <stdatomic.h>
#include <string.h>
#include <unistd.h>

#include "bench/client.h"
#include "common/base/clock.h"

#define SENDERS    16u
#define SILENCE_MS 90000u /* three rounds of questions: then nothing more comes */
#define LOOK_US    1000u

#define NOT_BEFORE_S "15" /* all are there before the first question */

static const char *topic;
static uint32_t wanted;
static lmq_producer *producer;
static atomic_uint next, came, twice, asked;
static atomic_ullong asked_ms, came_ms, longest_ms;
static atomic_uchar *seen;

static lmq_decision decide_later(void *arg, const char *message_id)
{
    (void)arg, (void)message_id;
    return LMQ_UNDECIDED;
}

static void *send_some(void *arg)
{
    lmq_error error;
    for (uint32_t i; (i = atomic_fetch_add(&next, 1)) < wanted;) {
        lmq_message *m = lmq_message_new(topic, &i, sizeof i);
        must(lmq_message_set_property(m, "CHECK_IMMUNITY_TIME_IN_SECONDS", NOT_BEFORE_S), &error);
        must(lmq_producer_send_in_transaction(producer, m, decide_later, NULL, &error), &error);
        lmq_message_free(m);
    }
    return arg;
}

static lmq_decision on_check(void *arg, const lmq_message *m)
{
    (void)arg, (void)m;
    uint64_t now_ms = clock_mono_us() / 1000, before_ms = atomic_exchange(&asked_ms, now_ms);
    uint32_t before = atomic_fetch_add(&asked, 1);
    if (before == 0) {
        printf("asked\n");
        fflush(stdout);
    } else if (before < wanted / 10 * 9 &&
               now_ms - before_ms > atomic_load(&longest_ms)) { /* one thread asks */
        atomic_store(&longest_ms, now_ms - before_ms);
    }
    return LMQ_COMMIT;
}

static lmq_consume on_message(void *arg, const lmq_message *m)
{
    (void)arg;
    size_t size;
    uint32_t i;
    const void *body = lmq_message_body(m, &size);
    if (size != sizeof i)
        return LMQ_CONSUMED; /* not ours */
    memcpy(&i, body, size);
    if (i < wanted)
        atomic_fetch_add(atomic_exchange(&seen[i], 1) ? &twice : &came, 1);
    atomic_store(&came_ms, clock_mono_us() / 1000);
    return LMQ_CONSUMED;
}

int main(int argc, char **argv)
{
    if (argc != 4) {
        fprintf(stderr, "usage: halves NAMESRV TOPIC COUNT\n");
        return 2;
    }
    lmq_error error;
    lmq_consumer *consumer;
    pthread_t senders[SENDERS];
    lmq_client *client = client_of(argv[1], NULL);
    topic = argv[2];
    wanted = (uint32_t)strtoul(argv[3], NULL, 10);
    seen = calloc(wanted, sizeof *seen);
    must(lmq_producer_new(client, "halves", &producer, &error), &error);
    must(lmq_producer_on_check(producer, on_check, NULL), &error);
    for (uint32_t i = 0; i < SENDERS; i++)
        if (pthread_create(&senders[i], NULL, send_some, NULL) != 0)
            abort();
    for (uint32_t i = 0; i < SENDERS; i++)
        pthread_join(senders[i], NULL);
    printf("undecided\n");
    fflush(stdout);
    must(lmq_consumer_new(client, "halves", LMQ_CLUSTERING, &consumer, &error), &error);
    must(lmq_consumer_subscribe(consumer, topic, "*", &error), &error);
    must(lmq_consumer_start(consumer, on_message, NULL, &error), &error);
    uint64_t begin_ms = clock_mono_us() / 1000;
    atomic_store(&came_ms, begin_ms);
    while (atomic_load(&came) < wanted && clock_mono_us() / 1000 < atomic_load(&came_ms) + SILENCE_MS)
        usleep(LOOK_US);
    printf("{\"came\":%u,\"never\":%u,\"twice\":%u,\"questions\":%u,\"longestSilenceMs\":%llu,\"tookMs\":"
           "%" PRIu64 "}\n",
           atomic_load(&came), wanted - atomic_load(&came), atomic_load(&twice), atomic_load(&asked),
           atomic_load(&longest_ms), clock_mono_us() / 1000 - begin_ms);
    lmq_consumer_free(consumer);
    lmq_producer_free(producer);
    lmq_client_free(client);
    free(seen);
    return 0;
}
