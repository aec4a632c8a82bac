/*
 * row_by_row.h - the records of STATS_CHANGES for a broker that lacks this request, as RocketMQ's do: they are put
 * together from a few of its own requests for each topic, and for each group on it. Blocks.
 */
#ifndef CLIENT_ADMIN_ROW_BY_ROW_H
#define CLIENT_ADMIN_ROW_BY_ROW_H

#include "admin/site.h"
#include "common/protocol/changes.h"

struct row_by_row {
    struct site site;
    const struct route_broker *broker;
    change_sink *add;
    void *arg;
    bool with_clients; /* also ask each member which queues it has, which may take seconds */
};

/* A page is one of these two, then any topics, then the end. The second lists all topics and groups: with all their
 * numbers, or only their names. */
int row_by_row_begin(const struct row_by_row *r, struct err *err) MUSTCHECK;
int row_by_row_begin_anew(const struct row_by_row *r, bool names_only, struct err *err) MUSTCHECK;
int row_by_row_topic(const struct row_by_row *r, const char *topic, uint32_t queues, enum topic_type type,
                     struct err *err) MUSTCHECK;
int row_by_row_end(const struct row_by_row *r, struct err *err) MUSTCHECK;

#endif
