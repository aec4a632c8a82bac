/*
 * transaction.h - ends the transactions of gRPC producers, and passes check-backs on to them.
 *
 * A transaction id is "position-offset@group": it names the half message in the log, so any replica can end it.
 */
#ifndef BROKER_GRPC_TRANSACTION_H
#define BROKER_GRPC_TRANSACTION_H

#include "broker/protocols/grpc/core/call.h"

/* Returns the id, in the call's arena, of the half message whose send got this response. */
char *transaction_id_of_send(struct call *call, const struct send_response *sent);
/* Handles EndTransaction. */
void transaction_handle_end(struct call *call);
/* Sends a check-back on the session's Telemetry stream. Returns false if `request` is something else. */
bool transaction_on_request(struct session *session, const struct remoting_cmd *request);

#endif
