/*
 * load.h - what the programs load_*.c share. Each gives a cluster one kind of work while tests/chaos/chaos.py
 * disturbs it, waits until everything that must come of it has come, and says in one line of JSON what did not.
 *
 *   load_<name> NAMESRV SEED SECONDS
 *
 * What is sent follows from the seed. Messages have numbers, and carry them as their keys.
 */
#ifndef TESTS_CHAOS_LOAD_H
#define TESTS_CHAOS_LOAD_H

#include "bench/client.h"
#include "common/base/rng.h"

#define LOAD_NUMBERS_MAX 100000u /* messages of one run */
#define LOAD_SETTLE_MS   60000u  /* from the last send, until everything must be in place */
#define LOAD_LOOK_US     10000u  /* between two looks whether it is */

/* Ends the process when the arguments are wrong. */
void load_begin(int argc, char **argv);
void *load_shared(size_t size); /* zeroed memory that forked processes share; it is never given back */
const char *load_text(uint32_t number); /* lent until the thread's next call */
struct rng load_draw(uint32_t number);  /* what happens to this message: the same for the same seed */
uint64_t load_end_ms(void);             /* of clock_mono_ms: nothing new is sent from then on */

/* `order`: its consumeOrder, or NULL. Sends last longer than any fault. */
lmq_client *load_connect(const char *order);
lmq_message *load_message(const char *topic, uint32_t number);
/* LOAD_NUMBERS_MAX: it is not one of ours. */
uint32_t load_number(const lmq_message *message);

/* What must become of a message. */
enum load_fate {
    LOAD_OPEN,
    LOAD_ONCE,
    LOAD_NEVER
}; /* open: its sender does not know whether it was stored */
/* Holds that against how often it is in its topic; `story` is for who reads of it. */
void load_judge(uint32_t number, enum load_fate fate, uint32_t seen, const char *story);

/* All are counted, the first few are reported. From any thread, and from forked processes. */
void load_wrong(const char *format, ...) __attribute__((format(printf, 1, 2)));
void load_figure(const char *name, int64_t value); /* for the report; the name is a literal */
/* Prints the report; the status to exit with. */
int load_report(void);

#endif
