/*
 * unread_light.h - the part of the survey (unread.h) that covers light queues and lite topics.
 *
 * A group reads a lite topic if it has an offset or a row there, or consumes all lite topics of the parent. Its losses
 * are added up under the parent's name. A plain light queue is reported under its own. It is owed to the groups
 * that have a row or an offset there. Leader; loop thread.
 */
#ifndef BROKER_RETENTION_UNREAD_LIGHT_H
#define BROKER_RETENTION_UNREAD_LIGHT_H

#include "broker/state/readers/readers.h"
#include "broker/storage/retention/unread_result.h"

struct lite_tally;
struct plain_reader;

struct light_survey {
    const struct front *f;
    const struct state *state;
    const struct unread_query *query;
    struct unread_result *result;
    /* Returns true if an ordinary group reads this parent, and marks it as read. */
    bool (*claim_topic)(void *arg, uint32_t topic_uid);
    void *arg;
    /* Private, and zero at first. */
    struct lite_tally *tallies;
    struct plain_reader *plain_readers; /* a hash table */
    uint32_t bucket;
    bool has_begun;
    bool is_affected; /* The deletion may concern a lite topic that has readers. */
};

/* Takes a row that names a light queue or lite topics. All come before the first step. */
void light_survey_add(struct light_survey *s, const struct known_reader *r);
/* Does a small part of the work. Returns false when the result is complete; the survey can then begin again. */
bool light_survey_step(struct light_survey *s);
/* Frees what an unfinished survey has gathered. */
void light_survey_release(struct light_survey *s);

#endif
