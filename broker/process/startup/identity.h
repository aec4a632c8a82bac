/*
 * identity.h - who this broker is, by its settings and its machine: name, address, id and first list of members. For
 * broker.c, before anything is opened.
 */
#ifndef BROKER_IDENTITY_H
#define BROKER_IDENTITY_H

#include "broker/pipeline/context/context.h"

struct conf;

struct identity {
    struct dl_members first;   /* as dLegerPeers says; the log may have a later list */
    dl_peer_t self, preferred; /* dLegerSelfId; preferredLeaderId or DL_NOBODY */
    struct in_addr own_ip;     /* brokerIP1, as far as IPv4 can say it (own_address.h) */
};

/* Reads `conf`, the table behind f->settings. Fills `id`, which must be all zero, f->store_host, f->address, and
 * brokerName if it is not set. ERR_INVALID names the setting that is wrong. */
int identity_read(struct front *f, struct conf *conf, struct identity *id, struct err *err) MUSTCHECK;
/* Call this once the store is locked and its state is open, before any part has used the name. Without brokerName it
 * takes the name that the store has, so that a new host name changes nothing. It waits for the disk. */
void identity_keep_name(struct conf *conf, const struct state *state);

#endif
