/*
 * shop.c - the services of a web shop, some of them in trouble: something to look at in the console.
 *
 *     shop NAMESERVER
 *
 * It runs until it is killed; demo/demo-backlog.sh makes its topics. Each service has a client of its own, as if it
 * ran on a machine of its own. If you want to find out with the console what is wrong, do not read on.
 */
#include <ledgermq.h>
#include <pthread.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define BUY_EVERY_MS  200
#define FIRST_ORDER   48200
#define FATAL_ORDER   "order-48212" /* its currency does not exist */
#define LEAVING_AFTER 20            /* orders */
#define COUNT(array)  (sizeof array / sizeof array[0])

static void must(lmq_status status, const lmq_error *error)
{
    if (status != LMQ_OK) {
        fprintf(stderr, "shop: %s\n", error->text);
        exit(1);
    }
}

static lmq_client *new_client(const char *namesrv, const char *machine, bool traced, bool gives_up)
{
    const char *settings[][2] = {
        {"namesrvAddr", namesrv},
        {"instanceName", machine},
        {"enableMsgTrace", traced ? "true" : "false"},
        {"consumeFromWhere", "CONSUME_FROM_FIRST_OFFSET"},
        {"consumeThreads", "4"},
        {"maxReconsumeTimes", gives_up ? "2" : "-1"},
        /* The demo judges in seconds what otherwise takes minutes, so the clients are heard of more often. */
        {"persistConsumerOffsetInterval", "500"},
        {"brokerSuspendMaxTimeMillis", "2000"},
        {"rebalanceInterval", "2000"},
    };
    lmq_error error;
    lmq_options *options = lmq_options_new();
    for (size_t i = 0; i < COUNT(settings); i++)
        must(lmq_options_set(options, settings[i][0], settings[i][1], &error), &error);
    lmq_client *client;
    must(lmq_client_new(options, &client, &error), &error);
    lmq_options_free(options);
    return client;
}

/* ---- the services ---- */

enum trouble { NONE, HANGS, FAILS, LEAVES };

static struct service {
    const char *group, *machine, *topic, *tags;
    unsigned work_ms; /* for one message */
    enum trouble trouble;
    bool traced;
    lmq_client *client;
    lmq_consumer *consumer;
} services[] = {
    {"warehouse", "warehouse-1", "Orders", "*", 12, .traced = true},
    {"warehouse", "warehouse-2", "Orders", "*", 12, .traced = true},
    {"mailer", "mailer-1", "Orders", "*", 30, FAILS, .traced = true},
    {"loyalty-points", "loyalty-1", "Orders", "*", 5, LEAVES, .traced = false},
    {"invoicing", "invoicing-1", "Payments", "*", 20, HANGS, .traced = true},
    {"invoicing", "invoicing-2", "Payments", "*", 20, HANGS, .traced = true},
    {"fraud-check", "fraud-1", "Payments", "card", 40, .traced = true},
    {"parcel-tracking", "tracking-1", "Shipments", "*", 8, .traced = false},
    {"search-index", "search-1", "StockChanges", "*", 3, .traced = false},
    {"analytics", "analytics-1", "PageViews", "*", 1, .traced = false},
    {"recommendations", "recommender-1", "PageViews", "*", 200, .traced = false}, /* 20 a second; 45 come */
};

static bool says(const lmq_message *message, const char *text)
{
    size_t size;
    const char *body = lmq_message_body(message, &size);
    for (size_t at = 0; at + strlen(text) <= size; at++)
        if (memcmp(body + at, text, strlen(text)) == 0)
            return true;
    return false;
}

static lmq_consume work(void *arg, const lmq_message *message)
{
    const struct service *service = arg;
    usleep(service->work_ms * 1000);
    if (service->trouble == HANGS && says(message, FATAL_ORDER)) {
        sleep(5); /* it waits in vain for an exchange rate, and tries again without end */
        lmq_consumer_retry(service->consumer, lmq_message_token(message), 10, NULL);
        return LMQ_RETRY_LATER;
    }
    if (service->trouble == FAILS && says(message, "@invalid")) {
        lmq_consumer_retry(service->consumer, lmq_message_token(message), 1000, NULL);
        return LMQ_RETRY_LATER;
    }
    return LMQ_CONSUMED;
}

