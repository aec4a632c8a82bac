/*
 * audit.h - the audit log: changes.jsonl in the console's directory, one plan as JSON in each line (proposal_write).
 * The line's first member is formatVersion, which callers do not get to see.
 *
 * A change has two lines with one id. The first is on the disk before any broker is told; it has the values before and
 * the result "unknown", which is the truth if the console dies then. The second has the outcome. A file that has
 * reached half of max_bytes becomes changes.1.jsonl, and the one before it goes.
 *
 * Any thread. audit_append and audit_read wait for the disk; the others never do, not even for a thread that does.
 */
#ifndef CONSOLE_PLANS_AUDIT_H
#define CONSOLE_PLANS_AUDIT_H

#include "console/plans/proposal.h"

#define AUDIT_CHANGES_MAX 1000u /* the newest so many can be listed and undone */

struct audit;
/* ERR_LOCKED: another console has this directory. ERR_VERSION: a newer one has written a line. Other lines that cannot
 * be read are passed over. */
int audit_open(const char *dir, uint64_t max_bytes, struct audit **out, struct err *err) MUSTCHECK;
void audit_close(struct audit *a); /* NULL is allowed */

int audit_append(struct audit *a, const struct proposal *p, struct err *err) MUSTCHECK;
/* The last line of a change, or ERR_NOT_FOUND. buf_unref(*out). */
int audit_read(struct audit *a, const char *id, struct buf **out, struct err *err) MUSTCHECK;
bool audit_has(struct audit *a, const char *id);
/* An array of up to `limit` summaries, newest first, without the `after` newest. Returns how many there are in all. */
uint32_t audit_write_summaries(struct audit *a, struct jw *w, uint32_t after, uint32_t limit);

#endif
