/*
 * load_timers.c - messages that are due after 1 to 30 s, some of which are taken back. Each comes once, never before
 * its time, and none that was taken back; when that is refused, it does come. How late they were is reported, not
 * judged: faults go on. See load.h.
 *
 * The topic is read all the time. Brokers deliver first what was due first, so the end is a message that is due after
 * all others: when it has come, nothing more is to come.
 */
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/base/clock.h"
#include "common/base/ensure.h"
#include "common/protocol/codes.h"
#include "tests/chaos/load.h"
#include "tests/chaos/topic.h"
#include "tests/lib/chance.h"
#include "tools/common_hist.h"

#define TOPIC        "chaos_timers"
#define SENDERS      4
#define PAUSE_US     20000u /* of each, between two messages */
#define DELAY_MIN_MS 1000u
#define DELAY_MAX_MS 30000u
#define DUE_AFTER_MS 3000u /* the end of all sends: nothing is due later, for a short test */

static lmq_producer *producer;
static atomic_uint count;
static atomic_int sending = SENDERS; /* threads */
static atomic_bool recalling = true;
static struct timer {
    int64_t due_ms, recall_ms; /* wall clock */
    _Atomic(char *) handle;    /* to take it back with, at recall_ms */
    atomic_int fate;           /* an enum load_fate */
    const char *story;
    uint32_t seen;
} timers[LOAD_NUMBERS_MAX];

static void send_timer(uint32_t number, int64_t due_ms, int64_t recall_ms)
{
    struct timer *t = &timers[number];
    lmq_send_result result;
    lmq_error error;
    lmq_message *m = load_message(TOPIC, number);
    t->due_ms = due_ms;
    t->recall_ms = recall_ms;
    t->story = "its send has failed";
    lmq_message_set_deliver_at(m, due_ms);
    lmq_status status = lmq_producer_send(producer, m, &result, &error);
    lmq_message_free(m);
    if (status != LMQ_OK) {
        load_wrong("message %u could not be sent: %s", number, error.text);
        return;
    }
    t->story = "sent";
    atomic_store(&t->fate, LOAD_ONCE);
    /* The answer to a send that was repeated has no handle. */
    if (recall_ms > 0 && result.recall_handle[0] != '\0')
        atomic_store(&t->handle, strdup(result.recall_handle));
}

static void *send_some(void *unused)
{
    uint64_t now_ms;
    while ((now_ms = clock_mono_ms()) < load_end_ms()) {
        uint32_t number = atomic_fetch_add(&count, 1);
        ENSURE(number < LOAD_NUMBERS_MAX);
        struct rng r = load_draw(number);
        uint64_t left_ms = load_end_ms() + DUE_AFTER_MS - now_ms, delay_ms;
        delay_ms = rng_between(&r, DELAY_MIN_MS, left_ms < DELAY_MAX_MS ? left_ms : DELAY_MAX_MS);
        int64_t wall_ms = (int64_t)clock_wall_ms(), due_ms = wall_ms + (int64_t)delay_ms;
        /* One of four: at any time until it is due, and a little later. */
        bool recalled = rng_below(&r, 4) == 0;
        send_timer(number, due_ms, recalled ? wall_ms + (int64_t)rng_below(&r, delay_ms + 100) : 0);
        usleep(PAUSE_US);
    }
    atomic_fetch_sub(&sending, 1);
    return unused;
}

static void recall(struct timer *t, char *handle)
{
    lmq_error error;
    lmq_status status = lmq_producer_recall(producer, handle, &error);
    bool too_late = status == LMQ_REFUSED && error.answer == RC_ILLEGAL_OPERATION;
    if (status != LMQ_OK && !too_late) {
        /* Ask again: the next answer says what has become of the message, whatever this request did. */
        if (clock_mono_ms() < load_end_ms() + LOAD_SETTLE_MS)
            return;
        load_wrong("message %u: no answer to its recall: %s", (uint32_t)(t - timers), error.text);
    }
    atomic_store(&t->handle, NULL);
    free(handle);
    t->story = too_late ? "sent, and not taken back: too late" : "taken back";
    atomic_store(&t->fate, too_late ? LOAD_ONCE : LOAD_NEVER);
}

