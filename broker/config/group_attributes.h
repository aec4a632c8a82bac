/*
 * group_attributes.h - the attributes in a consumer group's configuration. For handle_group.c.
 *
 * All of RocketMQ's group attributes are about lite topics and priorities, so none can be set. Earlier releases stored
 * any: a group may keep those that it has, and remove them with "-key".
 */
#ifndef BROKER_FRONT_GROUP_ATTRIBUTES_H
#define BROKER_FRONT_GROUP_ATTRIBUTES_H

#include "common/json/json.h"

/* `config` is the configuration in a request; `stored` is the group's, or NULL for a new group. ERR_INVALID names the
 * attribute. */
int group_attributes_check(const struct json *config, const char *stored, struct err *err) MUSTCHECK;
/* Writes `config` as it is to be stored: without the "-key" members of its attributes. */
void group_attributes_write_config(struct jw *w, const struct json *config);

#endif
