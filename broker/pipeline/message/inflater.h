/*
 * inflater.h - inflates message bodies in steps, and once for all their readers.
 *
 * Results are found by the compressed bytes, so it does not matter which queue or broker group a message has come from.
 * They are kept for a moment, the newest ones within a limit. Loop thread.
 */
#ifndef BROKER_MESSAGE_INFLATER_H
#define BROKER_MESSAGE_INFLATER_H

#include "common/protocol/compress.h"
#include "common/protocol/message.h"
#include "common/runtime/loop.h"

#define INFLATER_KEEP_MS 2000u /* All results are dropped when none has been used for so long. */
#define INFLATER_SHARE   8u    /* A broker keeps results in connectionsMaxBytes divided by this. */

/* `kept_max_bytes` limits the memory of the results. The newest one is kept even if it is larger. */
struct inflater *inflater_new(struct loop *loop, size_t kept_max_bytes);
void inflater_free(struct inflater *inflater);
extern const struct module inflater_module;

/* Does what body_inflate does for a compressed message; *plain must not be changed. It subtracts its work, in bytes,
 * from *budget_bytes. If that runs out, it returns ERR_AGAIN, and the caller repeats the call with the same message,
 * limit and `*unfinished`, which is NULL at first; or it gives up with inflation_free. */
int inflater_inflate(struct inflater *inflater, const struct message *m, size_t max_bytes,
                     int64_t *budget_bytes, struct inflation **unfinished, struct buf **plain) MUSTCHECK;

#endif
