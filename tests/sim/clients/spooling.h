/*
 * spooling.h - a producer with a local spool, on a machine of its own that fails as those of the replicas do. The rule
 * of tests/sim/README.md:
 *
 *   B18  what was confirmed as spooled is stored once, in the order of its key; nothing is stored that was not given
 *
 * The spool's files are the product's (client/spool/store/store.h), on a simulated disk. The loop that drives them
 * stands in for client/spool_*.c, which needs threads and sockets.
 */
#ifndef TESTS_SIM_SPOOLING_H
#define TESTS_SIM_SPOOLING_H

#include "tests/sim/replica/replica.h"

/* Unless `is_on` it does nothing, and draws nothing. */
struct spooling *spooling_start(struct world *w, bool is_on);
void spooling_free(struct spooling *s);

/* Some replica is the first to apply an entry with this message, whoever has sent it. */
void spooling_on_stored(struct spooling *s, const struct message *m);
/* The producer runs, and its spool is empty. */
bool spooling_is_settled(const struct spooling *s);
void spooling_at_end(struct spooling *s);

#endif
