/*
 * renewal_history.h - works out how long a lease must last that a gRPC push consumer has received with auto_renew, and
 * tells pop_history.h, whose rules B23 and B24 then hold for that time. The rule (tests/sim/README.md):
 *
 *   B34 Such a lease lasts until renewMaxTimeMillis is over, as long as both of these hold:
 *       - The delivering replica can reach a leader that commits. The lease lasts 30 s from its delivery. Whenever
 *         such a leader was reachable for 8 s in a row, it lasts another 12 s.
 *       - That replica can learn that the consumer is there. The lease lasts 15 s from its delivery. Whenever the
 *         consumer was connected for 2 s to it, or to a replica that it can reach, it lasts another 10 s.
 *
 * The checker looks at the simulated network and processes twice a second, and at nothing in broker/protocols/grpc.
 */
#ifndef TESTS_SIM_RENEWAL_HISTORY_H
#define TESTS_SIM_RENEWAL_HISTORY_H

#include "tests/sim/checks/pop_history.h"

#define RENEWAL_CONSUMERS  3u
#define RENEWAL_INITIAL_MS 15000u /* Such a lease surely lasts so long. */

struct renewal_history *renewal_history_new(struct world *w, struct pop_history *pops);
/* Records that the consumer has got a response now, over the connection with this number to this replica. */
void renewal_history_answered(struct renewal_history *h, uint32_t consumer, uint64_t connection,
                              struct replica *r);
/* Records that the consumer's connection has ended. */
void renewal_history_disconnected(struct renewal_history *h, uint32_t consumer);
/* Records a delivery in that response, to a call that was sent at `sent_us`. */
void renewal_history_received(struct renewal_history *h, uint32_t consumer, uint64_t delivery,
                              uint64_t sent_us);
/* Records that the consumer needs a lease no longer. */
void renewal_history_finished(struct renewal_history *h, uint64_t delivery);
/* Records that the consumer ends, which gives up its leases. Another one may take its number. */
void renewal_history_left(struct renewal_history *h, uint32_t consumer);

#endif
