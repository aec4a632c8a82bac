/* Waits for messages and for Ctrl-C with poll(2). */
#include <ledgermq.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/signalfd.h>

static void must(lmq_status status, const lmq_error *error)
{
    if (status != LMQ_OK) {
        fprintf(stderr, "%s\n", error->text);
        exit(1);
    }
}

static void take_messages(lmq_consumer *consumer)
{
    lmq_message *messages[16];
    size_t count;
    lmq_error error;
    must(lmq_consumer_poll(consumer, 0, messages, 16, &count, &error), &error); /* 0: does not wait */
    for (size_t i = 0; i < count; i++) {
        size_t size;
        const char *body = lmq_message_body(messages[i], &size);
        printf("%.*s\n", (int)size, body);
        lmq_consumer_finish(consumer, lmq_message_token(messages[i]), LMQ_CONSUMED, NULL);
        lmq_message_free(messages[i]);
    }
}

int main(void)
{
    sigset_t interrupt;
    sigemptyset(&interrupt);
    sigaddset(&interrupt, SIGINT);
    sigprocmask(SIG_BLOCK, &interrupt, NULL);

    lmq_error error;
    lmq_client *client;
    lmq_consumer *consumer;
    lmq_options *options = lmq_options_new();
    must(lmq_options_set(options, "namesrvAddr", "127.0.0.1:9876", &error), &error);
    must(lmq_options_set(options, "consumeFromWhere", "CONSUME_FROM_FIRST_OFFSET", &error), &error);
    must(lmq_client_new(options, &client, &error), &error);
    lmq_options_free(options);
    must(lmq_consumer_new(client, "guards", LMQ_CLUSTERING, &consumer, &error), &error);
    must(lmq_consumer_subscribe(consumer, "Alarms", "*", &error), &error);
    must(lmq_consumer_start_polling(consumer, &error), &error);

    struct pollfd waits[] = {
        {.fd = lmq_consumer_fd(consumer), .events = POLLIN},
        {.fd = signalfd(-1, &interrupt, 0), .events = POLLIN},
    };
    while (poll(waits, 2, -1) > 0 && !waits[1].revents)
        take_messages(consumer);

    lmq_consumer_free(consumer);
    lmq_client_free(client);
    return 0;
}
