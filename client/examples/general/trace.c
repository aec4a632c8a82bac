/* Writes the trace record of a send. */
#include <ledgermq.h>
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

int main(void)
{
    lmq_error error;
    lmq_client *client;
    lmq_producer *producer;
    lmq_options *options = lmq_options_new();
    must(lmq_options_set(options, "namesrvAddr", "127.0.0.1:9876", &error), &error);
    must(lmq_options_set(options, "enableMsgTrace", "true", &error), &error);
    must(lmq_options_set(options, "customizedTraceTopic", "ParcelTraces", &error), &error);
    must(lmq_client_new(options, &client, &error), &error);
    lmq_options_free(options);
    must(lmq_producer_new(client, "post-office", &producer, &error), &error);

    lmq_send_result result;
    lmq_message *message = lmq_message_new("TracedParcels", "fragile", 7);
    must(lmq_producer_send(producer, message, &result, &error), &error);
    lmq_message_free(message);
    printf("mqadmin queryMsgTraceById -t ParcelTraces -i %s\n", result.message_id);

    lmq_trace_counters records;
    do { /* only to show the counters: lmq_client_free sends what is left */
        usleep(10000);
        lmq_client_count_traces(client, &records);
    } while (records.waiting > 0);
    printf("records: %d sent, %d dropped\n", (int)records.sent, (int)records.dropped);
    lmq_producer_free(producer);
    lmq_client_free(client);
    return 0;
}
