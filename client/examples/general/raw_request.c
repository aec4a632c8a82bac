/* Asks a nameserver for a route with lmq_client_request. */
#include <ledgermq.h>
#include <stdio.h>
#include <stdlib.h>

#define GET_ROUTEINFO_BY_TOPIC 105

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
    lmq_options *options = lmq_options_new();
    must(lmq_options_set(options, "namesrvAddr", "127.0.0.1:9876", &error), &error);
    must(lmq_client_new(options, &client, &error), &error);
    lmq_options_free(options);

    lmq_answer *answer;
    const char *fields[] = {"topic", "Parcels", NULL};
    must(lmq_client_request(client, "", GET_ROUTEINFO_BY_TOPIC, fields, NULL, 0, 3000, &answer, &error),
         &error);
    if (lmq_answer_code(answer) == 0) {
        size_t size;
        const char *json = lmq_answer_body(answer, &size);
        printf("%.*s\n", (int)size, json);
    } else {
        printf("answer %d: %s\n", lmq_answer_code(answer), lmq_answer_remark(answer));
    }
    lmq_answer_free(answer);

    lmq_client_free(client);
    return 0;
}
