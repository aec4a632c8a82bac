/*
 * key_log.h - keeps the digests of acknowledged keys, and the deduplication scope (seen.h), across a restart.
 *
 * docs/internals/formats/spool.md describes the files. They are never synced, because they only have to outlive
 * mqspool: a power cut also ends the application and its Message objects.
 *
 * A restart continues a scope only if the files have every key that was acknowledged in it. So the scope changes
 * before a file is replaced or if it is missing, and a failed write erases the stored scope. While the disk hangs, new
 * sends get a temporary scope, which no restart continues, and need not wait.
 */
#ifndef TOOLS_MQSPOOL_KEY_LOG_H
#define TOOLS_MQSPOOL_KEY_LOG_H

#include <sys/queue.h>

#include "common/runtime/worker.h"

struct key_log;

/* The caller sets `done`, and keeps the record in place until that is called. */
struct key_waiter {
    void (*done)(struct key_waiter *waiter);
    uint64_t batch;
    STAILQ_ENTRY(key_waiter) link;
};

/* The files keep at least the last `count` digests. The worker must have one thread. */
struct key_log *key_log_new(int dir_fd, uint32_t count, struct loop *loop, struct worker *worker);
/* Gives the stored digests to `take`, oldest first, and then restores the scope. `take` must remember the last `count`.
 * This waits for the disk, so call it on another thread before the loop uses the log. */
void key_log_load(struct key_log *log, void (*take)(void *arg, uint64_t digest), void *arg);
/* Gives what is unwritten to the worker. Nothing may be appended afterwards. */
void key_log_stop(struct key_log *log);
/* Call it after the worker and the loop have ended. NULL is allowed. */
void key_log_free(struct key_log *log);

/* Has the worker write the digest. */
void key_log_append(struct key_log *log, uint64_t digest);
/* Call this right after key_log_append, with the scope of that send. Returns false if it may be acknowledged at once.
 * Otherwise the waiter is called when it may. */
bool key_log_await(struct key_log *log, uint64_t scope, struct key_waiter *waiter);
/* Returns the current scope. */
uint64_t key_log_scope(const struct key_log *log);
/* Begins a scope that no message has had. */
void key_log_renew_scope(struct key_log *log);

#endif
