/*
 * forming.h - a replica whose store is new, and no leader: for whom does it wait?
 *
 * A new group begins when its replicas have told each other that all their stores are new (dledger/core/join.c). Until
 * then nothing can be sent, and the person who waits wants to know which machine is missing. The same holds for a
 * replica whose disk was lost: it counts again when the others are there. Loop thread.
 */
#ifndef BROKER_FRONT_FORMING_H
#define BROKER_FRONT_FORMING_H

#include "broker/pipeline/config/settings.h"
#include "dledger/node.h"

#define FORMING_TEXT_MAX 512u

/* True when this replica's store is new, there is no leader, and somebody of dLegerPeers cannot be reached. Then `text`
 * names them: "n1 at 192.0.2.11:40911, n2 at 192.0.2.12:40911" (cut off when it is longer). Never with
 * dLegerJoin: such a replica waits for a leader to call it. */
bool forming_waits_for(const struct settings *settings, struct dl_node *node, struct dl_transport *transport,
                       char text[FORMING_TEXT_MAX]);

/* True when this replica has entries but no vote, and knows no leader that could admit it. If that lasts it takes an
 * operator, and `text` has what he needs to decide. */
bool forming_is_stalled(struct dl_node *node, char text[FORMING_TEXT_MAX]);

#endif
