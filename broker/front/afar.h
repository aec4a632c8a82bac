/*
 * afar.h - consumers that are connected to other replicas, but not to the leader.
 *
 * Consumers send heartbeats to every replica, but 30 s apart. So a leader that has just started knows nothing of them,
 * while they go on pulling. It asks the others (CONSUMERS_THERE, by around.h), and each answers with what it knows:
 *
 *   {"replica":2,"broadcasting":false,"consumeType":"...","members":{"id":language},"subscriptions":[SubscriptionData]}
 *
 * Loop thread.
 */
#ifndef BROKER_FRONT_AFAR_H
#define BROKER_FRONT_AFAR_H

#include "broker/front/around.h"
#include "broker/front/clients.h"

/* `afar` is a table of its own, to be freed with clients_free. It has the group if any member is not connected here,
 * and only those members. */
typedef void (*afar_fn)(void *ctx, struct clients *afar);
/* `fn` is called once, from within or later. */
void afar_find(const struct front *f, struct str group, afar_fn fn, void *ctx);

/* Send a request to a member of such a table, through its replica (handle_ask.c). `fn` gets the answer or NULL, and
 * returns false. */
void afar_ask(const struct front *f, struct str group, const struct client *member, struct remoting_out *out,
              struct str body, uint32_t timeout_ms, around_fn fn, void *ctx);
/* The same for a one-way request. */
void afar_tell(const struct front *f, struct str group, const struct client *member, struct remoting_out *out,
               struct str body);

/* For elsewhere.c: the leader asks us. */
void afar_answer(struct request *req);

#endif
