/*
 * tally_record.h - a client's report of what it has counted, as JSON (docs/internals/formats/reconcile.md).
 * libledgermq writes it, admin reads it. No I/O; any thread.
 *
 * A report has a head and rows. The counts of a row only grow, and a row is named by the client's life and its own
 * number. So a reader keeps the greatest value that it has seen, and reports may come twice or in any order.
 */
#ifndef CLIENT_TALLY_RECORD_H
#define CLIENT_TALLY_RECORD_H

#include "common/json/json.h"

#define TALLY_MINUTE_MS   60000
#define TALLY_BINS        64u
#define TALLY_NAME_MAX    255u /* bytes of a topic, a group, a client's id, and tags */
#define TALLY_REPORT_ROWS 512u
#define TALLY_NUMBER_MAX  (INT64_C(1) << 44) /* of all numbers in a report, so that sums cannot overflow */

enum tally_count {
    /* How a send has ended. */
    TALLY_ACKNOWLEDGED,
    TALLY_REPEATED, /* acknowledged, but the broker had a message with this id, and has stored nothing */
    TALLY_FAILED,
    TALLY_ONEWAY,
    TALLY_SPOOLED,
    /* How a message has left a spool. */
    TALLY_REPLAYED,
    TALLY_FOUND, /* replayed, but the broker had it already */
    TALLY_SET_ASIDE,
    /* Of a consumer group. */
    TALLY_DELIVERED,
    TALLY_FINISHED,
    TALLY_GIVEN_BACK,
    TALLY_DUPLICATE, /* not delivered, because its key is finished (once.h) */
    TALLY_COUNTS
};

/* What a row is about. The texts are lent. */
struct tally_subject {
    struct str topic;
    int64_t minute;   /* in which the messages were born: ms since 1970 / TALLY_MINUTE_MS */
    uint32_t bin;     /* of sends: tally_bin; else 0 */
    struct str group; /* empty: the row is about sends */
    struct str tags;  /* that the group subscribes to. Empty: an SQL condition, or too many tags */
};

struct tally_row {
    int64_t number;
    struct tally_subject about;
    int64_t counts[TALLY_COUNTS];
};

struct tally_head {
    struct str client;
    int64_t life;     /* random, from lmq_client_new to lmq_client_free */
    int64_t sequence; /* of the report */
    int64_t next_ms; /* another report follows after so long. 0: all has been told, until something happens */
    int64_t uncounted; /* events so far for which there was no room */
    /* The last report that a broker has acknowledged, and when; 0: none. If the log has lost that one, it may have lost
     * the messages that it was about, too. */
    int64_t previous, previous_ms;
};

/* Sends are counted apart by producer, so that what one producer has not reported cannot hide what another has lost.
 * The stored message must tell the same, so the id decides: its last 12 digits are time and counter, the others name
 * its producer. Bins keep the rows few when a program makes ids in another way. */
uint32_t tally_bin(struct str message_id);

/* Writes `{..., "rows":[`. The rows follow, and then tally_record_end. */
void tally_record_begin(struct jw *w, const struct tally_head *head);
void tally_record_put(struct jw *w, const struct tally_row *row);
void tally_record_end(struct jw *w);

/* The texts are lent by the JSON. False: it is malformed, or of a version that is not known here. */
bool tally_record_read_head(const struct json *report, struct tally_head *out, const struct json **first_row);
bool tally_record_read_row(const struct json *row, struct tally_row *out);

#endif
