/*
 * health_service.h - gRPC's standard health service, grpc.health.v1.Health, for proxies and probes.
 *
 * Its calls need no client id and no user. A replica is serving while it has joined its group and reaches a leader.
 * It stays so for parkSendMs without one, because an election must not take all replicas out of a load balancer.
 * Loop thread.
 */
#ifndef BROKER_GRPC_HEALTH_SERVICE_H
#define BROKER_GRPC_HEALTH_SERVICE_H

#include "broker/protocols/grpc/core/gateway.h"
#include "common/grpc/grpc_server.h"

struct health_service;

/* Starts to follow the replica's state. */
struct health_service *health_service_new(const struct gateway *gateway);
/* Frees the service, after all calls have closed. */
void health_service_free(struct health_service *service);
/* Returns true if the path is that of Check or Watch. */
bool health_service_has(struct str path);
/* Answers the request of such a call. */
void health_service_handle(struct health_service *service, struct grpc_call *stream, struct str request);
/* Forgets a call that the transport has closed, if it is a Watch. */
void health_service_on_close(struct health_service *service, const struct grpc_call *stream);
/* Tells all watchers that the broker stops, and ends their calls. */
void health_service_stop(struct health_service *service);

#endif
