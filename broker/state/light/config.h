/* config.h - reads the attributes of parent topics and lite groups. For the front; apply does not depend on them. */
#ifndef BROKER_STATE_LIGHT_CONFIG_H
#define BROKER_STATE_LIGHT_CONFIG_H

#include "broker/state/state.h"

struct lite_group_config {
    char topic[TOPIC_NAME_MAX + 1]; /* the parent; empty if the group is no lite group */
    bool exclusive;                 /* A lite topic has one subscriber in the group. */
    bool wildcard;                  /* The group consumes all lite topics of the parent. */
    bool rewinds_taken, rewinds_removed;
    int64_t quota; /* subscriptions of one client, 0 or more */
};

/* Returns the group's attributes, with their defaults. `g` may be NULL. It parses the group's configuration. */
struct lite_group_config lite_group_config(const struct group *g);
/* Returns true if the topic's message.type is LITE. `t` may be NULL. */
bool lite_is_parent(const struct topic *t);
/* Returns the minutes after which an idle lite topic of this parent expires, or -1. `t` may be NULL. */
int64_t lite_expiration_minutes(const struct topic *t);

#endif
