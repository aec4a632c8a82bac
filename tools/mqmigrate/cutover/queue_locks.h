/*
 * queue_locks.h - the queue locks that RocketMQ has granted to orderly consumers. No request can read them, so the
 * proxy learns them from the requests and responses that pass. A table belongs to one thread.
 */
#ifndef MQMIGRATE_QUEUE_LOCKS_H
#define MQMIGRATE_QUEUE_LOCKS_H

#include "common/base/buf.h"

/* NULL is the empty table. */
struct queue_lock;

/* Takes the bodies of a LOCK_BATCH_MQ and of its response. Malformed ones change nothing. */
void queue_locks_grant(struct queue_lock **table, struct str request, struct str response, uint64_t now_ms);
/* Takes the body of an UNLOCK_BATCH_MQ. */
void queue_locks_release(struct queue_lock **table, struct str request);
/* Returns true, and writes the body of a response, if a LOCK_BATCH_MQ only renews locks that RocketMQ will keep for as
 * long as the client then trusts them. */
bool queue_locks_confirm(struct queue_lock *table, struct str request, uint64_t now_ms, struct bld *response);
/* Calls fn with bodies of LOCK_BATCH_MQ (lent) that together acquire all locks which have not expired. */
void queue_locks_replay(struct queue_lock **table, uint64_t now_ms, void (*fn)(void *arg, struct str body),
                        void *arg);
void queue_locks_free(struct queue_lock *table);

#endif
