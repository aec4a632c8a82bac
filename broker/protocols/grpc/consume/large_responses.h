/*
 * large_responses.h - writes the responses that are too much work for one step of the loop.
 *
 * They are jobs (common/runtime/job_queue.h) whose key is their topic. The stored bytes of those that wait count
 * against readsMaxBytes. Loop thread.
 */
#ifndef BROKER_GRPC_CONSUME_LARGE_RESPONSES_H
#define BROKER_GRPC_CONSUME_LARGE_RESPONSES_H

#include "broker/protocols/grpc/consume/stream.h"

/* While the network threads have so many bytes to encode, the next large response waits. */
#define LARGE_RESPONSES_QUEUED_MAX (4u << 20)

/* Calls `done` once, in a later turn, with the result of stream_end. The call and `source` must live so long. */
void large_responses_add(struct call *call, const struct receipt *source, bool is_lite,
                         const struct bridge_result *result,
                         void (*done)(struct call *call, bool is_delivered));

#endif
