/* forms.h - JSON that several handlers and register.c share. `_members` write into an object begun before. */
#ifndef BROKER_CLIENTS_FORMS_H
#define BROKER_CLIENTS_FORMS_H

#include "broker/pipeline/context/context.h"
#include "broker/state/static/static.h"
#include "common/json/json_put.h"

/* Tools read a topic's settings, change one and send all back. Masked by brokerPermission, as in routes, the topic
 * would stay read-only when the broker takes sends again. */
#define OWN_PERMISSION 7u

/* Returns the permission_mask for what this group announces for routes. */
uint32_t front_route_mask(const struct front *f);
/* Returns the topic's permission under the mask. Only that of routes lets PERM_KEEPS_PLACE through. */
uint32_t front_topic_permission(const struct topic *t, uint32_t permission_mask);
void front_topic_config_json(struct jw *w, const struct topic *t, uint32_t permission_mask);
/* TopicConfigAndQueueMapping: the same with the mapping of a static topic. */
void front_topic_mapping_json(struct jw *w, const struct topic *t, uint32_t permission_mask);
void front_data_version_json(struct jw *w, struct data_version v);
struct subscription;
void front_subscription_json(struct jw *w, const struct subscription *s);
void front_bans_json(struct jw *w, const struct state *s); /* forbiddenTable: {group: {topic: permission}} */
/* How many messages of a delay level wait no more; and that for each level that has had some. */
uint64_t front_delay_offset(const struct front *f, uint32_t level);
void front_delay_offset_members(struct jw *w, const struct front *f);
/* TopicConfigSerializeWrapper: its beginning, a row for each topic, its end. */
void front_topic_table_begin(struct jw *w, struct data_version version);
/* The same beginning with the static topics of `s`, in the form INFO for a nameserver or DETAIL for a tool. */
void front_topic_table_begin_static(struct jw *w, struct data_version version, const struct state *s,
                                    enum static_form form);
void front_topic_table_row(struct jw *w, const struct topic *t, uint32_t permission_mask);
void front_topic_table_end(struct jw *w);
#define FRONT_BODY_MAX (15u * 1024 * 1024) /* largest JSON answer */

#endif
