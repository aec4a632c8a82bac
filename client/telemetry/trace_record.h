/*
 * trace_record.h - what a client says about a message, in the form of RocketMQ's TraceDataEncoder.
 *
 * The body of a trace message is a list of records. Byte 2 ends a record, byte 1 separates its fields, and the first
 * field names its kind. Clients of different ages write more or fewer fields; docs/internals/formats/trace.md lists
 * them.
 *
 * Pure functions; any thread.
 */
#ifndef CLIENT_TRACE_RECORD_H
#define CLIENT_TRACE_RECORD_H

#include "common/base/buf.h"
#include "common/base/err.h"

enum trace_kind {
    TRACE_PUB,        /* a send has ended */
    TRACE_SUB_BEFORE, /* a consumer gives the message to its program ... */
    TRACE_SUB_AFTER,  /* ... which is done with it */
    TRACE_END_TRANSACTION,
    TRACE_RECALL,
    TRACE_KINDS
};

/* The numbers of RocketMQ's MessageType and ConsumeReturnType. */
enum trace_type { TRACE_NORMAL, TRACE_HALF, TRACE_COMMIT, TRACE_DELAYED };
enum trace_result { TRACE_SUCCESS, TRACE_TIME_OUT, TRACE_EXCEPTION, TRACE_RETURNED_NULL, TRACE_FAILED };

/* No number that was read is further from 0, so that sums of times cannot overflow. */
#define TRACE_NUMBER_MAX ((int64_t)1 << 48)

/* Texts are lent. What a record does not have is empty or 0. */
struct trace_record {
    enum trace_kind kind;
    int64_t time_ms, cost_ms; /* by the client's wall clock */
    struct str id, region, group, topic, tags, keys, client;
    bool success;
    /* of producers */
    struct str store_host, offset_id, durability;
    int64_t body_bytes, attempts;
    int64_t type; /* enum trace_type */
    struct str transaction_id, decision;
    bool was_asked; /* the decision answers a broker's question */
    /* of consumers */
    struct str request_id; /* the same before and after */
    int64_t retries;
    int64_t result; /* enum trace_result */
};

/* Append a record. A separator within a text becomes a blank. */
void trace_record_write(struct bld *out, const struct trace_record *r);
/* Take the first record off `left`, which may be any bytes and moves on in any case. ERR_UNSUPPORTED: an unknown kind.
 * ERR_MALFORMED: too few fields, or a number that is none. Fields behind the known ones are ignored. */
int trace_record_read(struct str *left, struct trace_record *r) MUSTCHECK;
/* It is about the message with this id. Java writes one record for a batch, with commas between the ids. */
bool trace_record_is_about(const struct trace_record *r, struct str id);

#endif
