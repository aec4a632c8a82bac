/* Consumes one queue with consumeOrder=KEY, so that a failing key does not hold up the other. */
#include <ledgermq.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static void must(lmq_status status, const lmq_error *error)
{
    if (status != LMQ_OK) {
        fprintf(stderr, "%s\n", error->text);
        exit(1);
    }
}

/* Chooses the queue, so that you see something: without this function, the sharding key does. */
static int64_t use_the_first(void *arg, const lmq_queue *queues, size_t count)
{
    (void)arg, (void)queues, (void)count;
    return 0;
}

/* Ann never hears the bell the first time. */
static lmq_consume deliver(void *arg, const lmq_message *message)
{
    (void)arg;
    size_t size;
    const char *parcel = lmq_message_body(message, &size), *customer = lmq_message_sharding_key(message);
    if (strcmp(customer, "ann") == 0 && lmq_message_reconsume_times(message) == 0) {
        printf("%s is not at home\n", customer);
        return LMQ_RETRY_LATER;
    }
    printf("%s has the %.*s\n", customer, (int)size, parcel);
    return LMQ_CONSUMED;
}

int main(void)
{
    lmq_error error;
    lmq_client *client;
    lmq_producer *producer;
    lmq_consumer *consumer;
    lmq_options *options = lmq_options_new();
    must(lmq_options_set(options, "namesrvAddr", "127.0.0.1:9876", &error), &error);
    must(lmq_options_set(options, "consumeFromWhere", "CONSUME_FROM_FIRST_OFFSET", &error), &error);
    must(lmq_options_set(options, "consumeOrder", "KEY", &error), &error);
    must(lmq_client_new(options, &client, &error), &error);
    lmq_options_free(options);

    must(lmq_producer_new(client, "shop", &producer, &error), &error);
    const char *parcels[][2] = {{"ann", "lamp"}, {"ann", "bulb"}, {"bob", "desk"}, {"bob", "chair"}};
    for (int i = 0; i < 4; i++) {
        lmq_message *message = lmq_message_new("Deliveries", parcels[i][1], strlen(parcels[i][1]));
        lmq_message_set_sharding_key(message, parcels[i][0]);
        lmq_message_set_selector(message, use_the_first, NULL);
        must(lmq_producer_send(producer, message, NULL, &error), &error);
        lmq_message_free(message);
    }

    must(lmq_consumer_new(client, "couriers", LMQ_CLUSTERING, &consumer, &error), &error);
    must(lmq_consumer_subscribe(consumer, "Deliveries", "*", &error), &error);
    lmq_consumer_set_orderly(consumer);
    must(lmq_consumer_start(consumer, deliver, NULL, &error), &error);
    lmq_consumer_counters seen = {0};
    while (seen.consumed < 4) {
        usleep(10000);
        lmq_consumer_count(consumer, &seen);
    }
    lmq_consumer_free(consumer);
    lmq_producer_free(producer);
    lmq_client_free(client);
    return 0;
}
