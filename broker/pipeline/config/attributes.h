/*
 * attributes.h - a topic's attributes while a request changes them.
 *
 * As in RocketMQ, a request names changes only: "+key=value" sets an attribute, "-key" removes it, all others stay.
 * `mqadmin updateTopicPerm` names none, and must not take durability=strict from a topic. For handle_topic.c.
 */
#ifndef BROKER_FRONT_ATTRIBUTES_H
#define BROKER_FRONT_ATTRIBUTES_H

#include "common/json/json.h"

#define ATTRIBUTES_JSON_SIZE 4096u

/* `before` is the JSON object that the topic has. The changes come as `text`, "+k=v,-k" (request 17), or as
 * `map`, {"+k":"v","-k":""} (request 18); the other one is empty or NULL. `after` gets the new object, "" for an empty
 * one. ERR_INVALID names the attribute. */
int attributes_change(const char *before, struct str text, const struct json *map,
                      char after[ATTRIBUTES_JSON_SIZE], struct err *err) MUSTCHECK;
/* Refuses attributes that a group at this level, with or without an archive, cannot give the topic, and changes of
 * those that are fixed. Both are JSON objects as above; `before` is NULL for a new topic. */
int attributes_check(const char *before, const char *after, uint32_t level, bool has_archive,
                     struct err *err) MUSTCHECK;
/* Writes those of the cluster's attributes that a new topic on this group can have. */
void attributes_inherit(const char *agreed, uint32_t level, bool has_archive, char out[ATTRIBUTES_JSON_SIZE]);

#endif
