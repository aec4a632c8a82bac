/* Drops the duplicate of an order with the idempotence table. */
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

static lmq_consume charge(void *arg, const lmq_message *message)
{
    (void)arg;
    printf("charged %s\n", lmq_message_keys(message));
    return LMQ_CONSUMED;
}

int main(void)
{
    lmq_error error;
    lmq_client *client;
    lmq_consumer *consumer;
    lmq_options *options = lmq_options_new();
    must(lmq_options_set(options, "namesrvAddr", "127.0.0.1:9876", &error), &error);
    must(lmq_options_set(options, "idempotenceDir", "finished", &error), &error);
    must(lmq_options_set(options, "consumeFromWhere", "CONSUME_FROM_FIRST_OFFSET", &error), &error);
    must(lmq_client_new(options, &client, &error), &error);
    lmq_options_free(options);
    must(lmq_consumer_new(client, "cashiers", LMQ_CLUSTERING, &consumer, &error), &error);
    must(lmq_consumer_subscribe(consumer, "Charges", "*", &error), &error);
    must(lmq_consumer_set_once(consumer, LMQ_ONCE_BY_KEYS, &error), &error);
    must(lmq_consumer_start(consumer, charge, NULL, &error), &error);

    lmq_once_counters seen = {0};
    while (seen.recorded + seen.duplicates < 3) {
        usleep(10000);
        lmq_consumer_count_once(consumer, &seen);
    }
    printf("copies: %d\n", (int)seen.duplicates);
    lmq_consumer_free(consumer);
    lmq_client_free(client);
    return 0;
}
