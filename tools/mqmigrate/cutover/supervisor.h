/*
 * supervisor.h - a parent process that restarts the worker when a signal kills it. The parent keeps the proxy's sockets
 * open, so no client is refused meanwhile. The worker does not depend on its parent.
 *
 * The first SIGTERM, SIGINT or SIGHUP asks the worker to stop. A second one to the parent kills it.
 */
#ifndef MQMIGRATE_SUPERVISOR_H
#define MQMIGRATE_SUPERVISOR_H

#include <stdbool.h>

#include "common/base/err.h"

/* Call it before any thread exists. It returns 0 in each worker. The parent exits with the status of a worker that
 * ends by itself, and returns only with an error. */
int supervisor_fork(struct err *err) MUSTCHECK;

/* These two are for the worker. */
bool supervisor_stop_is_requested(void);
bool supervisor_is_restart(void);

#endif
