/* transfer.h - what exportMessages shares with the verbs for dead letters. */
#ifndef TOOLS_MQADMIN_TRANSFER_H
#define TOOLS_MQADMIN_TRANSFER_H

#include "admin/messages/scan.h"
#include "tools/mqadmin/cli/verb.h"

/* The options for transfer_filter; `stored` is the word for what happened at that time. */
#define FILTER_OPTIONS(stored)                                               \
    {'s', "subExpression", OPT_VALUE, "with these tags only: \"a || b\""},   \
        {'b', "beginTimestamp", OPT_VALUE, stored " at or after this time"}, \
        {'e', "endTimestamp", OPT_VALUE, stored " before this time"}

int transfer_filter(const struct admin *a, const char *topic, struct scan_filter *out,
                    struct err *err) MUSTCHECK;
/* Write all that the scan finds to the file -o, and print how many `things` that were. */
int transfer_export(struct admin *a, struct scan *scan, const char *things, struct err *err) MUSTCHECK;

#endif
