/* Sends the events of two customers with sharding keys, and consumes them in order. */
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

static void send_in_order(lmq_producer *producer, const char *customer, const char *event)
{
    lmq_error error;
    lmq_message *message = lmq_message_new("Events", event, strlen(event));
    lmq_message_set_sharding_key(message, customer); /* chooses the queue */
    must(lmq_producer_send(producer, message, NULL, &error), &error);
    lmq_message_free(message);
}

/* What the listener saw. One customer's events come one by one; two customers' may come at the same time. */
static char histories[2][100];

static lmq_consume remember(void *arg, const lmq_message *message)
{
    (void)arg;
    size_t size;
    const char *event = lmq_message_body(message, &size);
    char *history = histories[strcmp(lmq_message_sharding_key(message), "ann") == 0 ? 0 : 1];
    size_t used = strlen(history);
    snprintf(history + used, sizeof histories[0] - used, " %.*s", (int)size, event);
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
    must(lmq_client_new(options, &client, &error), &error);
    lmq_options_free(options);

    must(lmq_producer_new(client, "shop", &producer, &error), &error);
    const char *events[] = {"ordered", "paid", "shipped"};
    for (int i = 0; i < 3; i++) {
        send_in_order(producer, "ann", events[i]);
        send_in_order(producer, "bob", events[i]);
    }

    must(lmq_consumer_new(client, "historians", LMQ_CLUSTERING, &consumer, &error), &error);
    must(lmq_consumer_subscribe(consumer, "Events", "*", &error), &error);
    lmq_consumer_set_orderly(consumer);
    must(lmq_consumer_start(consumer, remember, NULL, &error), &error);
    lmq_consumer_counters seen = {0};
    while (seen.consumed < 6) {
        usleep(10000);
        lmq_consumer_count(consumer, &seen);
    }
    lmq_consumer_free(consumer);
    printf("ann:%s\nbob:%s\n", histories[0], histories[1]);

    lmq_producer_free(producer);
    lmq_client_free(client);
    return 0;
}
