/*
 * topic_admin.h - the operator of a workload's topic. It creates the topic and its consumer group, may change the queue
 * count or stop the group now and then, and keeps the route by which the clients go. The rule (tests/sim/README.md):
 *
 *   B33 A change of the queue count in phases removes no queue with a message that the group has not got. Once the
 *       faults have stopped, it comes to its end.
 *
 * That a change loses and reorders nothing is part of the consumers' rules L4, B24 and B35.
 */
#ifndef TESTS_SIM_TOPIC_ADMIN_H
#define TESTS_SIM_TOPIC_ADMIN_H

#include "tests/sim/checks/topic_history.h"

enum resizing {
    RESIZES_NEVER,
    RESIZES_AT_ONCE, /* As with RocketMQ's tools. Clients do not learn of it. */
    RESIZES_IN_PHASES,
    RESIZES_IN_ORDER,
};

enum absence {
    ABSENT_NEVER,
    ABSENT_AT_TIMES, /* The group stops and returns. */
    ABSENT_FOR_GOOD, /* It is forgotten, and returns only when all is well. */
};

struct topic_route {
    uint32_t read_queues, write_queues;
    bool may_change;
    bool group_is_away; /* Its consumers ask for no messages. */
    /* A message that goes by this route, and is stored before then, keeps the order of its key. */
    uint64_t ordered_until_us;
};

struct topic_admin_opts {
    const char *name; /* of topic and group */
    struct topic_history *topic;
    uint32_t queues;
    const char *type;             /* The topic's message.type, or NULL. */
    const char *group_attributes; /* The members of a JSON object, or NULL. */
    bool is_orderly;              /* The group's consumeMessageOrderly. */
    bool commits_offsets;         /* The group is given offset 0 in each queue. */
    enum resizing resizing;
    enum absence absence;
    void (*on_ready)(void *arg); /* It is called once, when all of that exists. */
    void *arg;
};

/* Starts the operator, and returns the route. It lasts as long as the world, and so must the options' strings. */
const struct topic_route *topic_admin_start(struct world *w, const struct topic_admin_opts *opts);

#endif
