/*
 * listing.h - all topics (21) or all groups (201) of a broker, read page by page
 * (broker/protocols/remoting/admin/paging.h). RocketMQ and our earlier releases do not know our cursor, and answer with
 * the whole list at once.
 */
#ifndef CLIENT_ADMIN_LISTING_H
#define CLIENT_ADMIN_LISTING_H

#include "admin/site.h"

/* This member of a list of topics has the number of logical queues of each static one. */
#define LISTING_STATIC "staticQueues"

/* Sends one request. After an error there is no answer to release. */
typedef int listing_ask(void *arg, struct remoting_out *q, struct answer *answer, struct err *err);

/* `code` is GET_ALL_TOPIC_CONFIG or GET_ALL_SUBSCRIPTIONGROUP_CONFIG. *out has the topicConfigTable or the
 * subscriptionGroupTable of all pages. json_free(*out); it is NULL after an error. */
int listing_load(listing_ask *ask_page, void *arg, int32_t code, struct json_doc **out,
                 struct err *err) MUSTCHECK;
/* The same with site_ask_group. */
int listing_of_group(struct site site, const struct route_broker *b, int32_t code, struct json_doc **out,
                     struct err *err) MUSTCHECK;

#endif
