/* batch.h - many requests to one address, pipelined over a session's connection. */
#ifndef MQMIGRATE_BATCH_H
#define MQMIGRATE_BATCH_H

#include "tools/mqmigrate/base/session.h"

#define BATCH_TIMEOUT_MS 15000u /* Limits the wait for each response. */

/* Takes the response to request i, which is lent and may be a refusal. Responses come in any order. */
typedef int batch_take_fn(void *arg, uint32_t i, const struct remoting_cmd *response, struct err *err);

struct batch {
    uint32_t count;
    /* Builds request i, or returns false if it is not needed. `body` is empty at first, and is copied at once. */
    bool (*build)(void *arg, uint32_t i, struct remoting_out *request, struct str *body);
    batch_take_fn *take;
    void *arg;
};

/* Returns when no request is under way any more. The first error ends the batch. */
int batch_run(struct session *session, const char *address, struct batch batch, struct err *err) MUSTCHECK;
/* The same for one request without a body. */
int batch_run_one(struct session *session, const char *address, const struct remoting_out *request,
                  batch_take_fn *take, void *arg, struct err *err) MUSTCHECK;

#endif
