/*
 * tally_table.h - the counts of one client, until a broker has them. Any thread adds; one thread, the reporter, takes.
 *
 * A row that has changed waits for a report, for as long as the cluster is away. Once it has been reported and its
 * minute is over, it is forgotten. If more is counted for that minute, as when a spool is replayed, a new row with a
 * new number begins at 0; the reader adds the two.
 */
#ifndef CLIENT_TALLY_TABLE_H
#define CLIENT_TALLY_TABLE_H

#include "client/telemetry/tally_record.h"

#define TALLY_ROWS_MAX 16384u /* what needs one more is `uncounted` */
#define TALLY_IDLE     UINT64_MAX

struct tally_table;

struct tally_table *tally_table_new(void);
void tally_table_free(struct tally_table *t);
/* Count one. Never waits for the reporter's send. */
void tally_table_add(struct tally_table *t, const struct tally_subject *about, enum tally_count what);
void tally_table_close(struct tally_table *t); /* ends tally_table_wait */

/* ---- the reporter ---- */

/* Wait until due_ms on the monotonic clock; TALLY_IDLE: until a row has changed. False: the table is closed. */
bool tally_table_wait(struct tally_table *t, uint64_t due_ms);
/* Write a report with up to TALLY_REPORT_ROWS changed rows, and return their number. This sets head->uncounted. It sets
 * head->next_ms to 0 when the report leaves nothing untold, and is either empty or the `last`. */
uint32_t tally_table_take(struct tally_table *t, struct tally_head *head, bool last, struct jw *w);
/* After each take. Rows of a report that was not `stored` count as changed again. */
void tally_table_done(struct tally_table *t, bool stored, int64_t now_minute);

#endif
