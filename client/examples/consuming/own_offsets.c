/* Stores each offset together with its result. One file per queue stands in for a database. */
#include <inttypes.h>
#include <ledgermq.h>
#include <stdio.h>
#include <stdlib.h>

struct row {
    int64_t next; /* offset */
    int64_t sum;
};

static void must(lmq_status status, const lmq_error *error)
{
    if (status != LMQ_OK) {
        fprintf(stderr, "%s\n", error->text);
        exit(1);
    }
}

static struct row load(const char *broker, int32_t queue)
{
    struct row row = {0, 0};
    char name[200];
    snprintf(name, sizeof name, "%s-%d", broker, queue);
    FILE *file = fopen(name, "r");
    if (!file)
        return row;
    if (fread(&row, sizeof row, 1, file) != 1)
        exit(1);
    fclose(file);
    return row;
}

/* The rename is the transaction: it changes offset and sum together. */
static void store(const char *broker, int32_t queue, struct row row)
{
    char name[200];
    snprintf(name, sizeof name, "%s-%d", broker, queue);
    FILE *file = fopen("new", "w");
    if (!file || fwrite(&row, sizeof row, 1, file) != 1 || fclose(file) != 0 || rename("new", name) != 0)
        exit(1);
}

/* A newly assigned queue starts at the offset in the database, not at the one that the brokers have. */
static void begin_as_stored(void *consumer, const lmq_queue *queue, bool is_ours)
{
    lmq_error error;
    if (is_ours)
        must(lmq_consumer_seek(consumer, queue, load(queue->broker, queue->id).next, &error), &error);
}

static void add(const lmq_message *message)
{
    const char *broker = lmq_message_broker(message);
    int32_t queue = lmq_message_queue_id(message);
    struct row row = load(broker, queue);
    if (lmq_message_queue_offset(message) < row.next)
        return; /* counted already */
    size_t size;
    const char *body = lmq_message_body(message, &size);
    char amount[20];
    snprintf(amount, sizeof amount, "%.*s", (int)size, body); /* a body is not NUL-terminated */
    row.next = lmq_message_queue_offset(message) + 1;
    row.sum += strtol(amount, NULL, 10);
    store(broker, queue, row);
}

int main(void)
{
    lmq_error error;
    lmq_client *client;
    lmq_consumer *consumer;
    lmq_options *options = lmq_options_new();
    must(lmq_options_set(options, "namesrvAddr", "127.0.0.1:9876", &error), &error);
    must(lmq_client_new(options, &client, &error), &error);
    lmq_options_free(options);
    must(lmq_consumer_new(client, "accounts", LMQ_CLUSTERING, &consumer, &error), &error);
    must(lmq_consumer_subscribe(consumer, "Deposits", "*", &error), &error);
    lmq_consumer_on_queue(consumer, begin_as_stored, consumer);
    lmq_consumer_set_orderly(consumer); /* one offset says it all only if messages are handled in order */
    must(lmq_consumer_start_polling(consumer, &error), &error);

    for (size_t done = 0, count; done < 4; done += count) {
        lmq_message *messages[4];
        must(lmq_consumer_poll(consumer, 1000, messages, 4, &count, &error), &error);
        for (size_t i = 0; i < count; i++) {
            add(messages[i]);
            lmq_consumer_finish(consumer, lmq_message_token(messages[i]), LMQ_CONSUMED, NULL);
            lmq_message_free(messages[i]);
        }
    }

    lmq_queue *queues;
    size_t count;
    int64_t sum = 0;
    must(lmq_consumer_queues(consumer, &queues, &count, &error), &error);
    for (size_t i = 0; i < count; i++)
        sum += load(queues[i].broker, queues[i].id).sum;
    printf("%" PRId64 " in all\n", sum);
    free(queues);
    lmq_consumer_free(consumer);
    lmq_client_free(client);
    return 0;
}
