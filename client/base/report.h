/* report.h - errors that calls return, and troubles that no call can return. */
#ifndef CLIENT_BASE_REPORT_H
#define CLIENT_BASE_REPORT_H

#include "client/ledgermq.h"
#include "common/protocol/remoting.h"

lmq_status client_fail(lmq_error *error, lmq_status status, const char *fmt, ...) PRINTF_LIKE(3, 4);
/* From an ERR_* code: the public codes have the same numbers. */
lmq_status client_fail_err(lmq_error *error, int err, const char *text);
/* `text` has the answer's remark in it. LMQ_REFUSED, or for a denial (denial.h) LMQ_DENIED or LMQ_TLS. */
lmq_status client_fail_answer(lmq_error *error, int32_t code, const char *text);
/* The status of a trouble with a call that has ended so: those three, or LMQ_IO. */
lmq_status client_status_of(int err, const struct remoting_cmd *answer);
/* For functions that wait, when a callback calls them on the client's thread: LMQ_INVALID. */
lmq_status client_fail_on_loop(lmq_error *error);

#define TROUBLES_MAX 64u
struct trouble {
    uint64_t quiet_until_ms; /* this cause is not told again before */
    uint32_t cause;
    bool untold; /* to the program */
    lmq_error error;
};
/* Something goes wrong that no call of the program can return: a line for the log, and a call of its callback, later:
 * that may change whatever the caller is at work on. The text is "what: why", and the same `what` is told every few
 * seconds at most. [loop] */
void client_trouble(struct lmq_client *c, lmq_status status, const char *fmt, ...) PRINTF_LIKE(3, 4);

#endif
