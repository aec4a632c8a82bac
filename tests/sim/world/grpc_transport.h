/*
 * grpc_transport.h - stands in for common/grpc, the HTTP/2 server, so that all of broker/protocols/grpc runs unchanged.
 *
 * A call travels as a remoting frame, so that clients can use a channel. The request's fields are the call's metadata,
 * and its body is the one request message. The response comes when the call is finished. Its code is the gRPC status,
 * and its body has the response messages, each behind its length as a big-endian u32. A one-way request opens a stream
 * that lasts as long as its connection, and whose responses are dropped.
 */
#ifndef TESTS_SIM_GRPC_TRANSPORT_H
#define TESTS_SIM_GRPC_TRANSPORT_H

#include "common/net/conn.h"

#define GRPC_FIELD_PATH       ":path"
#define GRPC_FIELD_TIMEOUT_MS "timeout" /* Without it a call has no deadline. */

/* These serve a connection to a replica's gRPC port. */
extern const struct conn_ops grpc_transport_ops;

#endif
