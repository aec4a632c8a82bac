/* transfer.h - what exportMessages and importMessages share with tail, produce and the verbs for dead letters. */
#ifndef TOOLS_MQADMIN_TRANSFER_H
#define TOOLS_MQADMIN_TRANSFER_H

#include "admin/messages/jsonl.h"
#include "admin/messages/overwrite_guard.h"
#include "admin/messages/scan.h"
#include "client/ledgermq.h"
#include "tools/mqadmin/cli/files.h"

#define CHARSET_OPTION \
    {'E', "charset", OPT_VALUE, "charset of bodies, keys, tags and properties, such as GBK (UTF-8)"}

/* The options for transfer_filter; `stored` is the word for what happened at that time. */
#define FILTER_OPTIONS(stored)                                                         \
    {'s', "subExpression", OPT_VALUE | LIST_TAGS, "with these tags only: \"a || b\""}, \
        {'b', "beginTimestamp", OPT_VALUE, stored " at or after this time"},           \
        {'e', "endTimestamp", OPT_VALUE, stored " before this time"}, CHARSET_OPTION

/* Opens the charset that this option names. It stays open until the process ends. */
int transfer_charset(const struct admin *a, char letter, struct charset **out, struct err *err) MUSTCHECK;
int transfer_filter(const struct admin *a, const char *topic, struct scan_filter *out,
                    struct err *err) MUSTCHECK;
/* Prints how many `things` were `done`, which is also the key in JSON. */
void transfer_report_count(struct admin *a, int64_t messages, const char *things, const char *done);
/* Writes a message as a JSON line. logical_id is -1 unless its topic is static. */
void transfer_write(const struct output *to, const char *broker, const struct stored *m,
                    struct charset *charset, int64_t logical_id);

/* Reads a JSON line, and checks that it may be sent to `topic`. Call jsonl_release in any case. */
int transfer_read(struct str text, const char *topic, const struct overwrite_guard *guard, struct jsonl *out,
                  struct err *err) MUSTCHECK;
/* Returns the queue that takes all lines which come from this line's queue. */
lmq_queue transfer_queue_of(const struct jsonl *l, const struct route *route,
                            const struct static_mapping *mapping);

/* Returns the sharding key, or else the keys. */
struct str transfer_key_of(const struct stored *m);
/* Reads the option -K, which JSON lines cannot have. *out is NULL without it. */
int transfer_key_separator(const struct admin *a, bool is_json, const char **out, struct err *err) MUSTCHECK;

#endif
