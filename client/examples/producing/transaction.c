/* Sends three transactional messages: one is committed, one rolled back, and one checked back. */
#include <ledgermq.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static char database[10][64]; /* ids of the messages whose orders are in it */
static int orders;

static void must(lmq_status status, const lmq_error *error)
{
    if (status != LMQ_OK) {
        fprintf(stderr, "%s\n", error->text);
        exit(1);
    }
}

/* Changes the database. */
static lmq_decision order(void *arg, const char *message_id)
{
    const char *what = arg;
    if (strcmp(what, "nothing") == 0)
        return LMQ_ROLLBACK;
    pthread_mutex_lock(&mutex);
    snprintf(database[orders++], sizeof database[0], "%s", message_id);
    pthread_mutex_unlock(&mutex);
    return strcmp(what, "tea") == 0 ? LMQ_UNDECIDED /* as if we had died */ : LMQ_COMMIT;
}

/* Looks into the database. Another process may have changed it. */
static lmq_decision check(void *arg, const lmq_message *message)
{
    (void)arg;
    lmq_decision decision = LMQ_ROLLBACK;
    pthread_mutex_lock(&mutex);
    for (int i = 0; i < orders; i++)
        if (strcmp(database[i], lmq_message_id(message)) == 0)
            decision = LMQ_COMMIT;
    pthread_mutex_unlock(&mutex);
    printf("the broker asks: %s\n", decision == LMQ_COMMIT ? "yes" : "no");
    return decision;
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

    must(lmq_producer_new(client, "checkout", &producer, &error), &error);
    lmq_producer_on_check(producer, check, NULL);
    char *wishes[] = {"coffee", "nothing", "tea"};
    for (int i = 0; i < 3; i++) {
        lmq_message *message = lmq_message_new("Sales", wishes[i], strlen(wishes[i]));
        must(lmq_producer_send_in_transaction(producer, message, order, wishes[i], &error), &error);
        lmq_message_free(message);
    }

    must(lmq_consumer_new(client, "kitchen", LMQ_CLUSTERING, &consumer, &error), &error);
    must(lmq_consumer_subscribe(consumer, "Sales", "*", &error), &error);
    must(lmq_consumer_start_polling(consumer, &error), &error);
    for (size_t seen = 0, count; seen < 2; seen += count) {
        lmq_message *message;
        size_t size;
        must(lmq_consumer_poll(consumer, 1000, &message, 1, &count, &error), &error);
        if (count == 0)
            continue;
        const char *what = lmq_message_body(message, &size);
        printf("%.*s, please\n", (int)size, what);
        must(lmq_consumer_finish(consumer, lmq_message_token(message), LMQ_CONSUMED, &error), &error);
        lmq_message_free(message);
    }
    lmq_consumer_free(consumer);
    lmq_producer_free(producer);
    lmq_client_free(client);
    return 0;
}
