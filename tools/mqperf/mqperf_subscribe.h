/*
 * mqperf_subscribe.h - `mqperf subscribe`: members of one group in this process, the ways in which they get messages,
 * and what is noted of each.
 */
#ifndef TOOLS_MQPERF_SUBSCRIBE_H
#define TOOLS_MQPERF_SUBSCRIBE_H

#include <pthread.h>

#include "client/ledgermq.h"
#include "tools/mqperf/mqperf.h"

#define MEMBERS_MAX 16u

struct way;
struct subscriber;

struct member {
    struct subscriber *subscriber;
    uint32_t number;
    lmq_client *client;
    lmq_consumer *consumer;
    struct way *way;
};
struct subscriber {
    void (*note)(struct member *m, const lmq_message *message); /* a message has come; any thread */
    const struct perf_options *o;
    struct figures *f;
    struct payload_source payload;
    pthread_mutex_t mutex; /* guards all below, and the figures */
    uint64_t damaged;
    struct received *received;
    struct member members[MEMBERS_MAX];
};

/* ---- what has come of each queue, and in which order (mqperf_received.c); one thread at a time ---- */

struct received_counts {
    uint64_t duplicates;
    uint64_t returns;      /* times that a queue went back to an offset it had passed */
    uint64_t out_of_order; /* see mqperf_received.c */
};
struct received *received_new(void);
void received_free(struct received *r);
/* This member has been given the queue, perhaps not for the first time. */
void received_owner(struct received *r, const char *broker, int32_t queue, uint32_t member);
void received_note(struct received *r, const char *broker, int32_t queue, uint32_t member, int64_t offset);
/* How many offsets of a queue, from `from` up to but not including `to`, have never come. */
uint64_t received_missing(const struct received *r, const char *broker, int32_t queue, uint64_t from,
                          uint64_t to);
struct received_counts received_count(const struct received *r);

/* ---- ways ---- */

/* Start the consumer as o->how says (mqperf_ways.c). */
int way_start(struct member *m, struct err *err) MUSTCHECK;
/* Before the consumer is freed. */
void way_stop(struct member *m);

#endif
