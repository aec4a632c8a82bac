/*
 * lag.h - the lag of each lite group on its parent topic, for metrics and statistics.
 *
 * The leader counts it in the background, so asking costs nothing. A round visits each lite topic and each of its
 * readers once, and the pause after it grows with that work. A group reads a lite topic if it has an offset, a
 * subscription or a reader's row there, or consumes all lite topics of the parent. Loop thread.
 */
#ifndef BROKER_LITE_LAG_H
#define BROKER_LITE_LAG_H

#include "broker/pipeline/clients/client_id.h"
#include "broker/pipeline/context/context.h"
#include "broker/state/state.h"
#include "common/protocol/changes.h"

struct lite;

struct lite_lag {
    uint32_t topic_uid;
    char group[GROUP_NAME_MAX + 1];
    char client[CLIENT_ID_MAX + 1]; /* The only subscriber of the unfinished message's lite topic, or "". */
    uint64_t ready_ms;              /* The store time of the oldest message that can be delivered, or 0. */
    struct place place;             /* All its lite topics, as one queue from offset 0 on. */
};

struct lag_counter *lag_counter_new(const struct front *f, struct lite *lite);
void lag_counter_free(struct lag_counter *c);

/* Returns the first result of the last round after this one, in the order of topic uid and group, or NULL. Its topic
 * exists, and the group has no offsets on that topic's own queues. It is lent for this turn of the loop. */
const struct lite_lag *lite_lag_after(struct lite *lite, uint32_t topic_uid, const char *group);

#endif
