/*
 * thread.h - threads that take no signals: those are for the program's own threads, and a daemon's loop. And waiting
 * with a deadline, which setting the machine's clock does not move.
 */
#ifndef COMMON_THREAD_H
#define COMMON_THREAD_H

#include <pthread.h>
#include <stdbool.h>
#include <stdint.h>

/* pthread_create. Only the signals of a fault in the thread itself (SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGTRAP) reach it,
 * so that a program's handler can still say where it crashed. Returns an errno. */
int thread_start(pthread_t *thread, void *(*fn)(void *arg), void *arg);

/* A condition for thread_wait. */
void thread_cond_init(pthread_cond_t *cond);
/* Wait for a signal until end_ms on the monotonic clock; UINT64_MAX: for ever. False: that time has come. */
bool thread_wait(pthread_cond_t *cond, pthread_mutex_t *mutex, uint64_t end_ms);

#endif
