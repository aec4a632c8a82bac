/* Signs its requests with a key from a file. */
#include <ledgermq.h>
#include <stdio.h>

int main(void)
{
    lmq_error error;
    lmq_client *client = NULL;
    lmq_producer *producer = NULL;
    lmq_message *message = lmq_message_new("Signed", "hello", 5);
    lmq_options *options = lmq_options_new();
    lmq_options_set(options, "namesrvAddr", "127.0.0.1:9876", NULL);
    lmq_options_set(options, "accessKeyFile", "orders.key", NULL);
    /* And for TLS: lmq_options_set(options, "tlsConfigFile", "client-orders/tls.properties", NULL); */

    lmq_status status = lmq_client_new(options, &client, &error);
    if (status == LMQ_OK)
        status = lmq_producer_new(client, "signed-producers", &producer, &error);
    if (status == LMQ_OK)
        status = lmq_producer_send(producer, message, NULL, &error);
    if (status == LMQ_DENIED || status == LMQ_TLS)
        printf("trying again will not help: %s\n", error.text);
    else
        puts(status == LMQ_OK ? "signed and sent" : error.text);

    lmq_message_free(message);
    lmq_producer_free(producer);
    lmq_client_free(client);
    lmq_options_free(options);
    return 0;
}
