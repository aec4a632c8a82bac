/*
 * peer_subscriptions.h - a follower tells the leader what its POP consumers subscribe to.
 *
 * A heartbeat may reach only a follower, and the leader skips the messages that no known filter wants. So the follower
 * sends a HEART_BEAT of its own for each subscription, with the expression as its body. One that is lost is made up for
 * by the member's next heartbeat or pop. Loop thread.
 */
#ifndef BROKER_REMOTING_PEER_SUBSCRIPTIONS_H
#define BROKER_REMOTING_PEER_SUBSCRIPTIONS_H

#include "broker/messaging/pop/pop.h"

/* Sends the subscription if another replica leads and the member pops. */
void peer_subscriptions_send(const struct front *f, const struct pop_subscription *s);
/* Handles that request. */
void peer_subscriptions_receive(struct request *req);

#endif
