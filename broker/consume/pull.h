/*
 * pull.h - a pull from the moment at which it is known to be allowed until its answer.
 *
 *   index rows --> filter --> bytes --> filter --> answer
 *     ^    |         '--------- nothing -----------'
 *     |    '-- end of the queue ----.  |
 *     |                             v  v
 *     '--- a message comes ------- held (hold.h) --- time is up --> "nothing new"
 *
 * The upper line is harvest.h.
 *
 * Only applied entries have index rows, and applied is committed: no replica can show what might vanish.
 *
 * A follower only ever answers with messages, or with how far the filter has dropped them. "Nothing new", "no such
 * offset" and errors are for the leader to say: such a pull is handed to it.
 */
#ifndef BROKER_FRONT_PULL_H
#define BROKER_FRONT_PULL_H

#include "broker/context/context.h"
#include "broker/filter/filter.h"

/* What a consumer asks for. Names are copied. */
struct pull_order {
    struct str group, topic;
    uint32_t queue_id;
    int64_t offset;        /* any: the answer to one outside the queue says where to go on */
    uint32_t count_max;    /* messages, 1 or more */
    uint32_t hold_ms;      /* 0: answer at once, also when there is nothing */
    struct filter *filter; /* handed over */
    /* Of the subscription that `filter` comes from (clients.h); 0: the filter came with the request. */
    uint64_t edition;
    /* The group's members share the queues. When one takes a queue over from another, it begins at the offset that the
     * broker knows. */
    bool shared;
    /* The consumer has not learned the group's offset, and may have guessed where to start. */
    bool lacks_offset;
    /* It lacks the offset, or its next pull may seem to: ali-ons turns an offset of 0 into "none". */
    bool may_lack_offset;
};

/* Answer the request, now or later. */
void pull_start(const struct request *req, const struct pull_order *order);

#endif