static void *recall_some(void *unused)
{
    for (bool left = true; left;) {
        left = atomic_load(&sending) > 0;
        for (uint32_t i = 0; i < atomic_load(&count); i++) {
            char *handle = atomic_load(&timers[i].handle);
            if (handle && (int64_t)clock_wall_ms() >= timers[i].recall_ms)
                recall(&timers[i], handle);
            left = left || handle;
        }
        usleep(LOAD_LOOK_US);
    }
    atomic_store(&recalling, false);
    return unused;
}

static struct hist late_ms;

static void take(const lmq_message *message)
{
    uint32_t number = load_number(message);
    if (number == LOAD_NUMBERS_MAX)
        return;
    struct timer *t = &timers[number];
    int64_t stored_ms = lmq_message_store_ms(message), now_ms = (int64_t)clock_wall_ms();
    int64_t came_ms = stored_ms < now_ms ? stored_ms : now_ms;
    t->seen++;
    if (came_ms < t->due_ms)
        load_wrong("message %u has come %lld ms early", number, (long long)(t->due_ms - came_ms));
    else
        hist_add(&late_ms, (uint64_t)(came_ms - t->due_ms));
}

/* One that is due after all others. */
static uint32_t send_last(void)
{
    uint32_t number = atomic_fetch_add(&count, 1);
    int64_t due_ms = (int64_t)clock_wall_ms() + DELAY_MIN_MS;
    for (uint32_t i = 0; i < number; i++)
        due_ms = timers[i].due_ms >= due_ms ? timers[i].due_ms + 1 : due_ms;
    send_timer(number, due_ms, 0);
    return number;
}

/* Returns when the last message is there, and all that came before it. */
static void read_all(struct topic *topic)
{
    uint64_t until_ms = load_end_ms() + LOAD_SETTLE_MS;
    uint32_t last = LOAD_NUMBERS_MAX;
    for (bool complete = false; !complete;) {
        bool was_there = last < LOAD_NUMBERS_MAX && timers[last].seen > 0;
        complete = topic_read(topic, take) && was_there;
        if (last == LOAD_NUMBERS_MAX && !atomic_load(&recalling))
            last = send_last();
        if (clock_mono_ms() > until_ms) {
            load_wrong("the last message has not come within %u ms", LOAD_SETTLE_MS);
            return;
        }
        usleep(LOAD_LOOK_US);
    }
}

int main(int argc, char **argv)
{
    pthread_t threads[SENDERS + 1];
    lmq_error error;
    load_begin(argc, argv);
    lmq_client *client = load_connect(NULL);
    struct topic *topic = topic_open(client, TOPIC);
    must(lmq_producer_new(client, "chaos_timers", &producer, &error), &error);
    for (int i = 0; i <= SENDERS; i++)
        ENSURE(pthread_create(&threads[i], NULL, i < SENDERS ? send_some : recall_some, NULL) == 0);
    read_all(topic);
    for (int i = 0; i <= SENDERS; i++)
        pthread_join(threads[i], NULL);
    topic_close(topic);
    lmq_producer_free(producer);
    lmq_client_free(client);

    uint32_t fates[LOAD_NEVER + 1] = {0};
    for (uint32_t i = 0; i < atomic_load(&count); i++) {
        enum load_fate fate = (enum load_fate)atomic_load(&timers[i].fate);
        load_judge(i, fate, timers[i].seen, timers[i].story);
        fates[fate]++;
    }
    load_figure("timers", atomic_load(&count));
    load_figure("takenBack", fates[LOAD_NEVER]);
    load_figure("lateP99Ms", (int64_t)hist_quantile(&late_ms, 0.99));
    load_figure("lateMaxMs", (int64_t)late_ms.max);
    return load_report();
}
