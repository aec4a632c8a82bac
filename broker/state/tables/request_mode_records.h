/*
 * request_mode_records.h - the records of request_modes.c, for request_mode_table.c.
 */
#ifndef BROKER_STATE_TABLES_REQUEST_MODE_RECORDS_H
#define BROKER_STATE_TABLES_REQUEST_MODE_RECORDS_H

#include "broker/state/tables/request_modes.h"

#define MODE_NAME_SIZE (GROUP_NAME_MAX + TOPIC_NAME_MAX + sizeof "@")

struct mode_rec {
    char name[MODE_NAME_SIZE]; /* "group@topic"; it comes first, see sorted.h. */
    struct request_mode mode;
};

/* Returns the record at a place below the count of modes. */
struct mode_rec *mode_rec_at(const struct state *s, uint32_t place);
/* Returns the record of this group and topic, or NULL. */
struct mode_rec *mode_rec_find(const struct state *s, struct str group, const struct topic *t);
/* Adds a record for a group and topic that have none. */
struct mode_rec *mode_rec_add(struct state *s, struct str group, const struct topic *t);

#endif
