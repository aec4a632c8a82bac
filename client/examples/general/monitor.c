/* Uses the log callback, the error callback and the counters. */
#include <ledgermq.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

static void must(lmq_status status, const lmq_error *error)
{
    if (status != LMQ_OK) {
        fprintf(stderr, "%s\n", error->text);
        exit(1);
    }
}

/* Any thread may call this. */
static void write_log(void *arg, lmq_log_level level, const char *line)
{
    fprintf(arg, "%s %s\n", level >= LMQ_LOG_ERROR ? "ERROR" : "warning", line);
}

static atomic_bool in_trouble;

/* Runs on the client's own thread: must not wait. */
static void note_trouble(void *arg, const lmq_error *error)
{
    (void)arg;
    in_trouble = true;
    printf("trouble: %s\n", lmq_status_text(error->status));
    fprintf(stderr, "%s\n", error->text); /* the whole story */
}

static void print_counters(lmq_producer *producer, lmq_consumer *consumer)
{
    lmq_producer_counters sends;
    lmq_producer_count(producer, &sends);
    printf("%llu sent, %llu failed\n", (unsigned long long)sends.sent, (unsigned long long)sends.failed);

    lmq_consumer_counters now;
    lmq_consumer_count(consumer, &now);
    printf("%llu consumed, %u being worked on, %llu left\n", (unsigned long long)now.consumed, now.unfinished,
           (unsigned long long)now.lag);
}

static lmq_consume look(void *arg, const lmq_message *message)
{
    (void)arg, (void)message;
    return LMQ_CONSUMED;
}

int main(void)
{
    lmq_error error;
    lmq_client *client;
    lmq_producer *producer;
    lmq_consumer *consumer;
    lmq_log_to(write_log, stderr, LMQ_LOG_WARN);
    lmq_options *options = lmq_options_new();
    lmq_options_on_error(options, note_trouble, NULL);
    must(lmq_options_set(options, "namesrvAddr", "127.0.0.1:9876", &error), &error);
    must(lmq_options_set(options, "consumeFromWhere", "CONSUME_FROM_FIRST_OFFSET", &error), &error);
    must(lmq_client_new(options, &client, &error), &error);
    lmq_options_free(options);

    must(lmq_producer_new(client, "watched-producers", &producer, &error), &error);
    lmq_message *message = lmq_message_new("Watched", "hello", 5);
    must(lmq_producer_send(producer, message, NULL, &error), &error);
    lmq_message_free(message);

    must(lmq_consumer_new(client, "watched-consumers", LMQ_CLUSTERING, &consumer, &error), &error);
    must(lmq_consumer_subscribe(consumer, "Watched", "*", &error), &error);
    must(lmq_consumer_subscribe(consumer, "Misspelt", "*", &error), &error);
    must(lmq_consumer_start(consumer, look, NULL, &error), &error);
    lmq_consumer_counters now = {0};
    while (now.consumed == 0 || !in_trouble) {
        usleep(10000);
        lmq_consumer_count(consumer, &now);
    }
    print_counters(producer, consumer);

    lmq_consumer_free(consumer);
    lmq_producer_free(producer);
    lmq_client_free(client);
    return 0;
}
