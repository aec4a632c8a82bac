/* soon.h - asks another module to do something soon. [loop] */
#ifndef CLIENT_STATE_SOON_H
#define CLIENT_STATE_SOON_H

#include "client/state/group.h"

/* Greet all brokers: somebody here is new, or a broker is. */
void heartbeat_soon(struct lmq_client *c);
/* This group has failed: ask about it several times, until the news has reached the nameserver. */
void directory_trouble(struct group *g);
/* The directory asks again in `ms`, or sooner when that was arranged already. */
void directory_refresh(struct lmq_client *c, uint32_t ms);
/* Look again which queues are ours: the members, a route or a queue have changed. */
void consumer_rebalance_soon(struct lmq_consumer *c);
/* Something rests for a while, or waits for its retry. */
void consumer_tick_soon(struct lmq_consumer *c);

#endif
