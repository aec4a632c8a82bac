/* Subscribes and pulls with SQL filters. */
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

static void transfer(lmq_producer *producer, const char *amount, const char *currency)
{
    lmq_error error;
    lmq_message *message = lmq_message_new("Transfers", "...", 3);
    lmq_message_set_property(message, "amount", amount);
    lmq_message_set_property(message, "currency", currency);
    lmq_message_set_sharding_key(message, "account 7");
    must(lmq_producer_send(producer, message, NULL, &error), &error);
    lmq_message_free(message);
}

/* Without a consumer, and so without moving an offset. */
static void print_matches(lmq_client *client, const char *condition)
{
    lmq_error error;
    lmq_puller *puller;
    lmq_queue *queues;
    size_t count;
    must(lmq_puller_new(client, "TOOLS_CONSUMER", &puller, &error), &error);
    must(lmq_puller_queues(puller, "Transfers", &queues, &count, &error), &error);
    for (size_t q = 0; q < count; q++) {
        lmq_pulled *pulled;
        must(lmq_puller_pull_sql(puller, &queues[q], condition, 0, 32, 0, &pulled, &error), &error);
        for (size_t i = 0; i < lmq_pulled_count(pulled); i++)
            printf("%s: %s\n", condition, lmq_message_property(lmq_pulled_message(pulled, i), "amount"));
        lmq_pulled_free(pulled);
    }
    free(queues);
    lmq_puller_free(puller);
}

int main(void)
{
    lmq_error error;
    lmq_client *client;
    lmq_options *options = lmq_options_new();
    must(lmq_options_set(options, "namesrvAddr", "127.0.0.1:9876", &error), &error);
    must(lmq_options_set(options, "consumeFromWhere", "CONSUME_FROM_FIRST_OFFSET", &error), &error);
    must(lmq_client_new(options, &client, &error), &error);
    lmq_options_free(options);

    lmq_producer *producer;
    must(lmq_producer_new(client, "bank", &producer, &error), &error);
    transfer(producer, "12.50", "EUR");
    transfer(producer, "90000", "JPY");
    transfer(producer, "25000.00", "EUR");
    lmq_producer_free(producer);

    lmq_consumer *consumer;
    /* With 10000 instead of 10000.0, only amounts without decimals could match. */
    const char *large = "amount >= 10000.0 AND currency IN ('EUR', 'USD')";
    must(lmq_consumer_new(client, "large-transfers", LMQ_CLUSTERING, &consumer, &error), &error);
    must(lmq_consumer_subscribe_sql(consumer, "Transfers", large, &error), &error);
    must(lmq_consumer_start_polling(consumer, &error), &error);

    lmq_message *message;
    for (size_t count = 0; count == 0;)
        must(lmq_consumer_poll(consumer, 1000, &message, 1, &count, &error), &error);
    printf("%s %s\n", lmq_message_property(message, "amount"), lmq_message_property(message, "currency"));
    must(lmq_consumer_finish(consumer, lmq_message_token(message), LMQ_CONSUMED, &error), &error);
    lmq_message_free(message);

    lmq_consumer_free(consumer);
    print_matches(client, "currency = 'JPY'");
    lmq_client_free(client);
    return 0;
}
