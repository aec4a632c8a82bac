/*
 * tally.h - a client with enableReconciliation counts what only it can know, for `mqadmin reconcile`
 * (docs/operate/consumer-lag.md).
 *
 *   producers, consumers --> tally.c --> tally_table.c --> tally_reporter.c --> TOPIC_TALLIES
 *
 * A message counts in the minute of its born time, whenever the thing happens. The reporter sends through the carrier
 * (trace.h), which counts nothing and has no spool.
 */
#ifndef CLIENT_TALLY_H
#define CLIENT_TALLY_H

#include "client/message/item.h"
#include "client/state/consumer.h"
#include "client/telemetry/tally_record.h"

/* ---- tally.c: any thread; they do nothing without enableReconciliation ---- */

/* Before a new message is sent: sets SYS_COUNTED, by which an audit knows that some report must mention it. */
void tally_mark(const struct lmq_client *c, struct send_fields *f, struct str body);
/* Count a message, or each one of a batch, if it has that mark. */
void tally_sent(const struct lmq_client *c, const struct send_fields *f, struct str body,
                enum tally_count what);
void tally_received(const struct lmq_consumer *c, const struct item *i, enum tally_count what);

/* ---- tally_reporter.c ---- */

/* Sets c->tallies and c->reporter. c->carrier is there until after tally_reporter_stop. */
lmq_status tally_reporter_start(struct lmq_client *c, lmq_error *error);
/* Reports what is left, and gives up when one send has failed. Does nothing when there is no reporter. */
void tally_reporter_stop(struct lmq_client *c);

#endif
