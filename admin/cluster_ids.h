/* cluster_ids.h - asks broker groups for their cluster's id. It needs no permission. */
#ifndef ADMIN_CLUSTER_IDS_H
#define ADMIN_CLUSTER_IDS_H

#include "admin/site.h"
#include "common/protocol/cluster_id.h"

/* *id is 0 if the group has none, as with RocketMQ or an earlier release. */
int cluster_id_ask(struct site site, const struct route_broker *group, uint64_t *id,
                   struct err *err) MUSTCHECK;

#endif
