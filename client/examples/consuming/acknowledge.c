/* Polls and acknowledges messages until Ctrl-C. One message fails once and is retried. */
#include <ledgermq.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static volatile sig_atomic_t stopped;

static void stop(int signal)
{
    (void)signal;
    stopped = 1;
}

static void must(lmq_status status, const lmq_error *error)
{
    if (status != LMQ_OK) {
        fprintf(stderr, "%s\n", error->text);
        exit(1);
    }
}

/* Your work. False: it could not be done now. */
static bool handle(const lmq_message *message)
{
    size_t size;
    const char *body = lmq_message_body(message, &size);
    bool good = size != 7 || memcmp(body, "order 2", 7) != 0 || lmq_message_reconsume_times(message) > 0;
    printf("%.*s %s\n", (int)size, body, good ? "is done" : "has failed");
    return good;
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

    lmq_consumer *consumer;
    must(lmq_consumer_new(client, "billing", LMQ_CLUSTERING, &consumer, &error), &error);
    must(lmq_consumer_subscribe(consumer, "Orders", "*", &error), &error);
    must(lmq_consumer_start_polling(consumer, &error), &error);

    signal(SIGINT, stop);
    while (!stopped) {
        lmq_message *messages[16];
        size_t count;
        must(lmq_consumer_poll(consumer, 200, messages, 16, &count, &error), &error);
        for (size_t i = 0; i < count; i++) {
            lmq_token token = lmq_message_token(messages[i]);
            if (handle(messages[i]))
                lmq_consumer_finish(consumer, token, LMQ_CONSUMED, NULL);
            else
                lmq_consumer_retry(consumer, token, 1000, NULL); /* again in a second */
            lmq_message_free(messages[i]);
        }
    }
    lmq_consumer_free(consumer); /* tells the brokers how far we came */
    lmq_client_free(client);
    return 0;
}
