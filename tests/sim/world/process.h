/*
 * process.h - the loop and the threads of one simulated process. It stands in for the timers of common/runtime/loop.h
 * and for worker_new, so the product's code gets its time and its workers as it does anywhere.
 *
 * Each worker is one without a thread. A submitted job runs when the simulated disk has taken its time, and some time
 * later its loop hears so, unless the process died before the one or the other; the worker goes on meanwhile. A paused
 * process takes its events after the pause, in order.
 */
#ifndef TESTS_SIM_PROCESS_H
#define TESTS_SIM_PROCESS_H

#include "common/runtime/worker.h"
#include "tests/sim/world/world.h"

struct process_hooks {
    void (*job_ran)(void *arg);  /* a worker has been at the disk */
    void (*turn_end)(void *arg); /* the loop has served a timer, or heard of a job */
    void *arg;
};

/* One loop serves all lives of a replica. Given back with free(). */
struct loop *process_new(struct world *w, const struct process_hooks *hooks);
void *process_owner(const struct loop *p); /* hooks->arg */
/* Its code runs from now on, so common/base/clock.h tells its time. */
void process_enter(struct loop *p);
const struct loop *process_running(void);
/* For a process that starts: its wall clock is ahead by so much. */
void process_set_clock(struct loop *p, uint64_t ahead_ms);
/* For a process that ends: all jobs of the worker with this name (NULL: of any) run and come back at once. */
void process_drain(struct loop *p, const char *worker);
/* The same for all; then its workers and timers are gone, and the clocks tell no time. */
void process_end(struct loop *p);

/* Like SIGSTOP for a while; and what is left of that. */
void process_pause(struct loop *p, uint64_t us);
uint64_t process_paused_us(const struct loop *p);
/* No job of the worker with this name (NULL: of any) gets through for a while. */
void process_hang(struct loop *p, const char *worker, uint64_t us);

#endif
