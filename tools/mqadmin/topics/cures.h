/* cures.h - the cures of a diagnosis (admin/stats/summary.h) for a terminal: a sentence, and a command to paste. */
#ifndef TOOLS_MQADMIN_CURES_H
#define TOOLS_MQADMIN_CURES_H

#include "admin/stats/summary.h"
#include "tools/mqadmin/cli/verb.h"

/* Both are for one reading. `b` is the broker group of its worst queue, or NULL when it has none. `id` is that of
 * the message which the queue waits for, or empty. */

/* For people only: lines below a row. A command that would change something ends with --dry-run. */
void cures_note(struct admin *a, const struct summary *s, const struct route_broker *b, struct str id);
/* The next value of the report: [{"cure", "text", "command"}], where a command may be null. */
void cures_report(struct admin *a, const struct summary *s, const struct route_broker *b, struct str id);

#endif
