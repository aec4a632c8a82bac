/*
 * other_groups.h - finds a broker group that has messages for a receive whose own group has none.
 *
 * A SimpleConsumer polls one broker group at a time, so an empty one would keep it from the backlog of another. The
 * receive takes messages from there. If it only ended early, the client would poll in a busy loop whenever its route
 * lacks that group or its filter rejects the messages. Loop thread.
 */
#ifndef BROKER_GRPC_CONSUME_OTHER_GROUPS_H
#define BROKER_GRPC_CONSUME_OTHER_GROUPS_H

#include "broker/protocols/grpc/consume/receipt.h"

#define OTHER_GROUPS_PERIOD_MS 1000u /* A waiting receive asks again after this time. */

/* It lies in its call's arena. The call must not be finished while `unanswered` is above 0. */
struct other_groups {
    struct call *call;
    const struct receipt *names; /* The consumer group and the topic. */
    /* This is called when a group has messages, and when the last answer has come. It may finish the call. */
    void (*on_news)(struct call *call);
    struct other_group *groups;
    uint32_t count, next, unanswered;
};

/* Returns false if the catalogue shows the topic on no other member. */
bool other_groups_may_exist(const struct gateway *gateway, struct str topic);
/* Copies the route's readable groups except the one that the receive names, and asks them all. */
void other_groups_begin(struct other_groups *others, const struct route *route, struct str named);
/* Asks the next few again. */
void other_groups_ask(struct other_groups *others);
/* Returns, once for each answer, a group that has messages; or NULL. It lies in the call's arena. */
const struct route_group *other_groups_take(struct other_groups *others);

#endif
