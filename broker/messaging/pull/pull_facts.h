/* pull_facts.h - a pull that is being served, and the facts from which pull_step.h decides for it. Loop thread. */
#ifndef BROKER_PULL_FACTS_H
#define BROKER_PULL_FACTS_H

#include "broker/messaging/consume/guard.h"
#include "broker/messaging/consume/hold.h"
#include "broker/messaging/pull/pull_step.h"
#include "broker/state/state.h"

struct bounds {
    uint64_t min, max; /* offsets min..max-1 exist */
};

struct pull {
    struct held held; /* first: hold.c gives it back */
    const struct front *f;
    const struct pulling *pulling;
    struct pending *request;
    void (*done)(struct pending *p, const struct pull_result *result);
    struct filter *filter;
    /* Its group consumes in order, with these different filters; or NULL. It is valid in the turn of `run`. */
    const struct filter_set *waits_for;
    uint64_t edition, alone_at; /* See struct pull_subscription. */
    int64_t subscription_version;
    int64_t offset;       /* moves on over what the filter drops */
    dl_pos_t position;    /* of the last message looked at; 0: none yet */
    struct bounds bounds; /* when the harvest began */
    uint32_t queue_id, count_max;
    uint32_t topic_uid;   /* which topic of this name: it may be deleted and made again */
    dl_index_t reset;     /* the last one under which guard.c has let it pass; 0: none */
    uint64_t poll_end_ms; /* It saves held.until_ms during wait_for_capacity. */
    bool may_wait, was_woken, may_lack_offset, commits, is_browsing;
    enum pull_status rewind_status; /* See rewind.h for these four. */
    bool obeys, can_seek, prefetches;
    bool may_grow;           /* See pull_order. */
    bool lacks_filter;       /* See pull_subscription.is_unknown. */
    bool skips_acknowledged; /* See harvest.h. */
    bool is_shared;          /* The members of its group share their offsets. */
    bool placed;             /* the group's place on the queue is in the log, or nobody needs it there */
    struct str group, topic, zone;
    char names[];
};

static inline bool pull_has_same_topic(const struct pull *p)
{
    return state_topic_by_uid(p->f->state, p->topic_uid) != NULL;
}

static inline struct offset_name pull_queue_name(const struct pull *p)
{
    return (struct offset_name){p->group, p->topic, p->queue_id};
}

/* Finds the facts that every decision needs. The others are left unknown. */
struct pull_facts pull_facts_of(const struct pull *p);
/* Adds the fact for which this action asks. A module may note the pull when it is asked. */
void pull_facts_add(struct pull *p, enum pull_action question, struct pull_facts *facts);

#endif
