/* survey.h - asking brokers about all their topics and groups. */
#ifndef TOOLS_MQADMIN_SURVEY_H
#define TOOLS_MQADMIN_SURVEY_H

#include "admin/consumers.h"
#include "admin/stats/census.h"
#include "tools/mqadmin/cli/verb.h"
#include "tools/mqadmin/topics/totals.h"

/* Add all topics and groups of a broker group. One without STATS_CHANGES, as RocketMQ's, is asked topic by topic. */
int survey_broker(struct admin *a, const struct route_broker *b, change_sink *add, void *arg,
                  struct err *err) MUSTCHECK;
/* The same for a cluster; NULL: for all. After an error *o has what the other broker groups have answered. */
int survey_cluster(struct admin *a, const char *cluster, struct totals *o, struct err *err) MUSTCHECK;

/* A census of some broker groups, with what it points to. */
struct survey {
    struct census census;
    struct source *sources;
};

/* `groups` must outlive *out. Release it also after an error, when it has what the other groups have answered. */
int survey_census(struct admin *a, const struct route *groups, struct survey *out, struct err *err) MUSTCHECK;
void survey_release(struct survey *s);

#endif
