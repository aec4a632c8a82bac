/*
 * report.h - what a verb prints: columns for people or, with --json, one JSON value, both from the same calls.
 *
 *     static const struct column columns[] = {{"#Topic", "topic", -8}, {"#Diff", "diff", 0}, {0}};
 *     report_table(a, "topics", columns);        #Topic    #Diff       {"topics":[
 *     report_text(a, "T"); report_i64(a, 5);     T         5             {"topic":"T","diff":5}],
 *     report_field(a, "Total: ", "total");       Total: 5               "total":5}
 *     report_i64(a, 5);
 *
 * Values fill the columns in turn, row after row. Nothing has to be ended or freed, also not after an error.
 */
#ifndef TOOLS_MQADMIN_REPORT_H
#define TOOLS_MQADMIN_REPORT_H

#include "tools/mqadmin/cli/verb.h"

struct column {
    const char *title; /* NULL: in JSON only; "" in all columns: no line of titles */
    const char *key;   /* NULL: for people only */
    int width;         /* as in printf: negative is flush left. Longer values are not cut */
};

/* `columns` ends with {0} and is static. `key` NULL: the rows are the whole JSON value, an array; called so again, it
 * repeats the titles and the array goes on. */
void report_table(struct admin *a, const char *key, const struct column *columns);
/* The next value stands alone: on a line behind `label`, or as member `key`. Either may be NULL, as in a column. */
void report_field(struct admin *a, const char *label, const char *key);

void report_str(struct admin *a, struct str value); /* control characters are shown as '?' */
void report_text(struct admin *a, const char *value);
void report_fmt(struct admin *a, const char *fmt, ...) PRINTF_LIKE(2, 3);
void report_i64(struct admin *a, int64_t value);
void report_double(struct admin *a, double value); /* people see two decimals */
void report_bool(struct admin *a, bool value);
void report_time(struct admin *a, int64_t wall_ms);         /* people see admin_time */
void report_node(struct admin *a, const struct json *node); /* part of an answer; NULL: empty, or null */
void report_json(struct admin *a, struct str json);         /* a value that the verb has written itself */
void report_none(struct admin *a, const char *text);        /* people see the text, and programs null */
void report_known(struct admin *a, bool is_known, int64_t value); /* the number, or else none: "-" */
/* report_field and report_text, or report_i64, in one. */
void report_labelled(struct admin *a, const char *label, const char *key, const char *value);
void report_counted(struct admin *a, const char *label, const char *key, uint64_t value);
/* A whole row, from the members of `object` that the keys of the columns name. */
void report_row(struct admin *a, const struct json *object);

/* For people only, between rows; no newline is added. */
/* Line feeds belong into the format: those of an argument are escaped (common/base/escape.h). */
void report_note(struct admin *a, const char *fmt, ...) PRINTF_LIKE(2, 3);
/* The same for a value that a client has chosen: control characters are shown as '?'. */
void report_note_str(struct admin *a, const char *label, struct str value);
/* For people only: a line for each member, sorted; `sign` precedes the value. Ends a table. */
void report_members(struct admin *a, const char *prefix, int name_width, const char *sign,
                    const struct json *object);
/* A change was made at `where`: a line, or {"at":where,"done":line} in an array that is the whole JSON value. */
void report_done(struct admin *a, const char *where, const char *fmt, ...) PRINTF_LIKE(3, 4);

/* Prints a line about the result on standard error, also with --json, so that no pipe takes it for data. Any thread. */
void report_notice(const char *fmt, ...) PRINTF_LIKE(1, 2);
/* Prints why the subcommand, or a part of it, has failed, on standard error. With --json the line is an object with
 * "error" and, once the subcommand is known, "command". */
void report_error(const struct admin *a, const char *fmt, ...) PRINTF_LIKE(2, 3);
/* The same for a text that names the subcommand itself, or is not about it. */
void report_plain_error(const struct admin *a, const char *text);
/* Prints the notice that a listing of `things` has ended at the limit which this option sets. */
void report_cut(const char *things, char letter);

/* Around a run of a verb. JSON is printed at the end; after a failure only if it has a value, since an empty list would
 * be taken for an answer. False: it was too large. */
void report_begin(struct admin *a);
bool report_end(struct admin *a, bool failed);

/* ---- JSON that is no table: the verb writes and prints it by itself ---- */

#define ADMIN_BODY_MAX (64u << 20)
#define ADMIN_OUT_MAX  (1u << 30) /* of an admin_out: it holds an export of all topics and groups */

struct admin_out {
    struct bld text;
    struct jw w;
};
void admin_out_begin(struct admin_out *o);
void admin_print_json(struct str json);    /* and a line feed */
void admin_out_print(struct admin_out *o); /* with a newline */
/* What was written so far, lent until bld_drop(&o->text); empty if it was too much. */
struct str admin_out_text(const struct admin_out *o);
/* With line breaks and indentation, as RocketMQ prints it. */
void admin_print_pretty(struct str json, FILE *to);
void admin_put_node(struct jw *w, const char *key, const struct json *node); /* nothing for NULL */
/* "2026-01-31 12:00:00,123"; "" for 0 and less. */
const char *admin_time(int64_t wall_ms, char text[32]);

#endif
