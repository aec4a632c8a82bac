/*
 * topics.h - plans that make, change and delete topics, at all broker groups or at those of [cluster] and [broker].
 *
 * A topic's *settings* have RocketMQ's names: readQueueNums, writeQueueNums, perm, topicSysFlag, order, and attributes,
 * an object that replaces all earlier ones.
 */
#ifndef CLIENT_ADMIN_PLANS_TOPICS_H
#define CLIENT_ADMIN_PLANS_TOPICS_H

#include "admin/plans/plan.h"

extern const struct step_kind topic_kind;

plan_preview preview_create_topic;  /* topic [settings] */
plan_preview preview_change_topic;  /* topic settings: those that are not given stay */
plan_preview preview_resize_topic;  /* topic queues: to read and to write */
plan_preview preview_delete_topics; /* topics: an array of names */

/* The value of RocketMQ's TopicConfig. */
void topics_value_of(char **value, const struct json *config);
/* The same for a row of a list of topics (admin/listing.h). */
void topics_value_of_row(char **value, const struct json_doc *list, const struct json *row);
/* Set `after` to `before` with these settings; a new topic has defaults for the others. ERR_INVALID names one. */
int topics_change(struct step *s, const struct json *settings, struct err *err) MUSTCHECK;
/* Adds the steps that create a topic, or finish its creation while it is empty (named_create). Examine them next. */
int topics_create(struct plan *p, const struct json *settings, struct err *err) MUSTCHECK;
/* Returns true if the step would create its topic on a running group that is being retired, which refuses that. A
 * change to the whole cluster leaves such a step out. */
bool topics_is_new_on_retiring(const struct plan *p, const struct step *s);
/* Examines all steps that change or delete topics: see topic_effects.h. */
int topics_examine(struct plan *p, struct err *err) MUSTCHECK;
/* Returns the number of logical queues in the value of a static topic, or 0. */
int64_t topics_static_queues(const char *value);
/* Call it when a step has been written: the topic's orderTopicConf follows its write queues, or the plan warns. */
void topics_follow_order(struct plan *p, const struct step *s);
/* Returns true if the user has left the order flag open in this step, which creates a topic. */
bool topics_may_inherit_order(const struct plan *p, const struct step *s);
/* Marks the step's request if a share will follow, so that the broker need not wait for the other members. */
void topics_announce_share(const struct plan *p, const struct step *s, struct remoting_out *q);
/* Says in the step's request if its permission is meant for the whole cluster: see common/protocol/queue_places.h. */
void topics_keep_places(const struct plan *p, const struct step *s, struct remoting_out *q);
/* Tells all nameservers to forget a topic, in one cluster or, with NULL, in all. */
int topics_delete_route(struct site site, const char *topic, const char *cluster, struct err *err) MUSTCHECK;

#endif
