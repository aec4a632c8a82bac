/*
 * timers.c - how exactly many timers are delivered.
 *
 *   timers NAMESRV TOPIC send COUNT RATE DELAY_S    RATE of them are due in each second, the first in DELAY_S seconds
 *   timers NAMESRV TOPIC receive COUNT
 *
 * A message says in its body when it is due. `receive` prints one line of JSON: how much later than that the messages
 * came to a listener, how many came earlier, and how many never or twice. All clocks are those of one machine.
 */
#include <inttypes.h>
#include <stdatomic.h>
#include <string.h>
#include <unistd.h>

#include "bench/client.h"
#include "common/base/clock.h"

#define LATE_MS_MAX 60000u /* what is later counts as that */
#define SILENCE_MS  20000u /* then nothing more comes */
#define LOOK_US     1000u

struct body {
    uint64_t due_ms, number;
};

/* ---- send ---- */

static void on_sent(void *arg, const lmq_send_result *result, const lmq_error *error)
{
    (void)arg, (void)result;
    must(error ? error->status : LMQ_OK, error);
}

static void send_all(lmq_client *client, const char *topic, uint64_t count, uint64_t rate, uint64_t delay_s)
{
    lmq_error error;
    lmq_producer *producer;
    uint64_t begin_ms = clock_wall_ms(), first_ms = begin_ms + delay_s * 1000;
    must(lmq_producer_new(client, "timers", &producer, &error), &error);
    for (uint64_t i = 0; i < count; i++) {
        struct body body = {first_ms + i * 1000 / rate, i};
        lmq_message *m = lmq_message_new(topic, &body, sizeof body);
        must(lmq_message_set_deliver_at(m, (int64_t)body.due_ms), &error);
        must(lmq_producer_send_async(producer, m, on_sent, NULL, &error), &error);
        lmq_message_free(m);
    }
    lmq_producer_free(producer);
    printf("{\"sent\":%" PRIu64 ",\"tookMs\":%" PRIu64 ",\"firstDueMs\":%" PRIu64 "}\n", count,
           clock_wall_ms() - begin_ms, first_ms);
}

/* ---- receive ---- */

static atomic_uint late_ms[LATE_MS_MAX + 1], early, twice;
static atomic_ullong came, last_ms;
static atomic_uchar *seen;
static uint64_t wanted;

static lmq_consume on_message(void *arg, const lmq_message *m)
{
    (void)arg;
    struct body body;
    size_t size;
    const void *bytes = lmq_message_body(m, &size);
    uint64_t now_ms = clock_wall_ms();
    if (size != sizeof body)
        return LMQ_CONSUMED; /* not ours */
    memcpy(&body, bytes, size);
    if (body.number >= wanted)
        return LMQ_CONSUMED;
    atomic_store(&last_ms, now_ms);
    if (atomic_exchange(&seen[body.number], 1)) {
        atomic_fetch_add(&twice, 1);
        return LMQ_CONSUMED;
    }
    uint64_t late = now_ms < body.due_ms ? 0 : now_ms - body.due_ms;
    atomic_fetch_add(&early, now_ms < body.due_ms);
    atomic_fetch_add(&late_ms[late < LATE_MS_MAX ? late : LATE_MS_MAX], 1);
    atomic_fetch_add(&came, 1);
    return LMQ_CONSUMED;
}

/* So late at most was this share of them. */
static uint32_t quantile(double share)
{
    uint64_t sum = 0;
    for (uint32_t ms = 0; ms < LATE_MS_MAX; ms++)
        if ((double)(sum += atomic_load(&late_ms[ms])) >= share * (double)atomic_load(&came))
            return ms;
    return LATE_MS_MAX;
}

static void receive(lmq_client *client, const char *topic)
{
    lmq_error error;
    lmq_consumer *consumer;
    seen = calloc(wanted, sizeof *seen);
    if (!seen)
        abort();
    must(lmq_consumer_new(client, "timers", LMQ_CLUSTERING, &consumer, &error), &error);
    must(lmq_consumer_subscribe(consumer, topic, "*", &error), &error);
    must(lmq_consumer_start(consumer, on_message, NULL, &error), &error);
    while (atomic_load(&came) < wanted &&
           (atomic_load(&last_ms) == 0 || clock_wall_ms() < atomic_load(&last_ms) + SILENCE_MS))
        usleep(LOOK_US);
    lmq_consumer_free(consumer);
    printf("{\"came\":%llu,\"never\":%llu,\"twice\":%u,\"early\":%u,\"lateMsP50\":%u,\"lateMsP99\":%u,"
           "\"lateMsMax\":%u}\n",
           atomic_load(&came), wanted - atomic_load(&came), atomic_load(&twice), atomic_load(&early),
           quantile(0.5), quantile(0.99), quantile(1));
    free(seen);
}

int main(int argc, char **argv)
{
    bool sends = argc == 7 && strcmp(argv[3], "send") == 0;
    if (!sends && !(argc == 5 && strcmp(argv[3], "receive") == 0)) {
        fprintf(stderr, "usage: timers NAMESRV TOPIC send COUNT RATE DELAY_S | receive COUNT\n");
        return 2;
    }
    lmq_client *client = client_of(argv[1], NULL);
    wanted = strtoull(argv[4], NULL, 10);
    if (sends)
        send_all(client, argv[2], wanted, strtoull(argv[5], NULL, 10), strtoull(argv[6], NULL, 10));
    else
        receive(client, argv[2]);
    lmq_client_free(client);
    return 0;
}
