/*
 * redelivery.h - plans that deliver chosen messages to one consumer group again, or give its dead letters up.
 *
 * The messages keep their ids, and no other group gets them: those have handled them, and a payment must not be made
 * twice by an operator who wants it to be made at last. None of these plans can be undone. One that was interrupted
 * goes on without repeats when it is made again. The folder redelivery/ has them.
 */
#ifndef ADMIN_PLANS_REDELIVERY_H
#define ADMIN_PLANS_REDELIVERY_H

#include "admin/plans/plan.h"
#include "common/protocol/message.h"
#include "common/protocol/redelivery.h"

#define RESEND_MAX \
    10000 /* Limits the messages of a plan without hooks, since its request has one deadline. */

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

/* group; and either ids, a list of offset ids, or any of tag, key, from, to, broker, queueId, charset. It takes the
 * letters that wait; with ids and `again`, also the others. */
plan_preview preview_resend_dead_letters;
/* The same without `again`. */
plan_preview preview_discard_dead_letters;
/* group, topic; optional: text, field, sql, key, id, tag, from, to, broker, queueId, charset. A replay is known by
 * these, or by `period` in the place of the times, and leaves out what it has delivered before, unless `again`. */
plan_preview preview_replay;

/* ---- for these previews ---- */

struct scan_filter;
/* Copies an argument that may be absent. *out is NULL then, and otherwise `text`. */
int redelivery_read_text(const struct plan *p, const char *key, char *text, size_t size, const char **out,
                         struct err *err) MUSTCHECK;

/* The texts of the conditions that all of these plans have. */
struct redelivery_texts {
    char group[PLAN_NAME_MAX + 1], tags[PLAN_NAME_MAX + 1], key[PLAN_NAME_MAX + 1], broker[PLAN_NAME_MAX + 1];
};
/* Reads them into a filter without a topic, which borrows `texts`. Call charset_close(out->charset) in any case. */
int redelivery_read_filter(const struct plan *p, struct redelivery_texts *texts, struct scan_filter *out,
                           struct err *err) MUSTCHECK;

#endif
