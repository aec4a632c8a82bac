/*
 * nameserver.h - one name server: what its request handlers share, and its life. Everything runs on one loop
 * thread, except writing the key-value file.
 */
#ifndef NAMESERVER_NAMESERVER_H
#define NAMESERVER_NAMESERVER_H

#include "common/http/http.h"
#include "common/net/addr.h"
#include "common/rpc/dispatch.h"
#include "nameserver/guard.h"
#include "nameserver/kv_store.h"
#include "nameserver/settings.h"
#include "nameserver/strangers.h"
#include "routes/routes.h"

#define BODY_MAX_BYTES        (15u * 1024 * 1024) /* of one answer: it fits into a frame */
#define ORDER_TOPIC_NAMESPACE "ORDER_TOPIC_CONFIG"
#define RETIRED_NAMESPACE     "LEDGERMQ_RETIRED" /* It has a key for each name of retirements.h. */

/* A port on which we listen; its connections have it as their user. The first one has no name. */
struct door {
    struct nameserver *ns;
    struct str name; /* of the settings' text */
    struct listener *listener;
};

struct nameserver {
    struct conf *conf; /* of `settings` */
    struct settings *settings;
    struct loop *loop;
    struct worker *worker; /* writes the key-value file */
    struct routes *routes;
    struct clusters *clusters;
    struct strangers strangers;
    struct kv_store *kv;
    uint32_t retirement_writes; /* that retirements.c has under way */
    struct dispatch dispatch;
    struct audit *audit; /* NULL: switched off */
    struct guard guard;
    struct credentials *credentials; /* of the guard's calls to brokers; NULL: plain */
    struct door doors[1 + ADDR_LIST_MAX];
    uint32_t door_count;
    struct tls *tls;             /* of all doors; NULL: disabled */
    struct net_threads *threads; /* of all doors; the loop owns them */
    struct http *http;           /* NULL without httpPort */
    struct timer scan;
    uint64_t scan_due_ms, slept_ms; /* see nameserver_now_ms */
    uint64_t started_ms;
    bool stopping;
};

/* Build everything and listen. `conf` is the table of settings.c bound to a struct settings and must outlive the
 * nameserver. On failure nothing is left, and err says what is wrong. */
int nameserver_new(struct conf *conf, struct nameserver **out, struct err *err) MUSTCHECK;
/* Serve until SIGTERM or SIGINT. */
void nameserver_run(struct nameserver *ns);
void nameserver_free(struct nameserver *ns);
uint16_t nameserver_port(const struct nameserver *ns);
/* For handlers: the name of the listener by which the client came; routes.h says what it is for. */
static inline struct str came_by(const struct request *req)
{
    const struct door *door = conn_user(req->conn);
    return door->name;
}
/* The time by which brokers are silent. It stands still while this process does (stopped, or its machine): what brokers
 * said meanwhile is not read yet, and they must not be forgotten for that. Nor is it news when it is read: until the
 * next scan the time is that at which the scan was due. */
static inline uint64_t nameserver_now_ms(const struct nameserver *ns)
{
    uint64_t now_ms = loop_now_ms(ns->loop);
    return (now_ms < ns->scan_due_ms ? now_ms : ns->scan_due_ms) - ns->slept_ms;
}

#define NAMESERVER_RETURN_MS 1000u /* Running brokers register within this time after a start. */

/* Returns true while groups that were running before this nameserver started may still be to come. */
static inline bool nameserver_is_early(const struct nameserver *ns)
{
    return loop_now_ms(ns->loop) < ns->started_ms + NAMESERVER_RETURN_MS;
}

/* health.c: the HTTP port, when there is one. */
int health_open(struct nameserver *ns, struct err *err) MUSTCHECK;
/* Appends the text of /metrics. `user` is the nameserver. */
void health_print_metrics(void *user, struct bld *out);

#endif
