/*
 * browse.h - one page of the messages that match a filter, newest first, found within a budget.
 *
 * Nothing is kept between pages. A page ends with a *cursor*, a text that says where the next one begins. Together the
 * pages have each match once, whatever is sent meanwhile, as long as no broker group is missing.
 */
#ifndef CLIENT_ADMIN_BROWSE_H
#define CLIENT_ADMIN_BROWSE_H

#include "admin/messages/scan.h"
#include "admin/share.h"

#define BROWSE_ROWS_MAX       500u
#define BROWSE_ROWS_MAX_BYTES (2u << 20)  /* of a page; its last row may go beyond */
#define BROWSE_READ_MAX_BYTES (64u << 20) /* taken from the brokers for one page */

/* Writes a message as a row, of at most JSONL_MAX_BYTES. */
typedef void browse_describe(void *arg, struct jw *w, const char *broker, const struct stored *m);

struct browse_row {
    int64_t time_ms, offset;
    uint32_t queue; /* its number in the scan */
    struct buf *json;
    struct scan_tally tally; /* The queue's tally before this message, restored if the row is given back. */
};

/* The caller sets the first part, whose texts are lent, and leaves the rest zero. */
struct browse {
    struct site site;
    struct scan_filter filter;
    const char *cursor; /* `next` of the page before, or NULL */
    const char *since;  /* `head` of an earlier page: only what was stored after it. Or NULL */
    uint32_t limit;     /* rows: 1 to BROWSE_ROWS_MAX */
    int64_t budget;     /* no question is begun once so many messages are scanned, ... */
    uint32_t budget_ms; /* ... or after so long; the wait for a missing broker group does not count */
    browse_describe *describe;
    void *arg;

    struct browse_row rows[BROWSE_ROWS_MAX + 1];
    uint32_t count;
    size_t bytes;
    int64_t scanned;
    struct scan_tally tally; /* Counts each message on one page only; `scanned` may count it on several. */
    /* By this page, and for later ones: messages of a scan, topics of a search by key. */
    int64_t covered, left;
    struct buf *next, *head; /* cursors; next is NULL after the last page */
    struct missing missing;
    bool capped;       /* a RocketMQ broker has given as many as it ever does for one key */
    uint64_t begun_ms; /* private */
};

/* Read the queues of filter.topic. ERR_NO_ROUTE: no such topic; ERR_INVALID: a wrong cursor. */
int browse_queues(struct browse *b, struct err *err) MUSTCHECK;
/* For a caller that wants many pages in a row. Its scan stays open and reads ahead, and no row is older than one of a
 * later page. The errors are those of browse_queues. Call scan_close in any case. */
int browse_open(struct browse *b, struct scan *s, struct err *err) MUSTCHECK;
/* Reads the next page of that scan. Call browse_release after each. */
void browse_next_page(struct browse *b, struct scan *s);
/* Look up filter.key in the brokers' indexes, topic by topic when the filter names none. */
int browse_index(struct browse *b, struct err *err) MUSTCHECK;
/* Lists the filter's topic, or else all that a search covers, in order. Call share_names_clear in any case. */
int browse_list_topics(const struct browse *b, struct share_names *topics, struct err *err) MUSTCHECK;
/* The one message with this offset id. Finding none is no error. */
int browse_offset_id(struct browse *b, const char *id, struct err *err) MUSTCHECK;
/* The timers that wait for filter.topic, by broker group and due time. With a limit of 0 it only sets `next`, if any
 * may match. They have cursors of their own, which browse_is_among_timers recognizes. */
int browse_timers(struct browse *b, struct err *err) MUSTCHECK;
bool browse_is_among_timers(const char *cursor);
/* Frees the page. The first part of `b` stays, so that it can take another page. */
void browse_release(struct browse *b);

#endif
