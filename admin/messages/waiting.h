/* waiting.h - finds the messages that a topic has accepted, and that are in none of its queues yet. */
#ifndef ADMIN_MESSAGES_WAITING_H
#define ADMIN_MESSAGES_WAITING_H

#include "admin/messages/scan.h"

/* Visits the group's timers and undecided transactions of a topic (NULL: all), as PARKED_LIST describes them. */
typedef int waiting_visit(void *arg, const char *group, const struct json *message, struct err *err);
int waiting_list(struct site site, const struct route_broker *group, const char *topic, waiting_visit *visit,
                 void *arg, struct err *err) MUSTCHECK;
/* ERR_AGAIN says how many of those the groups have. */
int waiting_check_none(struct site site, const struct route *groups, const char *topic,
                       struct err *err) MUSTCHECK;
/* Opens a scan of what the outboxes have not forwarded, for all topics. Call scan_close in any case. */
int waiting_open_outboxes(struct scan *s, struct site site, struct err *err) MUSTCHECK;

#endif
