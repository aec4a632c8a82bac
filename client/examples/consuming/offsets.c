/* Reads the last ten minutes again, whatever the group has consumed. */
#include <ledgermq.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

static lmq_consumer *consumer;
static lmq_puller *puller; /* answers questions about queues */

static void must(lmq_status status, const lmq_error *error)
{
    if (status != LMQ_OK) {
        fprintf(stderr, "%s\n", error->text);
        exit(1);
    }
}

static void begin_ten_minutes_ago(void *arg, const lmq_queue *queue, bool is_ours)
{
    (void)arg;
    lmq_error error;
    int64_t offset;
    if (!is_ours)
        return; /* the last chance to finish messages of this queue */
    must(lmq_puller_offset_at(puller, queue, (time(NULL) - 600) * 1000LL, &offset, &error), &error);
    must(lmq_consumer_seek(consumer, queue, offset, &error), &error);
}

int main(void)
{
    lmq_error error;
    lmq_client *client;
    lmq_options *options = lmq_options_new();
    must(lmq_options_set(options, "namesrvAddr", "127.0.0.1:9876", &error), &error);
    must(lmq_client_new(options, &client, &error), &error);
    lmq_options_free(options);
    must(lmq_puller_new(client, "charts", &puller, &error), &error);
    must(lmq_consumer_new(client, "charts", LMQ_CLUSTERING, &consumer, &error), &error);
    must(lmq_consumer_subscribe(consumer, "Prices", "*", &error), &error);
    lmq_consumer_on_queue(consumer, begin_ten_minutes_ago, NULL);
    must(lmq_consumer_start_polling(consumer, &error), &error);

    for (int left = 2; left > 0;) {
        lmq_message *message;
        size_t count;
        must(lmq_consumer_poll(consumer, 1000, &message, 1, &count, &error), &error);
        if (count == 0)
            continue;
        size_t size;
        const char *price = lmq_message_body(message, &size);
        printf("%.*s\n", (int)size, price);
        lmq_consumer_finish(consumer, lmq_message_token(message), LMQ_CONSUMED, NULL);
        lmq_message_free(message);
        left--;
    }
    must(lmq_consumer_commit(consumer, 3000, &error), &error); /* the brokers know it now */

    lmq_consumer_free(consumer);
    lmq_puller_free(puller);
    lmq_client_free(client);
    return 0;
}
