/*
 * messaging.h - the broker's interface to the gRPC messaging service: its listener, from start to shutdown.
 *
 * Without grpcServerPort there is no service. Every function takes NULL for it, and does nothing. Loop thread.
 */
#ifndef BROKER_GRPC_MESSAGING_H
#define BROKER_GRPC_MESSAGING_H

#include "broker/pipeline/context/context.h"

struct dl_relay;
struct messaging;
struct dispatch;
struct inflater;
struct lite;
struct pops;
struct rng;

/* Listens on grpcServerPort. `threads` do TLS and HTTP/2, and may be NULL. After an error *out may be set, and is
 * closed and freed as usual. */
int messaging_open(struct front *front, struct rng *rng, struct dispatch *dispatch, struct pops *pops,
                   struct lite *lite, struct inflater *inflater, struct net_threads *threads,
                   struct messaging **out, struct err *err) MUSTCHECK;
/* Answers another replica's own request and returns true, if it is about gRPC clients. */
bool messaging_on_relay(struct messaging *messaging, uint64_t ticket, const struct dl_relay *relay);
/* Sends clients to other replicas, and answers the calls that wait for messages. */
void messaging_drain(struct messaging *messaging);
/* Returns true if a call is unanswered, or a client has not taken its response. */
bool messaging_owes_responses(const struct messaging *messaging);
/* Closes all connections and ends all calls. Call it after modules_stop and before modules_free. */
void messaging_close(struct messaging *messaging);
/* Frees a closed service, after modules_free. */
void messaging_free(struct messaging *messaging);

struct messaging_stats {
    uint32_t connections, clients, calls;
};
/* Returns how many are open now. */
struct messaging_stats messaging_stats(const struct messaging *messaging);

#endif
