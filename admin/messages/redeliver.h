/*
 * redeliver.h - has a broker group deliver stored messages to one consumer group again, or settle dead letters.
 *
 * Only places travel (common/protocol/redelivery.h). The broker does nothing twice, so a request without an answer is
 * simply repeated, also at a new leader.
 */
#ifndef ADMIN_MESSAGES_REDELIVER_H
#define ADMIN_MESSAGES_REDELIVER_H

#include "admin/site.h"
#include "common/protocol/redelivery.h"

/* The caller sets the first part, and lends its texts. The rest begins zeroed. */
struct place_batch {
    struct site site;
    struct route_broker broker;
    int32_t code; /* REDELIVER, LETTERS_DISCARD or LETTERS_MARK_RESENT */
    const char *group, *topic;
    int64_t replay_id, round;
    bool is_again;
    bool has_deadline;   /* Its caller must answer soon, so a request is repeated only for a short while. */
    struct str new_body; /* It replaces the body of the only message, unless it is empty. */
    /* Unless this is NULL, it learns what became of each message of a REDELIVER. The ids may be empty. */
    void (*tell)(void *arg, enum redelivery_outcome outcome, struct str id, struct str copy_id);
    void *arg;

    int64_t done, passed_over;
    bool is_uncertain; /* A request had no answer, so more may be done. */
    uint32_t count, window;
    uint8_t places[PLACES_MAX * PLACE_BYTES];
};

/* Adds a place behind the others, and sends some if the batch is full. Offsets ascend within each queue. */
int place_batch_add(struct place_batch *b, int32_t queue_id, int64_t offset, struct err *err) MUSTCHECK;
/* Sends all places that are left. */
int place_batch_flush(struct place_batch *b, struct err *err) MUSTCHECK;
/* Returns `rc`, unless a part may be done in spite of that error. Then it is ERR_CLOSED, and says how to go on. */
int place_batch_explain(const struct place_batch *b, int rc, struct err *err) MUSTCHECK;

/* Returns ERR_INVALID, with the cause, if the group's consumers would not get what is put into its retry topic.
 * Unless `topic` is NULL, it asks whether its messages can be delivered again, and *out tells how far this replay has
 * come and which filters the group has: {"round","next":[offset],"filters":[{"type","expression"}]}.
 * json_free(*out). */
int redeliver_check(struct site site, const struct route_broker *b, const char *group, const char *topic,
                    int64_t replay_id, struct json_doc **out, struct err *err) MUSTCHECK;

#endif
