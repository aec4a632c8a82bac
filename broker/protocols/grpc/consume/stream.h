/*
 * stream.h - the response stream of a ReceiveMessage call. Loop thread.
 *
 * The leader fills a pop by stored bytes, but SDKs get inflated bodies. So a response ends where those exceed
 * maxTransferBytesOnMessageInMemory, the rest of the pop is given back, and the client's next pops are smaller. The
 * first message may have up to DELIVERY_BODY_MAX bytes. One that no response can carry becomes a dead letter.
 */
#ifndef BROKER_GRPC_CONSUME_STREAM_H
#define BROKER_GRPC_CONSUME_STREAM_H

#include "broker/protocols/grpc/consume/receipt.h"

/* A response with more stored or inflated bytes is written in steps; see large_responses.h. */
#define STREAM_SMALL_BYTES (512u << 10)

/* These two write one element of the stream. They return false if the client will not get it. */
bool stream_write_status(struct call *call, Mq__Status *status);
bool stream_write_timestamp(struct call *call);

/* Returns how many messages the call's next pop asks for. */
uint32_t stream_batch_size(const struct call *call, struct str topic);
/* Writes a whole response with the messages of a successful pop, whose receipts have `source` in common. Messages that
 * the client does not get are given back or become dead letters. Returns ERR_NOT_FOUND if it gets none; then the
 * stream is either empty or has failed. Returns ERR_TOO_LARGE, and has done nothing, if the response must be written
 * in steps. */
int stream_deliver(struct call *call, const struct receipt *source, bool lite,
                   const struct bridge_result *result) MUSTCHECK;

/* These do the same in steps. The messages are lent until stream_end. */
struct stream *stream_begin(struct call *call, const struct receipt *source, bool lite,
                            const struct bridge_result *result);
/* Inflates about JOB_STEP_BYTES. Returns true if all is ready for stream_end. */
bool stream_advance(struct stream *s);
/* Returns about how many bytes stream_end will write. */
size_t stream_bytes(const struct stream *s);
/* Writes the response, and frees the stream. Returns false if the client gets no message. */
bool stream_end(struct stream *s);

#endif
