/*
 * audit_values.h - what a client has sent, as members of a line of the audit trail. Pure.
 *
 * None of it is trusted: texts are cut, and a line has a limit. It may hold secrets: the value of a field, member or
 * setting whose name speaks of one is hidden, and a body that cannot be taken apart is not shown at all.
 */
#ifndef COMMON_AUDIT_VALUES_H
#define COMMON_AUDIT_VALUES_H

#include "common/json/json.h"
#include "common/protocol/remoting.h"

#define AUDIT_TEXT_MAX_BYTES 512u /* of one name or value; a longer one is cut, and ends in "..." */

void audit_put_text(struct jw *w, const char *key, struct str text);
/* Writes "fields", "bodyBytes" and, if asked for, "body". Once the line has max_bytes the rest is left out, and "cut"
 * is true. The line may then be longer by one name and one value at each level. */
void audit_put_values(struct jw *w, const struct remoting_cmd *cmd, bool with_body, size_t max_bytes);

#endif
