/* Prints all messages of a topic without joining a consumer group. */
#include <ledgermq.h>
#include <stdio.h>
#include <stdlib.h>

static void must(lmq_status status, const lmq_error *error)
{
    if (status != LMQ_OK) {
        fprintf(stderr, "%s\n", error->text);
        exit(1);
    }
}

static void print_queue(lmq_puller *puller, const lmq_queue *queue)
{
    lmq_error error;
    int64_t next, end;
    must(lmq_puller_offset(puller, queue, LMQ_OFFSET_MIN, &next, &error), &error);
    must(lmq_puller_offset(puller, queue, LMQ_OFFSET_MAX, &end, &error), &error);
    while (next < end) {
        lmq_pulled *pulled;
        must(lmq_puller_pull(puller, queue, "*", next, 32, 0, &pulled, &error), &error);
        for (size_t i = 0; i < lmq_pulled_count(pulled); i++) {
            size_t size;
            const char *body = lmq_message_body(lmq_pulled_message(pulled, i), &size);
            printf("%.*s\n", (int)size, body);
        }
        next = lmq_pulled_next_offset(pulled);
        lmq_pulled_free(pulled);
    }
}

int main(void)
{
    lmq_error error;
    lmq_client *client;
    lmq_puller *puller;
    lmq_options *options = lmq_options_new();
    must(lmq_options_set(options, "namesrvAddr", "127.0.0.1:9876", &error), &error);
    must(lmq_client_new(options, &client, &error), &error);
    lmq_options_free(options);
    must(lmq_puller_new(client, "readers", &puller, &error), &error);

    lmq_queue *queues;
    size_t count;
    must(lmq_puller_queues(puller, "Letters", &queues, &count, &error), &error);
    for (size_t i = 0; i < count; i++)
        print_queue(puller, &queues[i]);
    free(queues);

    lmq_puller_free(puller);
    lmq_client_free(client);
    return 0;
}
