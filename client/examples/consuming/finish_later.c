/* Passes messages from a listener to a worker thread, which acknowledges them, until Ctrl-C. */
#include <ledgermq.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

static lmq_consumer *consumer;
static int work[2]; /* a pipe of pointers to messages */

static void must(lmq_status status, const lmq_error *error)
{
    if (status != LMQ_OK) {
        fprintf(stderr, "%s\n", error->text);
        exit(1);
    }
}

static lmq_consume pass_on(void *arg, const lmq_message *message)
{
    (void)arg;
    lmq_message *ours = lmq_message_keep(message); /* it was only lent */
    if (write(work[1], &ours, sizeof ours) == sizeof ours)
        return LMQ_FINISH_LATER;
    lmq_message_free(ours);
    return LMQ_RETRY_LATER;
}

static void *shrink_pictures(void *arg)
{
    lmq_message *message;
    while (read(work[0], &message, sizeof message) == sizeof message) {
        size_t size;
        const char *name = lmq_message_body(message, &size);
        printf("%.*s is smaller now\n", (int)size, name);
        lmq_consumer_finish(consumer, lmq_message_token(message), LMQ_CONSUMED, NULL);
        lmq_message_free(message);
    }
    return arg;
}

int main(void)
{
    sigset_t interrupt;
    sigemptyset(&interrupt);
    sigaddset(&interrupt, SIGINT);
    sigprocmask(SIG_BLOCK, &interrupt, NULL);

    lmq_error error;
    lmq_client *client;
    lmq_options *options = lmq_options_new();
    must(lmq_options_set(options, "namesrvAddr", "127.0.0.1:9876", &error), &error);
    must(lmq_options_set(options, "consumeFromWhere", "CONSUME_FROM_FIRST_OFFSET", &error), &error);
    must(lmq_client_new(options, &client, &error), &error);
    lmq_options_free(options);
    must(lmq_consumer_new(client, "thumbnails", LMQ_CLUSTERING, &consumer, &error), &error);
    must(lmq_consumer_subscribe(consumer, "Pictures", "*", &error), &error);

    pthread_t worker;
    if (pipe(work) != 0 || pthread_create(&worker, NULL, shrink_pictures, NULL) != 0)
        return 1;
    must(lmq_consumer_start(consumer, pass_on, NULL, &error), &error);

    int signal;
    sigwait(&interrupt, &signal);

    /* The end: take no more, let the worker finish what it has, and only then free the consumer. */
    must(lmq_consumer_drain(consumer, 10000, &error), &error);
    close(work[1]);
    pthread_join(worker, NULL);
    lmq_consumer_free(consumer);
    lmq_client_free(client);
    return 0;
}
