/*
 * verdict.h - compares the two sides of the books (books.h), and says in words where they differ.
 * docs/operate/consumer-lag.md explains each column, and verdict.c each kind of finding. No I/O; one thread.
 *
 * Reports may be missing, but none claims too much. So a message is called lost only when more were acknowledged than
 * the log has; whatever a missing report could explain has a milder name.
 */
#ifndef CLIENT_ADMIN_VERDICT_H
#define CLIENT_ADMIN_VERDICT_H

#include "admin/stats/books.h"

#define VERDICT_FINDINGS_MAX 10000u /* further ones are not listed, but count for the weight */

/* ---- columns: of one minute, or sums ---- */

struct sends {
    bool reported; /* false: no client reports, and the fields of the next line are not known */
    int64_t sent, acknowledged, failed, spooled, replayed;
    int64_t stored, waiting;
};
struct deliveries {
    bool reported; /* false: no client reports, and the fields of the next line are not known */
    int64_t delivered, finished;
    int64_t wanted, passed, retrying, dead;
};
/* Add one minute. NULL is an empty one. */
void verdict_add_sends(struct sends *sum, const struct books_bin *bins);
void verdict_add_deliveries(struct deliveries *sum, const struct books_group_minute *m);
/* A group that has neither offsets nor reports, as one that broadcasts, is audited only if it was asked for. */
bool verdict_covers(const struct books *b, const struct books_group *g);

/* ---- findings ---- */

enum weight { WEIGHT_NOTE, WEIGHT_DIFFERENCE, WEIGHT_LOSS };

struct finding_kind {
    const char *name, *text;
    enum weight weight;
    bool needs_whole_log; /* it would be found wrongly in a minute of which the log has forgotten a part */
};

/* The same finding in minutes that follow each other is one. The pointers are lent by the books. */
struct finding {
    const struct finding_kind *kind;
    const struct books_topic *topic;
    const struct books_group *group;   /* or NULL */
    const struct books_client *client; /* or NULL */
    int64_t first_minute, last_minute;
    int64_t count; /* of messages; 0: not known */
};

/* Begins zeroed; free(findings). */
struct verdict {
    enum weight weight; /* of the gravest finding */
    struct finding *findings;
    uint32_t count, cap;
    int64_t unlisted;
};
void verdict_find(struct verdict *v, const struct books *b);

#endif
