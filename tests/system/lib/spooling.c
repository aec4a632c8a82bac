/*
 * spooling.c - a producer with the local spool, for tests/system/client/85_spool.py and for measuring.
 *
 *   spooling setting=value ...
 *
 * It reads commands, one a line, and answers each with a line of JSON:
 *
 *   send TOPIC FIRST COUNT KEYS BYTES   messages FIRST, FIRST + 1, ... without waiting for each; a body is the number
 *                                       and blanks; the sharding key is the number modulo KEYS, or none for 0
 *   flow TOPIC FIRST COUNT KEYS BYTES   the same, but it ends early when another line comes, which it leaves unread
 *   batch TOPIC                         one batch of the bodies "a" and "b", and the intent of a transaction
 *   drain MS                            wait until the spool is empty
 *   count                               the spool's counters
 */
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/ledgermq.h"
#include "common/base/clock.h"
#include "common/base/mem.h"

static lmq_client *client;
static lmq_producer *producer;

/* Of one command. Written by callbacks, and read after lmq_producer_flush. */
static struct {
    unsigned stored, spooled, failed;
    lmq_error error; /* the last */
} sends;

static void must(lmq_status status, const lmq_error *error)
{
    if (status != LMQ_OK) {
        fprintf(stderr, "%s\n", error->text);
        exit(1);
    }
}

static void on_sent(void *arg, const lmq_send_result *result, const lmq_error *error)
{
    (void)arg;
    if (error)
        sends.error = *error;
    ++*(error ? &sends.failed : result->status == LMQ_SEND_SPOOLED ? &sends.spooled : &sends.stored);
}

static void send_one(const char *topic, unsigned number, unsigned keys, char *body, unsigned bytes)
{
    char text[16];
    memcpy(body, text, (size_t)snprintf(text, sizeof text, "%u", number));
    lmq_message *m = lmq_message_new(topic, body, bytes);
    snprintf(text, sizeof text, "key-%u", keys > 0 ? number % keys : 0);
    ENSURE(keys == 0 || lmq_message_set_sharding_key(m, text) == LMQ_OK);
    lmq_error error;
    lmq_status status;
    while ((status = lmq_producer_send_async(producer, m, on_sent, NULL, &error)) == LMQ_BUSY)
        continue;
    must(status, &error);
    lmq_message_free(m);
}

static void send_all(const char *line)
{
    char verb[8], topic[128];
    unsigned first, count, keys, bytes;
    ENSURE(sscanf(line, "%7s %127s %u %u %u %u", verb, topic, &first, &count, &keys, &bytes) == 6 &&
           bytes >= 16);
    char *body = memset(mem_new(bytes, 1), ' ', bytes);
    memset(&sends, 0, sizeof sends);
    uint64_t begun_ms = clock_mono_ms();
    for (unsigned i = 0; i < count; i++) {
        if (verb[0] == 'f' && poll(&(struct pollfd){.fd = 0, .events = POLLIN}, 1, i % 10 == 0) > 0)
            break;
        send_one(topic, first + i, keys, body, bytes);
    }
    while (lmq_producer_flush(producer, 1000) != LMQ_OK)
        continue;
    free(body);
    for (char *p = sends.error.text; (p = strpbrk(p, "\"\\"));)
        *p = '\'';
    printf("{\"stored\": %u, \"spooled\": %u, \"failed\": %u, \"ms\": %" PRIu64 ", \"error\": \"%s\"}\n",
           sends.stored, sends.spooled, sends.failed, clock_mono_ms() - begun_ms, sends.error.text);
}

static lmq_decision roll_back(void *arg, const char *message_id)
{
    (void)arg, (void)message_id;
    return LMQ_ROLLBACK;
}

static lmq_decision on_check(void *arg, const lmq_message *message)
{
    return roll_back(arg, lmq_message_id(message));
}

static void send_batch(const char *line)
{
    char topic[128];
    ENSURE(sscanf(line, "batch %127s", topic) == 1);
    lmq_message *m[] = {lmq_message_new(topic, "a", 1), lmq_message_new(topic, "b", 1)};
    lmq_error error;
    lmq_message_set_flag(m[1], 7);
    must(lmq_producer_send_batch(producer, m, 2, NULL, &error), &error);
    ENSURE(lmq_producer_on_check(producer, on_check, NULL) == LMQ_OK);
    lmq_status status = lmq_producer_send_in_transaction(producer, m[0], roll_back, NULL, &error);
    printf("{\"intent\": %s}\n", status == LMQ_INTENT_SPOOLED ? "true" : "false");
    lmq_message_free(m[0]);
    lmq_message_free(m[1]);
}

static void count(const char *line)
{
    unsigned wait_ms = 0;
    uint64_t begun_ms = clock_mono_ms();
    if (sscanf(line, "drain %u", &wait_ms) == 1)
        (void)lmq_client_drain_spool(client, wait_ms);
    lmq_spool_counters n;
    lmq_client_count_spool(client, &n);
    printf("{\"waiting\": %" PRIu64 ", \"replayed\": %" PRIu64 ", \"refused\": %" PRIu64
           ", \"waiting_bytes\": %" PRIu64 ", \"set_aside\": %" PRIu64 ", \"ms\": %" PRIu64 "}\n",
           n.waiting, n.replayed, n.refused, n.waiting_bytes, n.set_aside, clock_mono_ms() - begun_ms);
}

int main(int argc, char **argv)
{
    lmq_error error;
    lmq_options *options = lmq_options_new();
    must(lmq_options_set(options, "enableLocalSpool", "true", &error), &error);
    for (int i = 1; i < argc; i++) {
        const char *name = strsep(&argv[i], "=");
        must(lmq_options_set(options, name, argv[i] ? argv[i] : "", &error), &error);
    }
    must(lmq_client_new(options, &client, &error), &error);
    lmq_options_free(options);
    must(lmq_producer_new(client, "spooling", &producer, &error), &error);
    setvbuf(stdin, NULL, _IONBF, 0); /* so that poll sees the next line */
    for (char line[256]; fgets(line, sizeof line, stdin); fflush(stdout))
        if (strncmp(line, "batch", 5) == 0)
            send_batch(line);
        else
            (strncmp(line, "send", 4) == 0 || strncmp(line, "flow", 4) == 0 ? send_all : count)(line);
    lmq_producer_free(producer);
    lmq_client_free(client);
    return 0;
}
