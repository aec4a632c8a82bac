/* halves.h - the size of the undecided transactions; state.h has the transactions themselves. Loop thread. */
#ifndef BROKER_STATE_TABLES_HALVES_H
#define BROKER_STATE_TABLES_HALVES_H

#include <stdint.h>

struct state;

/* Returns the size of all half messages that are undecided. */
uint64_t state_half_bytes(const struct state *s);

#endif
