/*
 * soon.c - asking for something to be done soon: each function sets a timer, and the file that owns the timer does
 * the work. So files that notice something need not know who acts on it. [loop]
 */
#include "client/state/soon.h"
#include "client/state/consumer.h"

#define REBALANCE_MS     5u
#define TICK_MS          20u
#define HEARTBEAT_MS     1u
#define TROUBLE_FIRST_MS 20u
#define TROUBLE_ROUNDS   20u /* the nameserver may learn of a new leader some seconds later */

void consumer_rebalance_soon(struct lmq_consumer *c)
{
    if (c->rebalance_soon || c->closing)
        return;
    c->rebalance_soon = true;
    timer_start(&c->rebalance, REBALANCE_MS);
}

void consumer_tick_soon(struct lmq_consumer *c)
{
    if (c->ticking || c->closing)
        return;
    c->ticking = true;
    timer_start(&c->tick, TICK_MS);
}

void heartbeat_soon(struct lmq_client *c)
{
    if (c->heartbeat_set)
        return;
    c->heartbeat_set = true;
    timer_start(&c->heartbeat, HEARTBEAT_MS);
}

void directory_refresh(struct lmq_client *c, uint32_t ms)
{
    if (c->refresh_set)
        return;
    c->refresh_set = true;
    timer_start(&c->refresh, ms);
}

void directory_trouble(struct group *g)
{
    g->questions_left = TROUBLE_ROUNDS;
    directory_refresh(g->client, TROUBLE_FIRST_MS);
}
