/* Lets the library collect small messages into one request. */
#include <ledgermq.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static void must(lmq_status status, const lmq_error *error)
{
    if (status != LMQ_OK) {
        fprintf(stderr, "%s\n", error->text);
        exit(1);
    }
}

static void on_sent(void *reading, const lmq_send_result *result, const lmq_error *error)
{
    static int64_t first = -1;
    must(error ? error->status : LMQ_OK, error);
    if (first < 0)
        first = result->queue_offset;
    printf("%s is number %d\n", (char *)reading, (int)(result->queue_offset - first + 1));
}

int main(void)
{
    lmq_error error;
    lmq_client *client;
    lmq_options *options = lmq_options_new();
    must(lmq_options_set(options, "namesrvAddr", "127.0.0.1:9876", &error), &error);
    must(lmq_options_set(options, "batchMaxDelayMs", "50", &error), &error);
    must(lmq_client_new(options, &client, &error), &error);
    lmq_options_free(options);

    lmq_producer *producer;
    must(lmq_producer_new(client, "sensors", &producer, &error), &error);
    char *readings[] = {"20.1", "20.4", "20.2"};
    for (int i = 0; i < 3; i++) {
        lmq_message *message = lmq_message_new("Readings", readings[i], strlen(readings[i]));
        lmq_message_set_sharding_key(message, "sensor 1");
        must(lmq_producer_send_async(producer, message, on_sent, readings[i], &error), &error);
        lmq_message_free(message);
    }
    lmq_producer_free(producer); /* sends what waits, as lmq_producer_flush does */
    lmq_client_free(client);
    return 0;
}
