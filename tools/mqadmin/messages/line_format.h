/* line_format.h - prints a message by the format string of `tail --format`. */
#ifndef TOOLS_MQADMIN_LINE_FORMAT_H
#define TOOLS_MQADMIN_LINE_FORMAT_H

#include "client/message/wire.h"
#include "tools/mqadmin/cli/files.h"

#define LINE_FORMAT_FIELDS                                                                                 \
    "%v body, %k key, %T tag, %i id, %t topic, %b broker group, %q queue, %o offset, %d time, %D time in " \
    "ms, "                                                                                                 \
    "%{NAME} property, %%, \\n, \\t, \\\\"

/* Fails with ERR_INVALID if the format is empty or has an unknown field. */
int line_format_check(const char *format, struct err *err) MUSTCHECK;
/* Prints by a format that has passed the check, and adds no line feed. `body` is the inflated one. */
void line_format_print(const struct output *to, const char *format, const char *broker,
                       const struct stored *m, struct str body);

#endif
