/*
 * sources.h - whom a client asks for routes: the nameservers of namesrvAddr, then the brokers of brokerAddr and those
 * that routes have named.
 *
 * The nameservers may change at any time. One that is taken off the list is closed at once: what waits for its answer
 * ends with ERR_CLOSED, and its struct source lives until those callbacks have returned. Keep no pointer to a source
 * for longer than a request to it is under way. Client's thread, except sources_new.
 */
#ifndef CLIENT_SOURCES_H
#define CLIENT_SOURCES_H

#include "client/ledgermq.h"
#include "client/route/route.h"
#include "client/rpc/line.h"
#include "common/rpc/caller.h"

#define SOURCE_TIMEOUT_MS  1000u /* for connecting, and for an answer */
#define SOURCE_BROKERS_MAX 64u

struct source {
    char address[ADDRESS_MAX];
    struct caller *caller;
    bool namesrv;      /* it stands in namesrvAddr */
    bool is_broker;    /* as far as we know; brokers may stand there too */
    uint32_t failures; /* the last questions about routes that got no answer */
    const char *cause; /* of the last of them; a static text */
    struct lmq_client *client;
};

/* Where somebody stands who asks the sources one after the other. All zero: at the beginning. */
struct source_round {
    uint32_t tried, first, edition;
};

/* Makes c->sources from c->options, before the client's thread runs. Waits up to NAMESRV_FIRST_MS for a file, DNS or
 * HTTP. LMQ_INVALID names what is wrong with the options. */
lmq_status sources_new(struct lmq_client *c, lmq_error *error);
/* From now on the list is followed, and the alarm of common/rpc/namesrv_alarm.h raised when it is due. */
void sources_start(struct lmq_client *c);
/* Requests that are under way end inside. */
void sources_free(struct lmq_client *c);
/* The next one to ask, with a caller; NULL: all were asked. Nameservers come first, from the one that answered last.
 * When the list has changed meanwhile, the round begins again. */
struct source *sources_next(struct lmq_client *c, struct source_round *round);
/* This nameserver has answered: the next rounds begin with it. */
void sources_prefer(struct lmq_client *c, const struct source *s);
/* The brokers of this route are asked too, as long as fewer than SOURCE_BROKERS_MAX are known. Returns how many are. */
uint32_t sources_add_route(struct lmq_client *c, const struct route *r);
uint32_t sources_namesrv_count(const struct lmq_client *c);

#endif
