/*
 * pacer.h - makes RocketMQ's remoting producers back off, by delaying the refusal of a send over a rate quota.
 *
 * Whatever the code, these clients retry at once, and would use up their attempts before a token bucket has refilled.
 * The replica that has the client's connection keeps the response, and nothing else: the request has ended, so it takes
 * no memory from other tenants and delays no other request. Loop thread.
 */
#ifndef BROKER_REQUEST_PACER_H
#define BROKER_REQUEST_PACER_H

#include <sys/queue.h>

#include "common/rpc/dispatch.h"
#include "common/runtime/loop.h"

/* Three attempts take a twentieth of the clients' default timeout. */
#define PACER_DELAY_MS 50u
/* With this many responses waiting, each new one makes the oldest leave early. */
#define PACER_RESPONSES_MAX 4096u

struct pacer {
    struct loop *loop;
    struct timer timer;
    STAILQ_HEAD(, paced_response) responses; /* The oldest is the first. */
    uint32_t count;
};

void pacer_init(struct pacer *pacer, struct loop *loop);
/* Sends the responses that still wait. */
void pacer_release(struct pacer *pacer);
/* Returns a copy of `to` that delays its response, if that goes straight to a client that needs the delay. */
struct reply_to pacer_reply(struct pacer *pacer, const struct reply_to *to);

#endif
