/*
 * guard.h - with authenticationEnabled, decides whether a request reaches its handler. Its row in requests.def says
 * who may send it.
 *
 * A nameserver has no users. It knows brokers by the cluster's key, and lets a registered broker judge what operators
 * send (JUDGE_REQUEST, docs/internals/formats/remoting.md). So RocketMQ's mqadmin needs only the keys that it has for
 * brokers. When no broker gives a verdict, the request is refused: with code 14 if one may do so later. Loop thread.
 */
#ifndef NAMESERVER_GUARD_H
#define NAMESERVER_GUARD_H

#include <sys/queue.h>

#include "common/rpc/dispatch.h"
#include "common/rpc/lines.h"
#include "nameserver/settings.h"
#include "routes/routes.h"

/* The flags of a row. One without any is refused to everybody. */
enum sender { BY_ANYBODY = 1, BY_BROKERS = 2, BY_OPERATORS = 4 };

#define GUARD_WAITING_MAX      256u /* requests that wait for a verdict ... */
#define GUARD_CONN_WAITING_MAX 16u  /* ... and those of one connection */
#define GUARD_FRAME_MAX_BYTES \
    (128u * 1024)            /* of such a request: twice the longest value of the key-value table */
#define GUARD_ASKED_MAX 3u   /* brokers that are asked about one request, one after the other ... */
#define GUARD_ASK_MS    800u /* ... each for so long. Java's mqadmin waits 3 s for some answers */

struct guard {
    const struct settings *settings;
    const struct routes *routes;
    struct audit *audit; /* may be NULL */
    /* Made by guard_open. */
    struct cluster_key *key;
    struct lines lines;
    LIST_HEAD(, waiting) waiting;
    uint64_t refused; /* with aclPermissive: would have been */
    bool closed;
};

/* The first three members are set. Errors: those of cluster_key_new; ERR_INVALID when the key is needed and not set. */
int guard_open(struct guard *g, struct loop *loop, struct err *err) MUSTCHECK;
/* What still waits is refused. Zeroed memory is allowed. */
void guard_close(struct guard *g);
/* For the `run` hook of the dispatch: calls the row's handler now or later, or refuses the request. Either way the
 * audit trail is told. */
void guard_run(struct guard *g, struct request *req, const struct dispatch_row *row);
/* Call it now and then: closes the connections to brokers that have not been asked for a while. */
void guard_hang_up(struct guard *g);
/* The cluster's key, with the errors of guard_open. *out is NULL without one. */
int guard_read_key(const struct settings *s, struct cluster_key **out, struct err *err) MUSTCHECK;

#endif
