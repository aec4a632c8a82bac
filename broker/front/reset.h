/*
 * reset.h - an operator moves offsets of one consumer group: from the list of queues to the answer.
 *
 *   find each new offset --> propose one entry --> applied: tell the consumers (reset_notice.h) --------> answer
 *                       '--- dry run -------------------------------------------------------------------'
 *
 * Consumers that are not reached learn of it when they pull (guard.h). Called by handle_reset.c; loop thread.
 */
#ifndef BROKER_FRONT_RESET_H
#define BROKER_FRONT_RESET_H

#include "broker/front/front.h"

#define OFFSET_NONE    (-1) /* never committed */
#define OFFSET_BY_TIME (-2) /* to be found by reset.time_ms */

struct reset_queue {
    char topic[TOPIC_NAME_MAX + 1];
    uint32_t topic_uid, queue_id;
    int64_t before, after; /* or OFFSET_* */
    uint64_t min, max;     /* of the queue */
    bool only_forward;     /* an offset that is higher already stays */
};

struct reset {
    const struct front *f;
    char group[GROUP_NAME_MAX + 1];
    int64_t time_ms; /* go on with the first message stored then or later; negative: at the end */
    bool only_back;  /* no message is skipped: a lower offset stays; none: the queue's beginning */
    bool dry_run;
    void (*write_answer)(const struct reset *r, struct jw *w); /* NULL: it has no body */
    struct reset_queue *queues;                                /* those of one topic together */
    uint32_t count;
    struct clients
        *remote; /* members that only other replicas have (remote_members.h); from reset_start on */
    /* private */
    uint32_t cap, found;
    struct pending *request;
    struct piecework work;
};

/* Ends with reset_start or reset_free. */
struct reset *reset_new(const struct front *f);
void reset_free(struct reset *r);
/* One more queue, which exists. ERR_INVALID: there are RESET_QUEUES_MAX, or a drain reads it for the group. */
int reset_add(struct reset *r, const struct topic *t, uint32_t queue_id, int64_t after,
              struct err *err) MUSTCHECK;
/* Do it and answer the request, now or later. */
void reset_start(struct reset *r, const struct request *req);
/* A write_answer: RocketMQ's ResetOffsetBody. */
void reset_write_table(const struct reset *r, struct jw *w);

#endif
