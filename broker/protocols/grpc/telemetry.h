/*
 * telemetry.h - the stream on which a client sends its settings, and gets the broker's settings and commands.
 *
 * While the stream is open, its client stays registered in the groups that its settings name: a consumer in its group,
 * and a producer in one group for each topic. So check-backs go only to producers that can get them. Loop thread.
 */
#ifndef BROKER_GRPC_TELEMETRY_H
#define BROKER_GRPC_TELEMETRY_H

#include "broker/protocols/grpc/core/call.h"

/* Handles a new Telemetry stream. */
void telemetry_handle(struct call *call);
/* Handles one encoded TelemetryCommand, which is lent. */
void telemetry_on_message(struct call *call, struct str bytes);
/* Ends the stream, once the client's settings are answered. */
void telemetry_on_half_close(struct call *call);

/* Repeats the client's registration now, for a new leader or new rights. Returns false if the session has no stream. */
bool telemetry_refresh(struct session *session);
/* Registers a producer for the check-backs of a topic. Its settings may name that topic only minutes later. If the
 * session has no stream, gossip.h brings the topic to the one that has. */
void telemetry_add_topic(struct session *session, struct str topic);

#endif
