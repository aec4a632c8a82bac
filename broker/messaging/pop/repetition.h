/*
 * repetition.h - pops that repeat an attempt id, because the response to an earlier pop was lost.
 *
 * Nobody holds the messages of that response, but a gRPC listener may be renewing their leases. So each of them gets a
 * new handle: it is either delivered again, or becomes visible at once. Loop thread.
 */
#ifndef BROKER_POP_REPETITION_H
#define BROKER_POP_REPETITION_H

#include "broker/messaging/pop/view.h"

/* Copies up to `max` leases that the pop may get again into `leases`, by ascending offset, and returns their number.
 * Sets *is_repetition if the queue has any lease with the pop's attempt id. */
uint32_t repetition_find(const struct pop *pop, const struct view *view, struct lease *leases, uint32_t max,
                         bool *is_repetition);
/* Ends the other deliveries with the pop's attempt id. Call it after the pop's round has claimed its steps. */
void repetition_release_rest(const struct pop *pop, const struct topic *t);

#endif
