/*
 * id_chooser.h - records the cluster's id on a leader that no other group has given one.
 *
 * Members agree on one id later, but a group would become a stranger to a cluster that it has not met yet. So it waits
 * until every other group that a nameserver knows is a member or has been pulled. An upgraded member does not wait.
 * Loop thread.
 */
#ifndef BROKER_CLUSTER_ID_CHOOSER_H
#define BROKER_CLUSTER_ID_CHOOSER_H

#include "broker/cluster/catalogue/peers.h"

struct id_chooser *id_chooser_new(const struct front *f, const struct peers *peers);
void id_chooser_stop(struct id_chooser *c);
/* Call it after id_chooser_stop. */
void id_chooser_free(struct id_chooser *c);
/* Call this regularly, and after each round of the exchange. `has_searched` says that a round has ended. */
void id_chooser_look(struct id_chooser *c, bool has_searched);

#endif
