/* spare.c - decides who gets a spare assignment, and lists the other replicas for it; see spare.h. */
#include "broker/protocols/grpc/consume/spare.h"

#include "broker/protocols/grpc/consume/internal.h"

/* Only Java gains from a spare: Go's SDK drops all assignments when it cannot ask for them. The session's client type
 * is not checked, because a client that has just reconnected may ask before it has sent its settings. */
static bool gets_spare(struct call *call, struct str group_name)
{
    const struct front *front = call->gateway->front;
    if (front->stopped || call->session->ended || call->session->language != LANG_JAVA)
        return false;
    /* That release never consumes what a withdrawn assignment has received, and those leases would be renewed. */
    if (strcmp(call->session->version, "5.0.0") == 0)
        return false;
    return !consumer_is_lite(call, group_name) &&
           loop_now_ms(front->loop) < consumer_of(call->session)->active_ms + SPARE_IDLE_MS;
}

/* Returns the endpoints without `own`, or NULL unless that is one of several. */
static Mq__Endpoints *without(struct arena *arena, const Mq__Endpoints *all, const Mq__Address *own)
{
    Mq__Endpoints *others = arena_message(arena, &mq__endpoints__descriptor);
    others->scheme = all->scheme;
    others->addresses = (Mq__Address **)arena_new(arena, all->n_addresses, sizeof(Mq__Address *));
    for (size_t i = 0; i < all->n_addresses; i++)
        if (all->addresses[i]->port != own->port || strcmp(all->addresses[i]->host, own->host) != 0)
            others->addresses[others->n_addresses++] = all->addresses[i];
    return others->n_addresses > 0 && others->n_addresses < all->n_addresses ? others : NULL;
}

/* QueryAssignment uses the connection of the usual assignments, so this is the replica that the spare must avoid. That
 * fails with several broker groups: the SDK asks them in turn, and none knows which replica it uses in the others. */
Mq__Broker *spare_broker(struct call *call, const struct route *route, struct str group_name)
{
    if (route->count != 1 || !route->own_address || !gets_spare(call, group_name))
        return NULL;
    Mq__Broker *spare = arena_new(&call->arena, 1, sizeof *spare);
    *spare = *route->groups[0].broker;
    spare->endpoints = without(&call->arena, spare->endpoints, route->own_address);
    return spare->endpoints ? spare : NULL;
}
