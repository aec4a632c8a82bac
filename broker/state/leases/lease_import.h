/* lease_import.h - takes over the leases that RocketMQ has given out, during a migration. For apply; loop thread. */
#ifndef BROKER_STATE_LEASES_LEASE_IMPORT_H
#define BROKER_STATE_LEASES_LEASE_IMPORT_H

#include "broker/state/leases/leases.h"

struct topic_rec;

/* Returns true if so many more lease queues and leases fit into the table. */
bool leases_have_room(const struct state *s, uint32_t queues, uint32_t leases);
/* Adds a lease without a FIFO key behind the queue's other leases, at the lease time `time_ms`. There must be room for
 * it. It does nothing if the lease exists, or if the cursor has not passed the message, which is delivered anew. */
void lease_import(struct state *s, struct topic_rec *t, struct str group, uint32_t queue_id,
                  const struct lease *lease, uint64_t time_ms);

#endif
