/* Assigns itself the queues that have messages, and reads the first message twice. */
#include <ledgermq.h>
#include <stdio.h>
#include <stdlib.h>

static lmq_error error;

static void must(lmq_status status)
{
    if (status != LMQ_OK) {
        fprintf(stderr, "%s\n", error.text);
        exit(1);
    }
}

static void print_next(lmq_consumer *consumer)
{
    lmq_message *message;
    size_t count = 0, size;
    while (count == 0)
        must(lmq_consumer_poll(consumer, 1000, &message, 1, &count, &error));
    const char *body = lmq_message_body(message, &size);
    printf("%.*s\n", (int)size, body);
    lmq_consumer_finish(consumer, lmq_message_token(message), LMQ_CONSUMED, NULL);
    lmq_message_free(message);
}

int main(void)
{
    lmq_client *client;
    lmq_options *options = lmq_options_new();
    must(lmq_options_set(options, "namesrvAddr", "127.0.0.1:9876", &error));
    must(lmq_options_set(options, "consumeFromWhere", "CONSUME_FROM_FIRST_OFFSET", &error));
    must(lmq_client_new(options, &client, &error));
    lmq_options_free(options);

    lmq_puller *puller;
    lmq_queue *queues;
    size_t count, chosen = 0;
    must(lmq_puller_new(client, "shards", &puller, &error));
    must(lmq_puller_queues(puller, "Shards", &queues, &count, &error));
    for (size_t i = 0; i < count; i++) {
        int64_t end;
        must(lmq_puller_offset(puller, &queues[i], LMQ_OFFSET_MAX, &end, &error));
        if (end > 0)
            queues[chosen++] = queues[i];
    }

    lmq_consumer *consumer;
    must(lmq_consumer_new(client, "shards", LMQ_CLUSTERING, &consumer, &error));
    must(lmq_consumer_subscribe(consumer, "Shards", "*", &error)); /* says which messages */
    must(lmq_consumer_assign(consumer, queues, chosen, &error));
    must(lmq_consumer_start_polling(consumer, &error));
    print_next(consumer);
    must(lmq_consumer_seek(consumer, &queues[0], 0, &error));
    print_next(consumer);

    free(queues);
    lmq_consumer_free(consumer);
    lmq_puller_free(puller);
    lmq_client_free(client);
    return 0;
}
