/* Receives messages in a listener until Ctrl-C. */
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

static lmq_consume welcome(void *arg, const lmq_message *message)
{
    const char *greeting = arg;
    size_t size;
    const char *name = lmq_message_body(message, &size);
    printf("%s, %.*s\n", greeting, (int)size, name);
    return LMQ_CONSUMED; /* or LMQ_RETRY_LATER */
}

int main(void)
{
    sigset_t interrupt;
    sigemptyset(&interrupt);
    sigaddset(&interrupt, SIGINT);
    sigprocmask(SIG_BLOCK, &interrupt, NULL); /* for sigwait below */

    lmq_error error;
    lmq_client *client;
    lmq_options *options = lmq_options_new();
    must(lmq_options_set(options, "namesrvAddr", "127.0.0.1:9876", &error), &error);
    must(lmq_options_set(options, "consumeFromWhere", "CONSUME_FROM_FIRST_OFFSET", &error), &error);
    must(lmq_client_new(options, &client, &error), &error);
    lmq_options_free(options);

    lmq_consumer *consumer;
    must(lmq_consumer_new(client, "welcome", LMQ_CLUSTERING, &consumer, &error), &error);
    must(lmq_consumer_subscribe(consumer, "Signups", "*", &error), &error);
    must(lmq_consumer_start(consumer, welcome, "hello", &error), &error);

    int signal;
    sigwait(&interrupt, &signal); /* until Ctrl-C */
    lmq_consumer_free(consumer);  /* waits for calls that run */
    lmq_client_free(client);
    return 0;
}
