/* Finds messages by their key. */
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
    lmq_puller *puller;
    lmq_options *options = lmq_options_new();
    must(lmq_options_set(options, "namesrvAddr", "127.0.0.1:9876", &error), &error);
    must(lmq_client_new(options, &client, &error), &error);
    lmq_options_free(options);
    must(lmq_puller_new(client, "readers", &puller, &error), &error);

    lmq_pulled *found;
    must(lmq_puller_search(puller, "Parcels", "order-17", 0, INT64_MAX, 32, &found, &error), &error);
    if (lmq_pulled_has_more(found))
        puts("(only the newest 32)");
    for (size_t i = 0; i < lmq_pulled_count(found); i++) {
        size_t size;
        const char *body = lmq_message_body(lmq_pulled_message(found, i), &size);
        printf("%.*s\n", (int)size, body);
    }
    lmq_pulled_free(found);

    lmq_puller_free(puller);
    lmq_client_free(client);
    return 0;
}
