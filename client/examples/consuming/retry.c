/* Fails a message three times, and reads it from the dead-letter topic. */
#include <ledgermq.h>
#include <stdio.h>
#include <stdlib.h>

static lmq_consumer *postmen;

static void must(lmq_status status, const lmq_error *error)
{
    if (status != LMQ_OK) {
        fprintf(stderr, "%s\n", error->text);
        exit(1);
    }
}

static lmq_consume deliver(void *arg, const lmq_message *message)
{
    (void)arg;
    printf("try %d: no address\n", lmq_message_reconsume_times(message));
    /* Without this line it comes again after 10 s, 30 s, 1 min, 2 min, ... */
    lmq_consumer_retry(postmen, lmq_message_token(message), 1000, NULL);
    return LMQ_RETRY_LATER;
}

int main(void)
{
    lmq_error error;
    lmq_client *client;
    lmq_producer *producer;
    lmq_consumer *office;
    lmq_options *options = lmq_options_new();
    must(lmq_options_set(options, "namesrvAddr", "127.0.0.1:9876", &error), &error);
    must(lmq_options_set(options, "consumeFromWhere", "CONSUME_FROM_FIRST_OFFSET", &error), &error);
    must(lmq_options_set(options, "maxReconsumeTimes", "2", &error), &error); /* instead of 16 */
    must(lmq_client_new(options, &client, &error), &error);
    lmq_options_free(options);

    must(lmq_producer_new(client, "senders", &producer, &error), &error);
    lmq_message *message = lmq_message_new("Gifts", "a book", 6);
    must(lmq_producer_send(producer, message, NULL, &error), &error);
    lmq_message_free(message);

    must(lmq_consumer_new(client, "postmen", LMQ_CLUSTERING, &postmen, &error), &error);
    must(lmq_consumer_subscribe(postmen, "Gifts", "*", &error), &error);
    must(lmq_consumer_start(postmen, deliver, NULL, &error), &error);

    must(lmq_consumer_new(client, "office", LMQ_CLUSTERING, &office, &error), &error);
    must(lmq_consumer_subscribe(office, "%DLQ%postmen", "*", &error), &error);
    must(lmq_consumer_start_polling(office, &error), &error);
    size_t count = 0, size;
    while (count == 0)
        must(lmq_consumer_poll(office, 1000, &message, 1, &count, &error), &error);
    const char *body = lmq_message_body(message, &size);
    printf("dead letter: %.*s\n", (int)size, body);
    must(lmq_consumer_finish(office, lmq_message_token(message), LMQ_CONSUMED, &error), &error);
    lmq_message_free(message);

    lmq_consumer_free(office);
    lmq_consumer_free(postmen);
    lmq_producer_free(producer);
    lmq_client_free(client);
    return 0;
}
