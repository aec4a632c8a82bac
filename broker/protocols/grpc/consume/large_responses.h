/*
 * large_responses.h - writes the responses that are too much work for one step of the loop.
 *
 * They are inflated in pieces (common/runtime/pieces.h), and topics take turns. Only one is under way at a time, which
 * limits the memory of unfinished bodies, and lets the other readers of its messages find them inflated. The stored
 * bytes of those that wait count against readsMaxBytes. Loop thread.
 */
#ifndef BROKER_GRPC_CONSUME_LARGE_RESPONSES_H
#define BROKER_GRPC_CONSUME_LARGE_RESPONSES_H

#include "broker/protocols/grpc/consume/stream.h"

#define LARGE_RESPONSES_QUEUED_MAX \
    (4u << 20) /* While network threads have so much to encode, the next one waits. */

struct large_responses *large_responses_new(const struct front *f);
/* None may be left. */
void large_responses_free(struct large_responses *all);

/* Calls `done` once, in a later turn, with the result of stream_end. The call and `source` must live so long. */
void large_responses_add(struct large_responses *all, struct call *call, const struct receipt *source,
                         bool is_lite, const struct bridge_result *result,
                         void (*done)(struct call *call, bool is_delivered));
/* Ends all at once. That is little work if their calls have been cancelled. */
void large_responses_flush(struct large_responses *all);

#endif
