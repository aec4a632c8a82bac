/*
 * transactions.h - finds a transaction by any of its ids.
 *
 * A transaction is named by the offset message id of its half message. The id of the message that came of it, or of a
 * copy in a retry or dead-letter topic, will do as well, because each knows its half. So will the id that its sender
 * made, which is all that a Java program learns (msgId, transactionId).
 */
#ifndef ADMIN_MESSAGES_TRANSACTIONS_H
#define ADMIN_MESSAGES_TRANSACTIONS_H

#include "admin/messages/find.h"

/* What a half message says. */
struct half_facts {
    uint64_t position, queue_offset;
    int64_t queue_id, store_ms;
    char id[OFFSET_ID_MAX + 1], topic[256], group[256], name[256]; /* The sender has made `name`. */
};

/* Copies the offset message id for `id`. Of several half messages with one sender's id, it takes the newest. */
int transactions_offset_id(struct site site, const char *id, char out[OFFSET_ID_MAX + 1],
                           struct err *err) MUSTCHECK;
/* Reads the half message, which must still be stored, and its TRANSACTION_STATUS. json_free(*status) after success. */
int transactions_load(struct site site, const char *id, struct route_broker *broker, struct half_facts *half,
                      struct json_doc **status, struct err *err) MUSTCHECK;

struct transaction {
    struct route_broker broker;
    bool is_open; /* It is undecided or given up, and `facts` is its row as in waiting.h. */
    /* It has at least state, topic, producerGroup, msgId, offsetMsgId, commitLogOffset and tranStateTableOffset. */
    struct json_doc *facts;
};

/* Looks among the open transactions of these groups, and then for one that has ended. With a topic, an open one is
 * found with the rights of that topic alone. ERR_INVALID lists several open ones that have this id.
 * json_free(out->facts) after success. */
int transactions_find(struct site site, const struct route *groups, const char *topic, const char *id,
                      struct transaction *out, struct err *err) MUSTCHECK;

#endif
