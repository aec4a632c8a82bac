/* Shares a topic's messages with other processes (POP) until Ctrl-C. */
#include <ledgermq.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>

static void must(lmq_status status, const lmq_error *error)
{
    if (status != LMQ_OK) {
        fprintf(stderr, "%s\n", error->text);
        exit(1);
    }
}

static lmq_consume encode(void *arg, const lmq_message *message)
{
    (void)arg;
    size_t size;
    const char *name = lmq_message_body(message, &size);
    printf("%.*s is encoded\n", (int)size, name); /* The library renews the lease while this runs. */
    return LMQ_CONSUMED;
}

static void on_ack(void *arg, const lmq_message *message, const lmq_error *error)
{
    (void)arg;
    size_t size;
    const char *name = lmq_message_body(message, &size);
    printf("%.*s %s\n", (int)size, name, error ? "may come again" : "never comes again");
}

int main(void)
{
    sigset_t interrupt;
    sigemptyset(&interrupt);
    sigaddset(&interrupt, SIGINT);
    sigprocmask(SIG_BLOCK, &interrupt, NULL); /* The signal is for sigwait below. */

    lmq_error error;
    lmq_client *client;
    lmq_options *options = lmq_options_new();
    must(lmq_options_set(options, "namesrvAddr", "127.0.0.1:9876", &error), &error);
    must(lmq_options_set(options, "consumeFromWhere", "CONSUME_FROM_FIRST_OFFSET", &error), &error);
    must(lmq_client_new(options, &client, &error), &error);
    lmq_options_free(options);

    lmq_consumer *consumer;
    must(lmq_consumer_new(client, "encoders", LMQ_SHARED, &consumer, &error), &error);
    must(lmq_consumer_subscribe(consumer, "Videos", "*", &error), &error);
    lmq_consumer_on_ack(consumer, on_ack, NULL);
    must(lmq_consumer_start(consumer, encode, NULL, &error), &error);

    int signal;
    sigwait(&interrupt, &signal);
    lmq_consumer_free(consumer); /* This gives back the messages that no listener has taken. */
    lmq_client_free(client);
    return 0;
}
