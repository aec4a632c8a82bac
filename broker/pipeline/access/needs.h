/*
 * needs.h - what a request asks to do, in the terms of rules: "Sub on Topic:orders, and Sub on Group:billing".
 *
 * common/protocol/requests.def says it for each request code. An unknown code is for Super users only. Pure functions;
 * any thread.
 */
#ifndef BROKER_ACCESS_NEEDS_H
#define BROKER_ACCESS_NEEDS_H

#include "common/auth/rules.h"
#include "common/protocol/internal_names.h"
#include "common/protocol/message.h"
#include "common/protocol/remoting.h"

struct need {
    enum resource_type type;
    struct str name;  /* valid for its type. Empty: all topics, all groups, or this cluster */
    uint32_t actions; /* one of them is enough */
    bool reads;       /* the answer has messages of the topic, not only figures */
};

/* False ends the walk. The need is lent. */
typedef bool (*need_fn)(void *arg, const struct need *need);

/* Call `fn` with each need of the request; there may be none. 0: `fn` took them all. ERR_NO_PERMISSION: it ended the
 * walk. Else it cannot be said what the request needs, and `err` says why: the code is SUPER_ONLY, the body is
 * malformed, a name is missing or invalid. Allocates only for a request with names in its body. */
int needs_each(const struct remoting_cmd *cmd, need_fn fn, void *arg, struct err *err) MUSTCHECK;

/* Some requests name a message by its position in the log, so its topic is known only when the message has been read.
 * This is what such a request needs in addition; the name lies in `m`. */
struct need needs_of_message(int32_t code, const struct message *m);

/* Returns who may meet this need if its name is internal, and else OPEN_BY_RULES. `own` may be NULL. */
enum internal_access needs_internal_access(const struct need *need, const struct own_topics *own);
/* Returns true if the request uses a group in a way that is open to nobody; `why` then names the group. */
bool needs_closed_group(const struct remoting_cmd *cmd, struct err *why);

/* The code asks for routes or for the state of a replica, which clients and operators need most when the group has no
 * leader. So it is allowed even by a table of accounts that may be outdated. */
bool needs_no_leader(int32_t code);
/* With authenticationEnabled alone a Normal user may send every code but these: those without NEEDS, and those that
 * change the cluster. */
bool needs_super_without_rules(int32_t code);

/* What the cluster's own key (common/auth/cluster_key.h) has to do with a request code. */
enum cluster_key_use {
    CLUSTER_KEY_USELESS,
    CLUSTER_KEY_SUFFICES, /* brokers ask this, and users do, too */
    CLUSTER_KEY_NEEDED,   /* no user may send it, not even a Super user: it makes a broker call an address */
};
enum cluster_key_use needs_cluster_key(int32_t code);

#endif
