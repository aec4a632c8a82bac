/*
 * ha_client.h - reads a master's log as a slave does, or in Controller mode as an asynchronous learner.
 *
 * A master takes every report for a slave's copy, also the first, which says where to start. So no report exceeds what
 * has been acknowledged, or else the log's beginning. Calls block.
 */
#ifndef MQMIGRATE_HA_CLIENT_H
#define MQMIGRATE_HA_CLIENT_H

#include "tools/mqmigrate/live/master.h"

struct ha_client;

/* `master` and `position` are lent. The client reads from *position on, and advances it. It does not connect yet. */
int ha_client_open(struct master *master, uint64_t *position, struct ha_client **out,
                   struct err *err) MUSTCHECK;
void ha_client_close(struct ha_client *c);
/* Call it after changing *position. */
void ha_client_reset(struct ha_client *c);
/* These are `next` and `acknowledge` of source.h. */
int ha_client_next(struct ha_client *c, uint32_t wait_ms, struct source_record *out,
                   struct err *err) MUSTCHECK;
void ha_client_acknowledge(struct ha_client *c, uint64_t position);

#endif
