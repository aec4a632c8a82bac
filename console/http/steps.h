/*
 * steps.h - takes a request through the steps of its endpoint (request.h), and owns the threads for on_worker.
 *
 * There are three pools, so that no kind of work can keep another waiting: what users ask for, what event streams
 * repeat, and what can be asked without a login. Called on the loop's thread.
 */
#ifndef CONSOLE_HTTP_STEPS_H
#define CONSOLE_HTTP_STEPS_H

#include "common/rpc/namesrv_list.h"
#include "console/http/request.h"

struct steps *steps_new(struct loop *loop, const struct settings *settings, struct console *console,
                        struct namesrv_list *namesrv);
/* Waits for the steps that run; requests that still wait for a worker end with 503. The loop turns inside. */
void steps_free(struct steps *steps);

/* Checks the role and runs the steps, unless there is a reply already. Then, perhaps within this call, `done` gets the
 * request, which is freed behind it. */
typedef void steps_done(struct api_request *rq, void *arg);
void steps_run(struct steps *steps, struct api_request *rq, steps_done *done, void *arg);
/* Requests that are on a worker or wait for one. */
uint32_t steps_under_way(const struct steps *steps);

#endif