static void start(struct service *service, const char *namesrv)
{
    lmq_error error;
    service->client = new_client(namesrv, service->machine, service->traced, service->trouble == FAILS);
    must(lmq_consumer_new(service->client, service->group, LMQ_CLUSTERING, &service->consumer, &error),
         &error);
    must(lmq_consumer_subscribe(service->consumer, service->topic, service->tags, &error), &error);
    if (service->trouble == HANGS) /* invoices are numbered in order, so all behind the one wait */
        lmq_consumer_set_orderly(service->consumer);
    must(lmq_consumer_start(service->consumer, work, service, &error), &error);
}

static void dismiss_those_who_leave(void)
{
    for (struct service *s = services; s < services + COUNT(services); s++)
        if (s->trouble == LEAVES) {
            lmq_consumer_free(s->consumer);
            lmq_client_free(s->client);
        }
}

/* ---- the customers ---- */

static const char *const customers[] = {"ann", "bob", "chen", "dara", "emil", "fang", "gita"};
static const char *const articles[] = {"lamp", "desk", "chair", "kettle", "rug"};

static void publish(lmq_producer *producer, const char *topic, const char *tag, const char *key,
                    const char *body)
{
    lmq_error error;
    lmq_message *message = lmq_message_new(topic, body, strlen(body));
    lmq_message_set_tag(message, tag);
    lmq_message_set_keys(message, key);
    lmq_message_set_sharding_key(message, key);
    if (lmq_producer_send(producer, message, NULL, &error) != LMQ_OK)
        fprintf(stderr, "shop: %s\n", error.text);
    lmq_message_free(message);
}

static void buy(lmq_producer *checkout, unsigned number)
{
    char key[32], body[200];
    const char *article = articles[number % COUNT(articles)];
    snprintf(key, sizeof key, "order-%u", FIRST_ORDER + number);
    bool mistyped = number < 30 ? number % 5 == 3 : number % 300 == 0;
    snprintf(body, sizeof body, "{\"order\":\"%s\",\"mail\":\"%s@%s\",\"article\":\"%s\"}", key,
             customers[number % COUNT(customers)], mistyped ? "invalid" : "example.org", article);
    publish(checkout, "Orders", "placed", key, body);
    snprintf(body, sizeof body, "{\"order\":\"%s\",\"cents\":%u,\"currency\":\"%s\"}", key,
             990 + number % 37 * 500, strcmp(key, FATAL_ORDER) == 0 ? "EUO" : "EUR");
    publish(checkout, "Payments", number % 3 ? "card" : "wallet", key, body);
    snprintf(body, sizeof body, "{\"order\":\"%s\",\"article\":\"%s\",\"count\":1}", key, article);
    if (number % 2 == 0)
        publish(checkout, "StockChanges", "reserved", key, body);
    if (number % 4 == 0)
        publish(checkout, "Shipments", "packed", key, body);
}

static void browse(lmq_producer *storefront, unsigned number)
{
    char key[32], body[100];
    snprintf(key, sizeof key, "visit-%u", number);
    snprintf(body, sizeof body, "{\"page\":\"/articles/%s\"}", articles[number % COUNT(articles)]);
    lmq_message *message = lmq_message_new("PageViews", body, strlen(body));
    lmq_message_set_keys(message, key);
    lmq_producer_send_oneway(storefront, message, NULL); /* nobody misses a page view */
    lmq_message_free(message);
}

static void *keep_browsing(void *storefront)
{
    for (unsigned number = 0;; usleep(100000))
        for (int views = 2 + rand() % 6; views > 0; views--)
            browse(storefront, number++);
    return NULL;
}

int main(int argc, char **argv)
{
    if (argc != 2) {
        fputs("usage: shop NAMESERVER\n", stderr);
        return 2;
    }
    for (size_t i = 0; i < COUNT(services); i++)
        start(&services[i], argv[1]);
    lmq_error error;
    lmq_producer *checkout, *storefront;
    must(lmq_producer_new(new_client(argv[1], "checkout-1", true, false), "checkout", &checkout, &error),
         &error);
    must(lmq_producer_new(new_client(argv[1], "storefront-1", false, false), "storefront", &storefront,
                          &error),
         &error);
    pthread_t visitors;
    if (pthread_create(&visitors, NULL, keep_browsing, storefront) != 0)
        return 1;
    for (unsigned number = 0;; number++) {
        buy(checkout, number);
        if (number == LEAVING_AFTER)
            dismiss_those_who_leave();
        usleep(BUY_EVERY_MS * 1000);
    }
}
