/* handover.c - work for the client's thread, and other threads that wait until it is done. */
#include "client/base/handover.h"

bool client_on_loop(const struct lmq_client *c)
{
    return pthread_equal(pthread_self(), c->thread) != 0;
}

void client_post(struct lmq_client *c, void (*fn)(void *arg), void *arg)
{
    loop_post(c->loop, fn, arg);
}

void waiter_init(struct waiter *w)
{
    w->done = false;
    ENSURE(pthread_mutex_init(&w->mutex, NULL) == 0);
    ENSURE(pthread_cond_init(&w->cond, NULL) == 0);
}

void waiter_done(struct waiter *w)
{
    pthread_mutex_lock(&w->mutex);
    w->done = true;
    pthread_cond_signal(&w->cond);
    pthread_mutex_unlock(&w->mutex);
}

void waiter_wait(struct waiter *w)
{
    pthread_mutex_lock(&w->mutex);
    while (!w->done)
        pthread_cond_wait(&w->cond, &w->mutex);
    pthread_mutex_unlock(&w->mutex);
    pthread_mutex_destroy(&w->mutex);
    pthread_cond_destroy(&w->cond);
}

struct run {
    void (*fn)(void *arg);
    void *arg;
    struct waiter waiter;
};

static void on_run(void *arg)
{
    struct run *r = arg;
    r->fn(r->arg);
    waiter_done(&r->waiter);
}

void client_run(struct lmq_client *c, void (*fn)(void *arg), void *arg)
{
    if (client_on_loop(c)) {
        fn(arg);
        return;
    }
    struct run r = {.fn = fn, .arg = arg};
    waiter_init(&r.waiter);
    client_post(c, on_run, &r);
    waiter_wait(&r.waiter);
}
