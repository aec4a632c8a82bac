/*
 * sift.c - for filters.py: messages with tags and properties, and a consumer that wants some of them.
 *
 *   sift NAMESRV TOPIC MESSAGES send BYTES DELAY_MS     message n has the tag t<n % 10> and the property digit = n % 10
 *   sift NAMESRV TOPIC MESSAGES tags|sql GROUP FILTER   until MESSAGES have passed
 *
 * Prints messages a second.
 */
#include <string.h>

#include "bench/client.h"
#include "common/base/clock.h"
#include "common/base/mem.h"

#define POLL_MAX   256u
#define SILENCE_MS 60000u

static void on_sent(void *arg, const lmq_send_result *result, const lmq_error *error)
{
    (void)arg, (void)result;
    must(error ? error->status : LMQ_OK, error);
}

/* Both return when they began to count. */
static uint64_t send_all(lmq_producer *producer, const char *topic, size_t count, size_t bytes)
{
    lmq_error error;
    lmq_message *kinds[10];
    char *body = mem_new(bytes, 1);
    for (int i = 0; i < 10; i++) {
        char tag[] = {'t', (char)('0' + i), 0};
        kinds[i] = lmq_message_new(topic, body, bytes);
        lmq_message_set_tag(kinds[i], tag);
        lmq_message_set_property(kinds[i], "region", "eu");
        lmq_message_set_property(kinds[i], "digit", tag + 1);
    }
    uint64_t begin_us = clock_mono_us();
    for (size_t n = 0; n < count; n++)
        must(lmq_producer_send_async(producer, kinds[n % 10], on_sent, NULL, &error), &error);
    for (int i = 0; i < 10; i++)
        lmq_message_free(kinds[i]);
    free(body);
    return begin_us;
}

static uint64_t read_all(lmq_consumer *consumer, size_t count)
{
    lmq_error error;
    uint64_t begin_us = 0;
    must(lmq_consumer_start_polling(consumer, &error), &error);
    for (size_t got = 0, n; got < count; got += n) {
        lmq_message *messages[POLL_MAX];
        must(lmq_consumer_poll(consumer, SILENCE_MS, messages, POLL_MAX, &n, &error), &error);
        ENSURE(n > 0);
        if (got == 0)
            begin_us = clock_mono_us();
        for (size_t i = 0; i < n; i++) {
            must(lmq_consumer_finish(consumer, lmq_message_token(messages[i]), LMQ_CONSUMED, &error), &error);
            lmq_message_free(messages[i]);
        }
    }
    return begin_us;
}

int main(int argc, char **argv)
{
    if (argc != 7) {
        fprintf(stderr, "usage: sift NAMESRV TOPIC MESSAGES (send BYTES DELAY_MS | tags|sql GROUP FILTER)\n");
        return 2;
    }
    bool sends = strcmp(argv[4], "send") == 0;
    const char *topic = argv[2];
    const char *options[] = {"sendMsgTimeout", "60000", "batchMaxDelayMs", sends ? argv[6] : "0", NULL};
    size_t count = strtoul(argv[3], NULL, 10);
    lmq_client *client = client_of(argv[1], options);
    lmq_consumer *consumer = NULL;
    lmq_error error;
    uint64_t begin_us;
    if (sends) {
        lmq_producer *producer;
        must(lmq_producer_new(client, "sift", &producer, &error), &error);
        begin_us = send_all(producer, topic, count, strtoul(argv[5], NULL, 10));
        lmq_producer_free(producer);
    } else {
        must(lmq_consumer_new(client, argv[5], LMQ_CLUSTERING, &consumer, &error), &error);
        must(strcmp(argv[4], "sql") == 0 ? lmq_consumer_subscribe_sql(consumer, topic, argv[6], &error)
                                         : lmq_consumer_subscribe(consumer, topic, argv[6], &error),
             &error);
        begin_us = read_all(consumer, count);
    }
    printf("%.0f\n", (double)count * 1e6 / (double)(clock_mono_us() - begin_us));
    lmq_consumer_free(consumer);
    lmq_client_free(client);
    return 0;
}
