/* thread.c - see thread.h. */
#include "common/base/thread.h"

#include <errno.h>
#include <signal.h>
#include <time.h>

#include "common/base/ensure.h"

/* A thread gets at least this much stack. The default is 128 KiB with musl, and follows `ulimit -s` with glibc. */
#define STACK_MIN_BYTES (2u << 20)

static int create_with_stack(pthread_t *thread, void *(*fn)(void *arg), void *arg)
{
    pthread_attr_t attr;
    size_t stack_bytes = 0;
    ENSURE(pthread_attr_init(&attr) == 0 && pthread_attr_getstacksize(&attr, &stack_bytes) == 0);
    if (stack_bytes < STACK_MIN_BYTES)
        ENSURE(pthread_attr_setstacksize(&attr, STACK_MIN_BYTES) == 0);
    int rc = pthread_create(thread, &attr, fn, arg);
    pthread_attr_destroy(&attr);
    return rc;
}

int thread_start(pthread_t *thread, void *(*fn)(void *arg), void *arg)
{
    static const int faults[] = {SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGTRAP};
    sigset_t blocked, old;
    sigfillset(&blocked);
    for (size_t i = 0; i < sizeof faults / sizeof faults[0]; i++)
        sigdelset(&blocked, faults[i]);
    /* A thread begins with the mask of its creator. */
    ENSURE(pthread_sigmask(SIG_BLOCK, &blocked, &old) == 0);
    int rc = create_with_stack(thread, fn, arg);
    ENSURE(pthread_sigmask(SIG_SETMASK, &old, NULL) == 0);
    return rc;
}

void thread_cond_init(pthread_cond_t *cond)
{
    pthread_condattr_t attr;
    ENSURE(pthread_condattr_init(&attr) == 0);
    ENSURE(pthread_condattr_setclock(&attr, CLOCK_MONOTONIC) == 0);
    ENSURE(pthread_cond_init(cond, &attr) == 0);
    pthread_condattr_destroy(&attr);
}

bool thread_wait(pthread_cond_t *cond, pthread_mutex_t *mutex, uint64_t end_ms)
{
    struct timespec until = {(time_t)(end_ms / 1000), (long)(end_ms % 1000) * 1000000};
    if (end_ms == UINT64_MAX)
        return pthread_cond_wait(cond, mutex) == 0;
    return pthread_cond_timedwait(cond, mutex, &until) != ETIMEDOUT;
}
