/* Sends delayed messages and recalls one of them. */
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

static lmq_send_result send_later(lmq_producer *producer, const char *text, uint64_t delay_ms)
{
    lmq_error error;
    lmq_send_result result;
    lmq_message *message = lmq_message_new("Reminders", text, strlen(text));
    lmq_message_set_delay(message, delay_ms);
    must(lmq_producer_send(producer, message, &result, &error), &error);
    lmq_message_free(message);
    return result;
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
    must(lmq_producer_new(client, "calendar", &producer, &error), &error);

    send_later(producer, "in three seconds", 3000);
    send_later(producer, "at once", 0);
    lmq_send_result party = send_later(producer, "the party begins", 2000);
    must(lmq_producer_recall(producer, party.recall_handle, &error), &error); /* it is cancelled */

    must(lmq_consumer_new(client, "people", LMQ_CLUSTERING, &consumer, &error), &error);
    must(lmq_consumer_subscribe(consumer, "Reminders", "*", &error), &error);
    must(lmq_consumer_start_polling(consumer, &error), &error);
    for (size_t seen = 0, count; seen < 2; seen += count) {
        lmq_message *message;
        size_t size;
        must(lmq_consumer_poll(consumer, 1000, &message, 1, &count, &error), &error);
        if (count == 0)
            continue;
        const char *text = lmq_message_body(message, &size);
        printf("%.*s\n", (int)size, text);
        must(lmq_consumer_finish(consumer, lmq_message_token(message), LMQ_CONSUMED, &error), &error);
        lmq_message_free(message);
    }
    lmq_consumer_free(consumer);
    lmq_producer_free(producer);
    lmq_client_free(client);
    return 0;
}
