/*
 * plan.h - what moving a group's offsets on one topic does, or has done: the brokers' answers to MOVE_OFFSETS,
 * and the way back. No I/O.
 *
 * A *list* names offsets as text: "broker-a:0=17,1=-1;broker-b:0=4". -1 is none: the group has never committed one.
 */
#ifndef CLIENT_ADMIN_PLAN_H
#define CLIENT_ADMIN_PLAN_H

#include "common/json.h"

struct plan_queue {
    int64_t id, before, after; /* -1: none */
    int64_t skipped, repeated; /* messages that are still kept; -1: unknown, as one of the offsets is none */
};

/* One element of the answer's "queues". */
struct plan_queue plan_queue_read(const struct json *row);
/* Append to a list what undoes one broker's answer. */
void plan_add_undo(struct bld *list, const struct json *answer);
/* Write the body of MOVE_OFFSETS for one broker of a list. False: the list does not name it exactly once, or what it
 * says of it cannot be read. */
bool plan_body_of(struct str list, const char *broker, struct bld *body);
/* How many brokers a list has. */
uint32_t plan_broker_count(struct str list);

#endif
