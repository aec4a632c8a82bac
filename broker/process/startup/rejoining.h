/*
 * rejoining.h - a broker that starts after `mqrecover rejoin` behaves as with dLegerJoin=true, and removes the note
 * that says so (recovery_notes.h) once it has joined its group. For broker.c; loop thread.
 */
#ifndef BROKER_REJOINING_H
#define BROKER_REJOINING_H

#include "broker/pipeline/config/settings.h"
#include "dledger/node.h"

struct rejoining {
    struct job removal;
    struct settings *settings; /* NULL: the store has no such note. */
    bool own_join, own_trust;  /* as the operator has set them */
    struct timer look;
    struct dl_node *node; /* NULL: the timer is not in use. */
    struct worker *worker;
};

/* Reads the note, and overrides dLegerJoin and trustEmptyStore in memory if it asks for that. `r` is all zero. Blocks.
 * Fails for a store that an interrupted mqrecover has left. */
int rejoining_open(struct rejoining *r, struct settings *settings, struct err *err) MUSTCHECK;
/* Waits for the replica to join. The note is then removed on `worker`, which must end before `r` does. */
void rejoining_watch(struct rejoining *r, struct loop *loop, struct dl_node *node, struct worker *worker);
/* Stops waiting, and gives the settings their own values back. */
void rejoining_close(struct rejoining *r);

#endif
