/*
 * identity.h - the replicated table that says to which cluster this group belongs. It is empty below LEVEL_IDENTITY.
 * Loop thread.
 */
#ifndef BROKER_STATE_CATALOGUE_IDENTITY_H
#define BROKER_STATE_CATALOGUE_IDENTITY_H

#include <stdbool.h>
#include <stdint.h>

#define IDENTITY_NAMESERVERS_MAX 128u /* Beyond this, the oldest is forgotten. */

struct state;

struct cluster_identity {
    uint64_t id;              /* 0: none yet */
    uint64_t chosen_ms;       /* when a group chose the id; 0 if an operator did */
    uint64_t confirmed_epoch; /* The other members have accepted this history of the group. */
    uint64_t other_epoch;     /* A later history of the group has spoken in its name; or 0. */
    bool is_newcomer;         /* The catalogue has begun, and no member has confirmed that yet. */
    bool is_id_provisional;   /* The group has been unconfirmed ever since it got the id. */
    /* The checksums of the addresses of the nameservers that have routed clients to this group. */
    uint32_t nameservers[IDENTITY_NAMESERVERS_MAX], nameserver_count;
    bool is_unsaved; /* The checkpoint lacks a change. */
};

const struct cluster_identity *state_identity(const struct state *s);
bool state_identity_has_nameserver(const struct state *s, uint32_t checksum);
/* Returns the author that names this history of the group in its catalogue, or 0 if it has no catalogue. */
uint64_t state_catalogue_author(const struct state *s);
/* Returns true if the group may be a drill: it is new to the catalogue, was restored or promoted, or has only new
 * nameservers, and the other members have not accepted it since. */
bool state_catalogue_is_unconfirmed(const struct state *s);

#endif
