/*
 * gossip.h - what the replicas of a group tell each other about gRPC clients, whose calls a proxy spreads over them.
 *
 * - A replica that renews a client's leases asks the others when it has no sign of life itself. The client has gone
 *   once no replica has had a call or a connection of it for GOSSIP_ABSENT_MS.
 * - A termination ends the client's sessions at all replicas.
 * - The topics of a producer's open transactions reach the replica that has its Telemetry stream, for check-backs.
 *
 * A client that uses one replica causes no messages until it leaves. Any message may be lost. Loop thread.
 */
#ifndef BROKER_GRPC_GOSSIP_H
#define BROKER_GRPC_GOSSIP_H

#include "broker/protocols/grpc/core/session.h"

struct dl_relay;

#define GOSSIP_ABSENT_MS 15000u /* Push consumers send a heartbeat every 10 s. */

/* Starts the periodic check of all sessions. */
struct gossip *gossip_new(struct gateway *gateway);
/* Frees it, after the transport has failed its open requests. */
void gossip_free(struct gossip *gossip);
/* Answers another replica's request and returns true, if that is GRPC_GOSSIP. */
bool gossip_on_relay(struct gossip *gossip, uint64_t ticket, const struct dl_relay *relay);
/* Ends this session, and the other sessions of its client at all replicas. */
void gossip_terminate(struct session *session);

#endif
