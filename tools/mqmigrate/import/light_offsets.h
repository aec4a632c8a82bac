/*
 * light_offsets.h - the offsets of consumer groups in light queues and lite topics.
 *
 * RocketMQ has those of groups called %LMQ%name in a table of their own, and no definitions of these groups. A lite
 * group's offset is that of its first unacknowledged message, so no leases need to move.
 */
#ifndef MQMIGRATE_LIGHT_OFFSETS_H
#define MQMIGRATE_LIGHT_OFFSETS_H

#include "tools/mqmigrate/import/checkpoints.h"
#include "tools/mqmigrate/import/holders.h"
#include "tools/mqmigrate/import/light_queues.h"
#include "tools/mqmigrate/import/tables.h"

/* Set the first two members, and zero the rest. */
struct light_offsets {
    struct light_queues *queues;
    const struct checkpoints *checkpoints;
    struct light_offset *table;
    uint64_t group_deletions; /* The value of job.group_deletions at the last update. */
};
void light_offsets_release(struct light_offsets *l);

/* Learns which light queues and offsets the group has. Call it after catalog_load. */
int light_offsets_load(struct light_offsets *l, struct err *err) MUSTCHECK;
/* Updates the queues, and then sends the offsets that have changed. Call it after consumers_update. */
int light_offsets_update(struct light_offsets *l, const struct tables *tables, struct err *err) MUSTCHECK;
/* Adds each group's unread messages, summed by parent topic. Call it after light_offsets_update. */
void light_offsets_list_holders(const struct light_offsets *l, struct holders *out);

#endif
