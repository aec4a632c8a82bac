/*
 * kv_store.h - the key-value table with its file. Whoever can read a value can rely on it:
 * only what is on disk is shown.
 *
 * A change is answered when the whole new table is on disk. One write is under way at a time, on a worker's
 * thread; changes that come meanwhile go together into the next one. When a write fails, its changes fail,
 * and the table stays as it was.
 *
 * From the first change on the file is locked (<path>.lock), so that two nameservers do not overwrite each other's.
 *
 * A file without a format version may be RocketMQ's, whose default path is the same. It is read but never replaced:
 * changes go to <path>.ledgermq, which is read in its place from then on.
 *
 * Loop thread only.
 */
#ifndef NAMESERVER_KV_STORE_H
#define NAMESERVER_KV_STORE_H

#include "common/runtime/worker.h"
#include "nameserver/kv.h"

#define KV_WAITING_MAX 1024u /* changes that wait for the file */
#define KV_SIDE_SUFFIX ".ledgermq"

struct kv_store;

/* Read the file, if there is one; its directory is made with the first change. A file that cannot be read or
 * understood is an error: it might be somebody's settings, so it is never overwritten. */
int kv_store_open(const char *path, struct worker *worker, struct kv_store **out, struct err *err) MUSTCHECK;
/* Take no more changes: those that wait and those that come get ERR_CLOSED. The write under way goes on. */
void kv_store_stop(struct kv_store *s);
/* Call after kv_store_stop, when the worker has been freed and its last report has been delivered. */
void kv_store_close(struct kv_store *s);
const struct kv *kv_store_table(const struct kv_store *s); /* lent until the next turn */

/* err->code 0: the change is durable. err is lent for the call. */
typedef void (*kv_store_fn)(void *arg, const struct err *err);
/* Texts are copied; value.p NULL deletes. fn is called exactly once, at once when the change is refused. */
void kv_store_change(struct kv_store *s, struct str ns, struct str key, struct str value, kv_store_fn fn,
                     void *arg);

#endif
