/* handle_end.h - lets an operator's decision about a transaction take the way of a producer's. Loop thread. */
#ifndef BROKER_REMOTING_HANDLE_END_H
#define BROKER_REMOTING_HANDLE_END_H

#include "broker/pipeline/request/pending.h"
#include "broker/state/state.h"

/* Decides the transaction at this table position for the kept request `p`, whose module is struct send_handlers, and
 * ends the request. If the transaction is not undecided, the answer says how it has ended. */
void handle_end_decide(struct pending *p, uint64_t position, uint64_t queue_offset,
                       enum half_outcome outcome);

#endif
