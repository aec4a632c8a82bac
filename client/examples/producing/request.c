/* Sends a request, and replies to it from a listener. */
#include <ledgermq.h>
#include <stdio.h>
#include <stdlib.h>

static void must(lmq_status status, const lmq_error *error)
{
    if (status != LMQ_OK) {
        fprintf(stderr, "%s\n", error->text);
        exit(1);
    }
}

static lmq_consume quote(void *producer, const lmq_message *request)
{
    if (lmq_message_property(request, "REPLY_TO_CLIENT")[0] == '\0')
        return LMQ_CONSUMED; /* an ordinary message */
    lmq_error error;
    lmq_message *reply;
    if (lmq_message_new_reply(request, "4.20", 4, &reply, &error) != LMQ_OK ||
        lmq_producer_send(producer, reply, NULL, &error) != LMQ_OK)
        fprintf(stderr, "%s\n", error.text); /* a retry would come after the requester has given up */
    lmq_message_free(reply);
    return LMQ_CONSUMED;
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
    lmq_consumer *consumer;
    must(lmq_producer_new(client, "shops", &producer, &error), &error);
    must(lmq_consumer_new(client, "quoters", LMQ_CLUSTERING, &consumer, &error), &error);
    must(lmq_consumer_subscribe(consumer, "Quotes", "*", &error), &error);
    must(lmq_consumer_start(consumer, quote, producer, &error), &error);

    lmq_message *reply, *request = lmq_message_new("Quotes", "tea", 3);
    must(lmq_producer_request(producer, request, 30000, &reply, &error), &error);
    size_t size;
    const char *price = lmq_message_body(reply, &size);
    printf("tea costs %.*s\n", (int)size, price);
    lmq_message_free(reply);
    lmq_message_free(request);

    lmq_consumer_free(consumer);
    lmq_producer_free(producer);
    lmq_client_free(client);
    return 0;
}
