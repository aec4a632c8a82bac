/* request.h - questions to a broker group that wait for the answer. */
#ifndef CLIENT_ROUTE_REQUEST_H
#define CLIENT_ROUTE_REQUEST_H

#include "client/base/context.h"

/* Ask the group (by broker name) and wait for the answer, of whatever code, from any thread but the loop's.
 * LMQ_NO_ROUTE: no such group is known yet. */
lmq_status client_ask(struct lmq_client *c, const char *broker, struct remoting_out *request, struct str body,
                      uint32_t timeout_ms, uint32_t answer_ms, lmq_answer **out, lmq_error *error);
/* A field of the answer as a number. */
int64_t answer_number(const lmq_answer *a, const char *name, int64_t def);
struct buf *answer_content(const lmq_answer *a); /* its body, lent */

#endif
