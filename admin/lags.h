/*
 * lags.h - reading what brokers say about one group's queues (208, 317; docs/internals/formats/stats.md), and what a
 * client says about its threads (307). No I/O.
 */
#ifndef CLIENT_ADMIN_LAGS_H
#define CLIENT_ADMIN_LAGS_H

#include "client/ledgermq.h"
#include "common/json/json.h"

#define LAGS_ROWS_MAX 1000000u /* further ones are in the sums only */

/* -1: not known, or not so. */
struct lag_row {
    lmq_queue queue;
    char client[256];                    /* "": not known */
    int64_t end, offset, lag, in_flight; /* without an offset, lag and in_flight mean nothing */
    int64_t consumed_ms;                 /* when the last consumed message was stored; 0: there is none */
    int64_t lag_ms, stuck_ms, stuck_position, stuck_offset;
    bool pop;                     /* The group consumes the queue by POP. */
    int64_t retried, max_attempt; /* As in struct place; 0 without POP. */
};

/* Zeroed memory is empty; free(rows). */
struct lags {
    struct lag_row *rows;
    uint32_t count, cap;
    double tps;
    int64_t lag, in_flight;
    bool pop; /* Some row has it. */
    int64_t retried, max_attempt;
};

/* Add a ConsumeStats. */
void lags_add(struct lags *l, const struct json *stats);
/* By topic, broker and queue; or the greatest lag first. */
void lags_sort(struct lags *l, bool by_lag);
/* The queue that is a member's key in a table of RocketMQ's. */
bool lags_queue_of(const struct json *member, lmq_queue *out);

/* From a client's stacks: the thread that has the message with this id, as libledgermq tells it. Java clients do not;
 * then all threads that are inside a listener of the group, with commas, as many as fit. "": none. */
void lags_busy_threads(struct str stacks, const char *group, const char *message_id, char *text, size_t size);

#endif
