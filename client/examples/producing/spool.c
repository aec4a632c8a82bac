/* Spools messages while no server is reachable, and replays them with a second client. */
#include <ledgermq.h>
#include <stdio.h>
#include <stdlib.h>

static void must(lmq_status status, const lmq_error *error)
{
    if (status != LMQ_OK) {
        fprintf(stderr, "%s\n", error ? error->text : lmq_status_text(status));
        exit(1);
    }
}

static lmq_client *client_of(const char *nameservers)
{
    lmq_error error;
    lmq_client *client;
    lmq_options *options = lmq_options_new();
    must(lmq_options_set(options, "namesrvAddr", nameservers, &error), &error);
    must(lmq_options_set(options, "enableLocalSpool", "true", &error), &error);
    must(lmq_options_set(options, "localSpoolDir", "spool", &error), &error);
    must(lmq_options_set(options, "sendMsgTimeout", "500", &error), &error);
    must(lmq_client_new(options, &client, &error), &error);
    lmq_options_free(options);
    return client;
}

int main(void)
{
    lmq_error error;
    lmq_log_to(NULL, NULL, LMQ_LOG_ERROR); /* no warnings that the cluster is away */
    lmq_client *client = client_of("127.0.0.1:1");
    lmq_producer *producer;
    must(lmq_producer_new(client, "spool-producers", &producer, &error), &error);
    for (int i = 0; i < 3; i++) {
        lmq_send_result result;
        lmq_message *message = lmq_message_new("Spooled", "paid", 4);
        must(lmq_message_set_sharding_key(message, "customer 7"), NULL);
        must(lmq_producer_send(producer, message, &result, &error), &error);
        printf("%s\n", result.status == LMQ_SEND_SPOOLED ? "spooled" : "stored");
        lmq_message_free(message);
    }
    lmq_producer_free(producer);
    lmq_client_free(client);

    client = client_of("127.0.0.1:9876");
    must(lmq_client_drain_spool(client, 30000), NULL);
    lmq_spool_counters counters;
    lmq_client_count_spool(client, &counters);
    printf("%d replayed, %d waiting\n", (int)counters.replayed, (int)counters.waiting);
    lmq_client_free(client);
    return 0;
}
