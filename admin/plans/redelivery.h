/*
 * redelivery.h - plans that deliver chosen messages to one consumer group again, or give its dead letters up.
 *
 * The messages keep their ids, and no other group gets them. None of these plans can be undone. After an interruption,
 * the same plan goes on without repeats. The folder redelivery/ has them.
 */
#ifndef ADMIN_PLANS_REDELIVERY_H
#define ADMIN_PLANS_REDELIVERY_H

#include "admin/plans/plan.h"
#include "common/protocol/message.h"
#include "common/protocol/redelivery.h"

/* Limits the messages of a plan without hooks, as the console makes it, because its request has one deadline. */
#define RESEND_MAX 10000

/* A caller that follows the work sets context.arg to these. Any member may be zero. */
struct redelivery_hooks {
    /* It learns what became of each message. The ids may be empty. */
    void (*tell)(void *hooks, enum redelivery_outcome outcome, struct str id, struct str copy_id);
    /* It sends a dead letter somewhere else, in place of its delivery to the group. With ERR_INVALID or ERR_DAMAGED,
     * that letter is passed over. */
    int (*send_copy)(void *hooks, const char *broker, const struct stored *m, struct err *err);
    struct str new_body; /* It replaces the body of a dead letter. */
    bool skips_count;    /* A replay's preview reads no messages, and its steps have unknown numbers. */
};

/* The arguments are `group`, and either `ids` or any of `tag key from to broker queueId charset`. Each id is a dead
 * letter's offset id or its sender's id. Only letters that wait are taken, unless `again` comes with `ids`. */
plan_preview preview_resend_dead_letters;
/* The same without `again`. */
plan_preview preview_discard_dead_letters;
/* The arguments are `group topic`, and any of `text field sql key id tag from to broker queueId charset`. The same
 * conditions continue an earlier replay, unless `again` is set. An optional `period` identifies the replay in place of
 * `from` and `to`, for times that are relative to now. */
plan_preview preview_replay;

#endif
