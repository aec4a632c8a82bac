/*
 * batches.h - clients that ask about the same topic share one survey.
 *
 * A request never gets the result of a survey that began before it came: who has made a topic finds it in the next
 * route. It waits for the next survey instead, which begins BATCHES_PAUSE_MS after the last one has ended. So a
 * thousand clients of one topic cost the other brokers no more than a few dozen questions a second. Loop thread.
 */
#ifndef BROKER_ROUTING_BATCHES_H
#define BROKER_ROUTING_BATCHES_H

#include "broker/cluster/routing/survey.h"

#define BATCHES_PAUSE_MS    20u
#define BATCHES_TOPICS_MAX  1024u  /* that are asked about at one time */
#define BATCHES_WAITING_MAX 16384u /* requests */

/* A request that waits for a view. If there can be none, it is refused without a call of `answer`. */
struct asker {
    void (*answer)(const struct asker *a, struct str topic, const struct view *view);
    struct reply_to reply;
    struct str listener; /* by which it came; a text of the settings */
    bool standard;       /* see routes_topic_json */
    bool for_grpc;       /* see grpc_route.h */
    char *scope;         /* The cluster or zone that is asked about, or NULL. It is taken over. */
};

/* Zeroed memory with contacts is an empty set. */
struct batches {
    struct contacts *contacts;
    struct batch *by_topic;
    uint32_t waiting;
};

/* An empty topic: only the brokers are wanted. ERR_BUSY: a limit is reached, and `answer` is not called. */
int batches_add(struct batches *b, struct str topic, const struct asker *asker) MUSTCHECK;
/* When no survey is under way any more. Those who still wait get no answer. */
void batches_release(struct batches *b);

#endif
