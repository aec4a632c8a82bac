/*
 * mqperf_ways.c - the ways in which a program can consume with libledgermq, so that each can be measured and checked.
 *
 *   listener, batch   the library's threads call us
 *   poll              a thread of ours fetches messages and finishes them
 *   later             a listener puts messages aside, and a thread finishes them in any order
 */
#include <stdatomic.h>
#include <stdlib.h>

#include "common/base/mem.h"
#include "common/base/rng.h"
#include "common/base/thread.h"
#include "tools/mqperf/mqperf_subscribe.h"

#define BATCH         32u
#define POLL_WAIT_MS  50u
#define PUT_ASIDE_MAX 256u

struct way {
    struct member *member;
    lmq_consumer *consumer;
    pthread_t thread;
    bool has_thread;
    atomic_bool stopped;
    pthread_mutex_t mutex; /* guards all below */
    pthread_cond_t news;
    uint32_t aside_count;
    lmq_token aside[PUT_ASIDE_MAX];
};

/* ---- called by the library ---- */

static lmq_consume on_message(void *arg, const lmq_message *m)
{
    struct way *w = arg;
    w->member->subscriber->note(w->member, m);
    return LMQ_CONSUMED;
}

static lmq_consume on_batch(void *arg, const lmq_message *const *messages, size_t count)
{
    struct way *w = arg;
    for (size_t i = 0; i < count; i++)
        w->member->subscriber->note(w->member, messages[i]);
    return LMQ_CONSUMED;
}

static lmq_consume put_aside(void *arg, const lmq_message *m)
{
    struct way *w = arg;
    w->member->subscriber->note(w->member, m);
    pthread_mutex_lock(&w->mutex);
    bool room = w->aside_count < PUT_ASIDE_MAX && !atomic_load(&w->stopped);
    if (room)
        w->aside[w->aside_count++] = lmq_message_token(m);
    pthread_cond_signal(&w->news);
    pthread_mutex_unlock(&w->mutex);
    return room ? LMQ_FINISH_LATER : LMQ_CONSUMED;
}

/* ---- threads of ours ---- */

static void *finish_in_any_order(void *arg)
{
    struct way *w = arg;
    struct rng rng;
    rng_seed(&rng, rng_entropy());
    pthread_mutex_lock(&w->mutex);
    while (!atomic_load(&w->stopped) || w->aside_count > 0) {
        if (w->aside_count == 0) {
            pthread_cond_wait(&w->news, &w->mutex);
            continue;
        }
        uint32_t at = (uint32_t)rng_below(&rng, w->aside_count);
        lmq_token token = w->aside[at];
        w->aside[at] = w->aside[--w->aside_count];
        pthread_mutex_unlock(&w->mutex);
        (void)lmq_consumer_finish(w->consumer, token, LMQ_CONSUMED, NULL); /* too late: it comes again */
        pthread_mutex_lock(&w->mutex);
    }
    pthread_mutex_unlock(&w->mutex);
    return NULL;
}

static void *poll_messages(void *arg)
{
    struct way *w = arg;
    lmq_message *messages[BATCH];
    size_t count = 0;
    while (!atomic_load(&w->stopped) &&
           lmq_consumer_poll(w->consumer, POLL_WAIT_MS, messages, BATCH, &count, NULL) == LMQ_OK)
        for (size_t i = 0; i < count; i++) {
            w->member->subscriber->note(w->member, messages[i]);
            (void)lmq_consumer_finish(w->consumer, lmq_message_token(messages[i]), LMQ_CONSUMED, NULL);
            lmq_message_free(messages[i]);
        }
    return NULL;
}

/* ---- the door ---- */

static int start_thread(struct way *w, void *(*run)(void *arg), struct err *err)
{
    w->has_thread = thread_start(&w->thread, run, w) == 0;
    return w->has_thread ? 0 : err_set(err, ERR_IO, "no thread could be started");
}

int way_start(struct member *m, struct err *err)
{
    struct way *w = m->way = mem_new(1, sizeof *w);
    const char *how = m->subscriber->o->how;
    lmq_consumer *consumer = w->consumer = m->consumer;
    w->member = m;
    ENSURE(pthread_mutex_init(&w->mutex, NULL) == 0);
    ENSURE(pthread_cond_init(&w->news, NULL) == 0);
    lmq_error e;
    lmq_status st;
    if (strcmp(how, "listener") == 0)
        st = lmq_consumer_start(consumer, on_message, w, &e);
    else if (strcmp(how, "batch") == 0)
        st = lmq_consumer_start_batch(consumer, on_batch, w, BATCH, &e);
    else if (strcmp(how, "poll") == 0)
        st = lmq_consumer_start_polling(consumer, &e);
    else if (strcmp(how, "later") == 0)
        st = lmq_consumer_start(consumer, put_aside, w, &e);
    else
        return err_set(err, ERR_INVALID, "--how %s: listener, batch, poll or later is wanted", how);
    if (st != LMQ_OK)
        return err_set(err, ERR_IO, "%s", e.text);
    if (strcmp(how, "poll") == 0)
        return start_thread(w, poll_messages, err);
    return strcmp(how, "later") == 0 ? start_thread(w, finish_in_any_order, err) : 0;
}

void way_stop(struct member *m)
{
    struct way *w = m->way;
    if (!w)
        return;
    pthread_mutex_lock(&w->mutex);
    atomic_store(&w->stopped, true); /* nothing is put aside from now on */
    pthread_cond_signal(&w->news);
    pthread_mutex_unlock(&w->mutex);
    if (w->has_thread)
        pthread_join(w->thread, NULL);
}
