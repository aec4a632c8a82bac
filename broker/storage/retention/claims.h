/*
 * claims.h - which consumer groups are owed the messages that they have not read.
 *
 * Every reader of a topic is owed, unless a rule here says otherwise. The rules read no clock: whatever depends on time
 * is decided by the leader and replicated as a mark. Loop thread.
 */
#ifndef BROKER_RETENTION_CLAIMS_H
#define BROKER_RETENTION_CLAIMS_H

#include "broker/pipeline/context/context.h"
#include "broker/state/state.h"

enum claim {
    CLAIM_NONE,
    CLAIM_TRIAL, /* Its messages are kept until sends would be refused for them. */
    CLAIM_OWED,
};

/* Returns what the group may ask of retention for this topic, if it is one of its readers. `t` is NULL for plain light
 * queues, and the parent for lite topics. It takes a few lookups in hash tables. */
enum claim claim_of(const struct front *f, struct str group, const struct topic *t);

enum claim_reason {
    CLAIM_SUBSCRIBED,
    CLAIM_TRIED,
    CLAIM_SYSTEM_GROUP,
    CLAIM_TRACES,
    /* The rest come from marks. */
    CLAIM_DELETED,
    CLAIM_RELEASED,
    CLAIM_LEFT,
    CLAIM_BEHIND,
    CLAIM_INHERITED,
};

/* Returns why claim_of answers as it does. */
enum claim_reason claim_reason_of(const struct front *f, struct str group, const struct topic *t);
/* These return constant texts. Programs read the two names, and people the reason's text. */
const char *claim_name(enum claim claim);
const char *claim_reason_name(enum claim_reason reason);
const char *claim_reason_text(enum claim_reason reason);

static inline bool claim_is_ended_by_mark(enum claim_reason reason)
{
    return reason >= CLAIM_DELETED;
}

#endif
