/* reloader.c - see reloader.h. */
#include "common/runtime/reloader.h"

#include <string.h>

#include "common/base/clock.h"
#include "common/base/mem.h"
#include "common/base/thread.h"

struct reloader {
    uint32_t every_ms;
    void (*reload)(void *arg);
    void *arg;
    pthread_t thread;

    pthread_mutex_t mutex; /* guards `ends` */
    pthread_cond_t wake;
    bool ends;
};

/* False: the thread must end. */
static bool rest(struct reloader *r)
{
    uint64_t end_ms = clock_mono_ms() + r->every_ms;
    pthread_mutex_lock(&r->mutex);
    while (!r->ends && thread_wait(&r->wake, &r->mutex, end_ms))
        continue;
    bool goes_on = !r->ends;
    pthread_mutex_unlock(&r->mutex);
    return goes_on;
}

static void *run(void *arg)
{
    struct reloader *r = arg;
    while (rest(r))
        r->reload(r->arg);
    return NULL;
}

static void destroy(struct reloader *r)
{
    pthread_cond_destroy(&r->wake);
    pthread_mutex_destroy(&r->mutex);
    free(r);
}

int reloader_start(const char *name, uint32_t every_ms, void (*reload)(void *arg), void *arg,
                   struct reloader **out, struct err *err)
{
    struct reloader *r = mem_new(1, sizeof *r);
    *r = (struct reloader){.every_ms = every_ms, .reload = reload, .arg = arg};
    ENSURE(pthread_mutex_init(&r->mutex, NULL) == 0);
    thread_cond_init(&r->wake);
    int error = thread_start(&r->thread, run, r);
    if (error != 0) {
        destroy(r);
        *out = NULL;
        return err_set(err, ERR_IO, "cannot start the thread %s: %s", name, strerror(error));
    }
    (void)pthread_setname_np(r->thread, name);
    *out = r;
    return 0;
}

void reloader_free(struct reloader *r)
{
    if (!r)
        return;
    pthread_mutex_lock(&r->mutex);
    r->ends = true;
    pthread_cond_signal(&r->wake);
    pthread_mutex_unlock(&r->mutex);
    pthread_join(r->thread, NULL);
    destroy(r);
}
