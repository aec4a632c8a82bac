/*
 * consume.c - how fast a program that does nothing with its messages gets them from libledgermq.
 *
 *   consume NAMESRV TOPIC GROUP MESSAGES listener|batch|poll|idle [SETTING VALUE]...
 *
 * The group is new, so it begins with the first message. Prints one line of JSON: messages a second, and the
 * processor time of this process for each, in microseconds.
 */
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

#include "bench/client.h"
#include "common/base/clock.h"

#define BATCH   32u
#define LOOK_US 1000u
#define IDLE_S  3u

static atomic_ullong count, bytes;

static void note(const lmq_message *m)
{
    size_t size;
    (void)lmq_message_body(m, &size);
    atomic_fetch_add_explicit(&bytes, size, memory_order_relaxed);
    atomic_fetch_add_explicit(&count, 1, memory_order_relaxed);
}

static lmq_consume on_message(void *arg, const lmq_message *m)
{
    (void)arg;
    note(m);
    return LMQ_CONSUMED;
}

static lmq_consume on_batch(void *arg, const lmq_message *const *messages, size_t n)
{
    (void)arg;
    for (size_t i = 0; i < n; i++)
        note(messages[i]);
    return LMQ_CONSUMED;
}

static void poll_some(lmq_consumer *consumer)
{
    lmq_message *messages[BATCH];
    size_t n = 0;
    (void)lmq_consumer_poll(consumer, 100, messages, BATCH, &n, NULL);
    for (size_t i = 0; i < n; i++) {
        note(messages[i]);
        (void)lmq_consumer_finish(consumer, lmq_message_token(messages[i]), LMQ_CONSUMED, NULL);
        lmq_message_free(messages[i]);
    }
}

static double processor_us(void)
{
    struct rusage u;
    getrusage(RUSAGE_SELF, &u);
    return 1e6 * (double)(u.ru_utime.tv_sec + u.ru_stime.tv_sec) +
           (double)(u.ru_utime.tv_usec + u.ru_stime.tv_usec);
}

/* Memory of this process that no file is behind: all that the library has, besides its code. */
static long anonymous_kib(void)
{
    char line[128];
    long kib = -1;
    FILE *f = fopen("/proc/self/status", "r");
    while (f && kib < 0 && fgets(line, sizeof line, f))
        (void)sscanf(line, "RssAnon: %ld", &kib);
    if (f)
        fclose(f);
    return kib;
}

int main(int argc, char **argv)
{
    if (argc < 6 || argc % 2 != 0) {
        fprintf(stderr,
                "usage: consume NAMESRV TOPIC GROUP MESSAGES listener|batch|poll|idle [SETTING VALUE]...\n");
        return 2;
    }
    unsigned long long wanted = strtoull(argv[4], NULL, 10);
    bool polls = strcmp(argv[5], "poll") == 0;
    lmq_error error;
    lmq_client *client = client_of(argv[1], (const char *const *)argv + 6);
    lmq_consumer *consumer;
    must(lmq_consumer_new(client, argv[3], LMQ_CLUSTERING, &consumer, &error), &error);
    must(lmq_consumer_subscribe(consumer, argv[2], "*", &error), &error);
    if (polls)
        must(lmq_consumer_start_polling(consumer, &error), &error);
    else if (strcmp(argv[5], "batch") == 0)
        must(lmq_consumer_start_batch(consumer, on_batch, NULL, BATCH, &error), &error);
    else
        must(lmq_consumer_start(consumer, on_message, NULL, &error), &error);
    if (strcmp(argv[5], "idle") == 0) {
        lmq_producer *producer;
        must(lmq_producer_new(client, "idle", &producer, &error), &error);
        sleep(IDLE_S);
        printf("{\"how\":\"idle\",\"anonymousKib\":%ld}\n", anonymous_kib());
        lmq_producer_free(producer);
        wanted = 0;
    }
    while (wanted > 0 && atomic_load(&count) == 0) /* the group finds its queues */
        polls ? poll_some(consumer) : (void)usleep(LOOK_US);
    unsigned long long before = atomic_load(&count);
    uint64_t begin_us = clock_mono_us();
    double cpu_us = processor_us();
    while (atomic_load(&count) < wanted)
        polls ? poll_some(consumer) : (void)usleep(LOOK_US);
    double n = (double)(atomic_load(&count) - before);
    if (wanted > 0)
        printf("{\"how\":\"%s\",\"messagesPerSecond\":%.0f,\"processorUsPerMessage\":%.2f}\n", argv[5],
               n * 1e6 / (double)(clock_mono_us() - begin_us), (processor_us() - cpu_us) / n);
    lmq_consumer_free(consumer);
    lmq_client_free(client);
    return 0;
}
