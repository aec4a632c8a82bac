/* Receives one message in two broadcasting consumers. */
#include <ledgermq.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

static void must(lmq_status status, const lmq_error *error)
{
    if (status != LMQ_OK) {
        fprintf(stderr, "%s\n", error->text);
        exit(1);
    }
}

static lmq_consume empty_cache(void *arg, const lmq_message *message)
{
    size_t size;
    const char *news = lmq_message_body(message, &size);
    printf("%s: %.*s\n", (const char *)arg, (int)size, news);
    return LMQ_CONSUMED;
}

static void run_server(const char *name)
{
    lmq_error error;
    lmq_client *client;
    lmq_consumer *consumer;
    lmq_options *options = lmq_options_new();
    must(lmq_options_set(options, "namesrvAddr", "127.0.0.1:9876", &error), &error);
    must(lmq_options_set(options, "instanceName", name, &error), &error);
    must(lmq_options_set(options, "offsetStoreDir", "offsets", &error), &error);
    must(lmq_options_set(options, "consumeFromWhere", "CONSUME_FROM_FIRST_OFFSET", &error), &error);
    must(lmq_client_new(options, &client, &error), &error);
    lmq_options_free(options);
    must(lmq_consumer_new(client, "caches", LMQ_BROADCASTING, &consumer, &error), &error);
    must(lmq_consumer_subscribe(consumer, "Changes", "*", &error), &error);
    must(lmq_consumer_start(consumer, empty_cache, (void *)name, &error), &error);

    lmq_consumer_counters seen = {0};
    while (seen.consumed == 0) {
        usleep(10000);
        lmq_consumer_count(consumer, &seen);
    }
    lmq_consumer_free(consumer);
    lmq_client_free(client);
}

int main(void)
{
    run_server("server-a");
    run_server("server-b");
    return 0;
}
