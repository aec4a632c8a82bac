/* library.h - libledgermq for verbs. Its calls that change something are made here only, for dry_run.h to see. */
#ifndef TOOLS_MQADMIN_LIBRARY_H
#define TOOLS_MQADMIN_LIBRARY_H

#include "client/ledgermq.h"
#include "tools/mqadmin/cli/verb.h"

/* New options, with the key and the TLS that the verb was given. */
lmq_options *admin_options(const struct admin *a);
enum client_mode {
    CLIENT_PLAIN,
    CLIENT_TRACED,   /* It has enableMsgTrace. */
    CLIENT_BATCHING, /* Small messages that are sent within a millisecond share a request. */
};
/* With the nameservers that the verb was given. lmq_client_free(*out). */
int admin_start_client(struct admin *a, enum client_mode mode, lmq_client **out, struct err *err) MUSTCHECK;
/* A client and a producer of it. Both begin NULL, and are to be freed in any case. */
int admin_start_producer(struct admin *a, enum client_mode mode, lmq_client **client, lmq_producer **producer,
                         struct err *err) MUSTCHECK;
/* The library's error as one of ours. */
int admin_failed(const lmq_error *e, struct err *err);
/* As lmq_producer_send. In a dry run it succeeds, and *sent is zeroed. */
lmq_status admin_send(struct admin *a, lmq_producer *producer, lmq_message *m, lmq_send_result *sent,
                      lmq_error *e);
/* As lmq_producer_send_async. A dry run must not call it. */
lmq_status admin_send_async(const struct admin *a, lmq_producer *producer, const lmq_message *m,
                            lmq_send_callback callback, void *arg, lmq_error *e);
/* As lmq_producer_send_batch. A dry run must not call it. */
lmq_status admin_send_batch(const struct admin *a, lmq_producer *producer, lmq_message *const *messages,
                            size_t count, lmq_error *e);
/* Send what lmq_message_copy makes of a message that was found. */
struct stored;
int admin_send_copy(struct admin *a, const struct stored *found, lmq_send_result *sent,
                    struct err *err) MUSTCHECK;

#ifndef MQADMIN_LIBRARY_C
#pragma GCC poison lmq_producer_send lmq_producer_send_async lmq_producer_send_oneway lmq_producer_send_batch
#pragma GCC poison lmq_producer_send_in_transaction lmq_producer_recall lmq_puller_commit
#endif

#endif
