/* conditions.h - the options that choose messages, for `message find` and `group replay`. */
#ifndef TOOLS_MQADMIN_MESSAGES_CONDITIONS_H
#define TOOLS_MQADMIN_MESSAGES_CONDITIONS_H

#include "admin/messages/scan.h"
#include "tools/mqadmin/cli/verb.h"
#include "tools/mqadmin/messages/transfer.h"

/* A subcommand adds -b for one broker group. `text_kind` says whether the text may be a bare word. */
/* clang-format off */
#define MESSAGE_CONDITION_OPTIONS(text_kind)                                                                 \
    {'x', "text", text_kind, "part of the body or of a property's value; a to z match A to Z"},              \
    {'f', "field", OPT_VALUE, "PATH=VALUE in a JSON body, such as order.id=7, items.sku=A1 or items[0].sku=A1"}, \
    {'q', "sql", OPT_VALUE, "SQL92 condition on the properties"},                                            \
    {'k', "key", OPT_VALUE, "one of its keys"},                                                              \
    {'I', "id", OPT_VALUE, "the id that its sender or a broker gave it"},                                    \
    {'T', "tag", OPT_VALUE | LIST_TAGS, "with these tags only: \"a || b\""},                                 \
    {'s', "since", OPT_VALUE, "stored at or after this time (beginning)"},                                   \
    {'e', "until", OPT_VALUE, "stored at or before this time (end)"},                                        \
    {'i', "queueId", OPT_VALUE, "of this physical queue only"},                                              \
    CHARSET_OPTION
/* clang-format on */

/* Reads those options, and -b, into a filter from scan_everything. The caller passes the text, which may be NULL. An id
 * becomes the filter's key. Call content_free(filter->content) in any case. */
int conditions_read(const struct admin *a, const char *text, struct scan_filter *filter,
                    struct err *err) MUSTCHECK;

#endif
