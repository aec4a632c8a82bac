/*
 * cluster_metrics.h - the metrics about nameservers, and about the other groups of the cluster.
 *
 * A scrape gets the differences of the last complete comparison, and starts the next if the catalogue has changed.
 * Metrics need no key, so they name no account and show no value. Loop thread.
 */
#ifndef BROKER_MONITOR_CLUSTER_METRICS_H
#define BROKER_MONITOR_CLUSTER_METRICS_H

#include "broker/pipeline/context/context.h"

struct cluster;

/* `labels` is put on each series, and must outlive the result. */
struct cluster_metrics *cluster_metrics_new(const struct front *f, struct cluster *cluster,
                                            const char *labels);
void cluster_metrics_print(struct cluster_metrics *m, struct bld *out);
void cluster_metrics_free(struct cluster_metrics *m);

#endif
