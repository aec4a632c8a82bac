/*
 * prefetch.h - brings what the next messages will touch into the processor's cache. It changes nothing. Loop thread.
 *
 * Apply goes from a name to its topic, the queue and the queue's tail. With thousands of busy queues each step waits
 * for memory. Here each step is taken for many messages together, so that their waits overlap.
 */
#ifndef BROKER_STATE_PREFETCH_H
#define BROKER_STATE_PREFETCH_H

#include "broker/state/state.h"

#define PREFETCH_ENTRIES_MAX 32u

/* Whether so many queues are being written that it is worth reading each message twice. */
bool state_prefetch_pays(const struct state *s);
/* `bodies`: of up to PREFETCH_ENTRIES_MAX sends that will be applied next; any bytes. */
void state_prefetch(const struct state *s, const struct str *bodies, uint32_t count);

#endif
