/*
 * inventory.h - the metrics that have a row for each topic, consumer group or queue. The leader goes through all of
 * them when it is asked, a small piece at a time, and keeps no more than metricsSeriesMax series. What the rows say is
 * in inventory_rows.c. Used by health.c; loop thread.
 */
#ifndef BROKER_INVENTORY_H
#define BROKER_INVENTORY_H

#include "broker/protocols/monitor/inventory_rows.h"

struct inventory;
struct flows;
struct group_progress;
struct lite;
struct slots;
struct throttle;

/* Only of this topic and of this consumer group, where they are not empty; they must be possible names (names.h). */
struct inventory *inventory_new(const struct front *f, struct flows *flows, struct throttle *throttle,
                                struct slots *slots, struct lite *lite,
                                const struct group_progress *group_progress, enum inventory_page page,
                                struct str topic, struct str group);
/* Do the next piece; the last ones append to `out`. True: there is more to do. Tables may change in between. */
bool inventory_next(struct inventory *v, struct bld *out);
void inventory_free(struct inventory *v); /* at any time before modules_free */

#endif
