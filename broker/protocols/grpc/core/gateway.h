/*
 * gateway.h - what all parts of the gRPC messaging service share.
 *
 * The service is a translator: a call (call.h) of a client (session.h) becomes typed or remoting requests (bridge.h),
 * which take the same path through access control and the pipeline as any other. Everything runs on the loop thread.
 */
#ifndef BROKER_GRPC_CORE_GATEWAY_H
#define BROKER_GRPC_CORE_GATEWAY_H

#include "broker/pipeline/context/context.h"
#include "common/base/pool.h"

struct session;

/* Events for the consumer calls. Each function may be NULL. None is called from inside a remoting handler. */
struct gateway_hooks {
    /* The client has terminated, disconnected or expired. Requests sent from here are still carried out, but their
     * responses are lost. Afterwards the session must not be used, except through its unfinished calls. */
    void (*on_session_end)(struct session *session);
    /* The broker sends the client a remoting request, which is lent. Returns true if it was handled. */
    bool (*on_request)(struct session *session, const struct remoting_cmd *request);
};

struct gateway {
    struct front *front;
    struct rng *rng;
    struct dispatch *dispatch;
    struct pops *pops;
    struct lite *lite;
    struct inflater *inflater;
    struct job_queue *gzip_sends; /* This belongs to gzip_bodies.c. */
    struct bridge *bridge;
    struct sessions *sessions;
    struct gateway_hooks hooks;
    /* This gets a request for a client before hooks.on_request does, for transaction check-backs. */
    bool (*on_producer_request)(struct session *session, const struct remoting_cmd *request);
    struct gossip *gossip;
    struct grpc_consume *consume; /* This belongs to broker/protocols/grpc/consume. */
    struct cached_route *routes;  /* This table belongs to route_cache.c. */
    struct pool call_records, arena_blocks;
    uint32_t calls; /* This many calls are not finished. */
    bool stopping;  /* The broker is shutting down, so nothing should begin to wait. */
};

#endif
