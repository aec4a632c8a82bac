/*
 * wishes.c - a thread of the program waits until something holds on the client's thread: all offsets are committed, all
 * queues have left. Whoever changes such a thing there calls wishes_look.
 */
#include "client/consumer/wishes.h"

#include <pthread.h>

#include "client/base/handover.h"
#include "common/base/ensure.h"
#include "common/base/thread.h"

struct wish {
    struct wishes *list;
    bool (*holds)(const void *arg);
    const void *arg;
    bool granted; /* of the mutex */
    pthread_mutex_t mutex;
    pthread_cond_t cond;
    TAILQ_ENTRY(wish) link;
};

void wishes_look(struct wishes *list)
{
    struct wish *w;
    TAILQ_FOREACH(w, list, link) {
        if (!w->holds(w->arg))
            continue;
        pthread_mutex_lock(&w->mutex);
        w->granted = true;
        pthread_cond_signal(&w->cond);
        pthread_mutex_unlock(&w->mutex);
    }
}

static void add_wish(void *arg)
{
    struct wish *w = arg;
    TAILQ_INSERT_TAIL(w->list, w, link);
    wishes_look(w->list);
}

static void drop_wish(void *arg)
{
    struct wish *w = arg;
    TAILQ_REMOVE(w->list, w, link);
}

bool wishes_wait(struct lmq_client *client, struct wishes *list, bool (*holds)(const void *arg),
                 const void *arg, uint64_t end_ms)
{
    struct wish w = {.list = list, .holds = holds, .arg = arg};
    thread_cond_init(&w.cond);
    ENSURE(pthread_mutex_init(&w.mutex, NULL) == 0);
    client_run(client, add_wish, &w);
    pthread_mutex_lock(&w.mutex);
    while (!w.granted && thread_wait(&w.cond, &w.mutex, end_ms))
        continue;
    pthread_mutex_unlock(&w.mutex);
    client_run(client, drop_wish, &w);
    pthread_mutex_destroy(&w.mutex);
    pthread_cond_destroy(&w.cond);
    return w.granted;
}
