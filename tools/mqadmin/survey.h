/* survey.h - asking brokers how far groups are, and clients what they do. */
#ifndef TOOLS_MQADMIN_SURVEY_H
#define TOOLS_MQADMIN_SURVEY_H

#include "client/admin/lags.h"
#include "client/admin/overview.h"
#include "tools/mqadmin/verb.h"

/* Longer than a broker waits for a client. Else we would take the broker for dead, and ask the client again through
 * each of the other replicas. */
#define SURVEY_CLIENT_MS 15000u

/* Add all topics and groups of a broker group. One without STATS_CHANGES, as RocketMQ's, is asked topic by topic. */
int survey_broker(struct admin *a, const struct route_broker *b, struct overview *o,
                  struct err *err) MUSTCHECK;
/* The same for a cluster; NULL: for all. After an error *o has what the other broker groups have answered. */
int survey_cluster(struct admin *a, const char *cluster, struct overview *o, struct err *err) MUSTCHECK;
/* Add a group's queues there; `topic` NULL: of all its topics. */
int survey_group(struct admin *a, const struct route_broker *b, const char *group, const char *topic,
                 struct lags *l, struct err *err) MUSTCHECK;

/* The group's ConsumerConnection (203); one member's ConsumerRunningInfo (307). json_free(*out). */
int survey_members(struct admin *a, const struct route_broker *b, const char *group, struct json_doc **out,
                   struct err *err) MUSTCHECK;
int survey_client(struct admin *a, const struct route_broker *b, const char *group, struct str client,
                  bool stacks, struct json_doc **out, struct err *err) MUSTCHECK;
/* Where the broker has seen no pull, ask the members whose queue it is. Those that do not answer are passed over. */
void survey_owners(struct admin *a, const struct route_broker *b, const char *group, struct lags *l);

#endif
