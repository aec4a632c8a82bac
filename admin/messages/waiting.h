/* waiting.h - finds the messages that a topic has accepted, and that are in none of its queues yet. */
#ifndef ADMIN_MESSAGES_WAITING_H
#define ADMIN_MESSAGES_WAITING_H

#include "admin/messages/scan.h"

/* Visits the group's timers and undecided transactions of a topic (NULL: all), as PARKED_LIST describes them. */
typedef int waiting_visit(void *arg, const char *group, const struct json *message, struct err *err);
int waiting_list(struct site site, const struct route_broker *group, const char *topic, waiting_visit *visit,
                 void *arg, struct err *err) MUSTCHECK;

#define WAITING_PAGE_MAX 1000u /* A broker gives no more rows at a time. */

enum waiting_kind { WAITING_TIMERS, WAITING_UNDECIDED, WAITING_GIVEN_UP };

/* A text that is NULL, and a number that is 0, match all. docs/internals/formats/stats.md describes the rows. */
struct waiting_query {
    enum waiting_kind kind;
    const char *topic; /* Without one, the query needs a right on the cluster, and finds or shows no keys. */
    const char *id;    /* The sender has made it. */
    const char *key, *producer_group;
    int64_t position;           /* The message was first stored there. */
    int64_t since_ms, until_ms; /* These limit the due times of timers. */
    bool wants_content;         /* The rows of small messages then have their properties and bodies. */
};

/* The place in one broker group's listing. It begins as all zeros. */
struct waiting_cursor {
    int64_t due_ms, position;
    bool is_at_end;
};

/* Reads at most `max` rows, the "messages" of *page, and moves the cursor. A page can be empty before the end. Timers
 * come by due time, and transactions oldest first. json_free(*page); it is NULL after an error. */
int waiting_page(struct site site, const struct route_broker *group, const struct waiting_query *query,
                 struct waiting_cursor *cursor, uint32_t max, struct json_doc **page,
                 struct err *err) MUSTCHECK;
/* Fills in what a row tells of its message: queue_id, store_ms, sys_flag, properties and body. The last two lie in the
 * returned buffer, which the caller unrefs. Returns NULL if the row has no content. */
struct buf *waiting_read_content(const struct json *row, struct stored *m);
/* Visits the rows of all pages, until a visit fails. */
int waiting_search(struct site site, const struct route_broker *group, const struct waiting_query *query,
                   waiting_visit *visit, void *arg, struct err *err) MUSTCHECK;
/* If query->id is an offset message id, this turns it into a position, and leaves only its group in `groups`. It
 * leaves none if the id is of no group among them. */
int waiting_resolve_id(struct site site, struct route *groups, struct waiting_query *query,
                       struct err *err) MUSTCHECK;
/* Searches all these groups, by an id of either kind. The first that fails ends the search. */
int waiting_search_groups(struct site site, const struct route *groups, const struct waiting_query *query,
                          waiting_visit *visit, void *arg, struct err *err) MUSTCHECK;

/* ERR_AGAIN says how many timers and undecided transactions of the topic the groups have. */
int waiting_check_none(struct site site, const struct route *groups, const char *topic,
                       struct err *err) MUSTCHECK;
/* Opens a scan of what the outboxes have not forwarded, for all topics. Call scan_close in any case. */
int waiting_open_outboxes(struct scan *s, struct site site, struct err *err) MUSTCHECK;

#endif
