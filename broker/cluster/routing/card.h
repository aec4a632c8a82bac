/* card.h - who a replica is and where clients reach it, and the JSON of that (docs/internals/formats/routing.md).
 * Pure. */
#ifndef BROKER_ROUTING_CARD_H
#define BROKER_ROUTING_CARD_H

#include "common/json/json.h"

/* The texts are lent. */
struct card {
    struct str cluster, broker; /* `broker` is the name of its group */
    struct str address;         /* brokerIP1:listenPort */
    struct str listeners;       /* advertisedListeners; may be empty */
    struct str grpc;            /* its address for gRPC clients; may be empty */
    /* tells two groups of one name apart (broker/cluster/registration/register.h); 0: not known */
    uint32_t mark;
    uint32_t id; /* its number + 1; 0: not known */
};

void card_write(struct jw *w, const struct card *card);
/* ERR_INVALID: a name or an address cannot stand in a route. */
int card_check(const struct card *card, struct err *err) MUSTCHECK;
/* The texts stay those of the node. ERR_INVALID: as above, or a number is out of range. */
int card_read(const struct json *node, struct card *card, struct err *err) MUSTCHECK;
/* Whether `card` is the replica that `wanted` means. What `wanted` does not know fits any. */
bool card_fits(const struct card *card, const struct card *wanted);

#endif
