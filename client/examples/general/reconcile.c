/* Reports its counts for mqadmin reconcile. */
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

int main(void)
{
    lmq_error error;
    lmq_client *client;
    lmq_producer *producer;
    lmq_options *options = lmq_options_new();
    must(lmq_options_set(options, "namesrvAddr", "127.0.0.1:9876", &error), &error);
    must(lmq_options_set(options, "enableReconciliation", "true", &error), &error);
    must(lmq_client_new(options, &client, &error), &error);
    lmq_options_free(options);
    must(lmq_producer_new(client, "tills", &producer, &error), &error);

    lmq_message *message = lmq_message_new("AuditedPayments", "12.50", 5);
    must(lmq_producer_send(producer, message, NULL, &error), &error);
    lmq_message_free(message);

    lmq_producer_free(producer);
    lmq_client_free(client); /* sends the last report */
    puts("in two minutes: mqadmin reconcile -t AuditedPayments");
    return 0;
}
