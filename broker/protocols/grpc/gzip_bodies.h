/*
 * gzip_bodies.h - inflates the bodies of a SendMessage in steps. Remoting consumers cannot read gzip, so they are
 * stored plain.
 *
 * Such a send is a job (common/runtime/job_queue.h) whose key is its session. The session's later sends wait behind it,
 * so that they are stored in the order of their arrival. Loop thread.
 */
#ifndef BROKER_GRPC_GZIP_BODIES_H
#define BROKER_GRPC_GZIP_BODIES_H

#include "broker/protocols/grpc/core/call.h"

/* Makes all bodies of the call's request plain, and passes the call to `next`, at once if nothing has to wait. If a
 * body is corrupt or too large, or the client has gone, it finishes the call instead. */
void gzip_bodies_inflate(struct call *call, void (*next)(struct call *call));

#endif
