/*
 * group_metrics.h - the part of /metrics that is about the whole group, not about one replica: messages that wait for
 * their time, transactions, the store, the other replicas. Each leader goes on with the numbers of the one before. Used
 * by health.c; docs/reference/metrics.md lists them.
 */
#ifndef BROKER_GROUP_METRICS_H
#define BROKER_GROUP_METRICS_H

#include "broker/pipeline/context/context.h"

struct delay_levels;
struct stuck;

#define PRODUCER_GROUPS_SHOWN 20u /* those with the most undecided transactions; the others are added up */
#define GROUP_LABELS_MAX      640u

/* RocketMQ's labels of a broker, and our `broker`. They do not change with the leader. */
void group_metrics_labels(const struct settings *s, char labels[GROUP_LABELS_MAX]);
/* Append them; nothing unless this replica leads and serves. `labels`: of names that are ours alone. */
void group_metrics_print(const struct front *f, struct stuck *stuck, const struct delay_levels *delays,
                         const char *labels, struct bld *out);

#endif
