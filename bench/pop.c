/*
 * pop.c - how fast a new consumer group works through a backlog, by POP or by pulls.
 *
 *   pop NAMESRV TOPIC GROUP pop|pull CONSUMERS WORK_US MESSAGES
 *
 * Each consumer has a client of its own and one listener thread, which sleeps WORK_US per message. The clock starts
 * when every consumer has had a message, and stops after MESSAGES more. By POP, a message counts when its
 * acknowledgement has been confirmed. Prints the messages per second.
 */
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "bench/client.h"
#include "common/base/clock.h"

#define CONSUMERS_MAX 64u
#define LOOK_US       1000u
#define TIMEOUT_MS    60000u /* It limits the whole run. */

static struct member {
    lmq_client *client;
    lmq_consumer *consumer;
    bool has_begun; /* Only the listener's thread uses it. */
} members[CONSUMERS_MAX];
static atomic_ulong begun, done;
static unsigned long work_us;
static bool pops;

static lmq_consume on_message(void *arg, const lmq_message *message)
{
    struct member *m = arg;
    size_t size;
    (void)lmq_message_body(message, &size);
    if (!m->has_begun)
        atomic_fetch_add(&begun, 1);
    m->has_begun = true;
    if (work_us > 0)
        usleep((useconds_t)work_us);
    if (!pops)
        atomic_fetch_add_explicit(&done, 1, memory_order_relaxed);
    return LMQ_CONSUMED;
}

static void on_ack(void *arg, const lmq_message *message, const lmq_error *error)
{
    (void)arg, (void)message;
    must(error ? error->status : LMQ_OK, error);
    atomic_fetch_add_explicit(&done, 1, memory_order_relaxed);
}

static void await(const atomic_ulong *counter, unsigned long wanted, uint64_t end_ms)
{
    while (atomic_load(counter) < wanted) {
        if (clock_mono_ms() > end_ms) {
            fprintf(stderr, "after %u ms, %lu consumers have begun and %lu messages are done\n", TIMEOUT_MS,
                    atomic_load(&begun), atomic_load(&done));
            exit(1);
        }
        usleep(LOOK_US);
    }
}

int main(int argc, char **argv)
{
    unsigned long count = argc == 8 ? strtoul(argv[5], NULL, 10) : 0;
    if (count == 0 || count > CONSUMERS_MAX) {
        fprintf(stderr, "usage: pop NAMESRV TOPIC GROUP pop|pull CONSUMERS WORK_US MESSAGES\n");
        return 2;
    }
    pops = strcmp(argv[4], "pop") == 0;
    work_us = strtoul(argv[6], NULL, 10);
    uint64_t end_ms = clock_mono_ms() + TIMEOUT_MS;
    for (struct member *m = members; m < members + count; m++) {
        lmq_error error;
        m->client = client_of(argv[1], (const char *const[]){"consumeThreads", "1", NULL});
        must(lmq_consumer_new(m->client, argv[3], pops ? LMQ_SHARED : LMQ_CLUSTERING, &m->consumer, &error),
             &error);
        must(lmq_consumer_subscribe(m->consumer, argv[2], "*", &error), &error);
        if (pops)
            (void)lmq_consumer_on_ack(m->consumer, on_ack, NULL);
        must(lmq_consumer_start(m->consumer, on_message, m, &error), &error);
    }
    await(&begun, count, end_ms);
    unsigned long before = atomic_load(&done);
    uint64_t begin_us = clock_mono_us();
    await(&done, before + strtoul(argv[7], NULL, 10), end_ms);
    printf("%.0f\n", (double)(atomic_load(&done) - before) * 1e6 / (double)(clock_mono_us() - begin_us));
    for (struct member *m = members; m < members + count; m++) {
        lmq_consumer_free(m->consumer);
        lmq_client_free(m->client);
    }
    return 0;
}
