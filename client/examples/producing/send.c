/* Sends synchronously, asynchronously, as a batch and one-way. */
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

static void send_one(lmq_producer *producer)
{
    lmq_error error;
    lmq_send_result result;
    lmq_message *message = lmq_message_new("Payments", "12.50", 5);
    lmq_message_set_tag(message, "card");     /* a consumer can ask for some tags only */
    lmq_message_set_keys(message, "order-1"); /* for searches; it does not choose the queue */
    lmq_message_set_property(message, "currency", "EUR");
    must(lmq_producer_send(producer, message, &result, &error), &error);
    printf("stored at %s, queue %d, offset %lld\n", result.broker, result.queue_id,
           (long long)result.queue_offset);
    lmq_message_free(message);
}

/* Runs on the client's own thread, which does all its work: must not wait for anything. */
static void on_sent(void *arg, const lmq_send_result *result, const lmq_error *error)
{
    int *stored = arg;
    if (result)
        ++*stored;
    else
        fprintf(stderr, "not stored: %s\n", error->text);
}

static void send_many(lmq_producer *producer)
{
    lmq_error error;
    int stored = 0;
    for (int i = 0; i < 1000; i++) {
        lmq_message *message = lmq_message_new("Payments", &i, sizeof i);
        must(lmq_producer_send_async(producer, message, on_sent, &stored, &error), &error);
        lmq_message_free(message);
    }
    if (lmq_producer_flush(producer, 10000) != LMQ_OK) /* `stored` must live until the last callback */
        exit(1);
    printf("%d stored\n", stored);
}

/* A batch is stored in one queue, completely or not at all. */
static void send_batch(lmq_producer *producer)
{
    lmq_error error;
    lmq_message *batch[] = {lmq_message_new("Payments", "debit", 5),
                            lmq_message_new("Payments", "credit", 6)};
    must(lmq_producer_send_batch(producer, batch, 2, NULL, &error), &error);
    printf("both stored\n");
    for (int i = 0; i < 2; i++)
        lmq_message_free(batch[i]);
}

/* Nothing reports the loss of a one-way message. */
static void send_oneway(lmq_producer *producer)
{
    lmq_error error;
    lmq_message *message = lmq_message_new("Temperatures", "21.5", 4);
    must(lmq_producer_send_oneway(producer, message, &error), &error);
    lmq_message_free(message);
}

int main(void)
{
    lmq_error error;
    lmq_client *client;
    lmq_producer *producer;
    lmq_options *options = lmq_options_new();
    must(lmq_options_set(options, "namesrvAddr", "127.0.0.1:9876", &error), &error);
    must(lmq_client_new(options, &client, &error), &error);
    lmq_options_free(options);
    must(lmq_producer_new(client, "payment-producers", &producer, &error), &error);

    send_one(producer);
    send_many(producer);
    send_batch(producer);
    send_oneway(producer);

    lmq_producer_free(producer); /* waits for what is on its way */
    lmq_client_free(client);
    return 0;
}
