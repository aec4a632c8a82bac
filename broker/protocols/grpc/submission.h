/* submission.h - checks a message from a gRPC producer, and converts it to what a remoting send carries. Pure. */
#ifndef BROKER_GRPC_SUBMISSION_H
#define BROKER_GRPC_SUBMISSION_H

#include "broker/protocols/grpc/core/arena.h"
#include "proto/messaging.pb-c.h"

/* These limits are those of RocketMQ's proxy. */
#define SUBMISSION_PROPERTIES_MAX       128u   /* This limits the number of user properties. */
#define SUBMISSION_PROPERTIES_MAX_BYTES 16384u /* This limits user properties, tag and keys together. */
#define SUBMISSION_GROUP_MAX_BYTES      63u    /* This limits a message group. */
#define SUBMISSION_FIRST_CHECK_MAX_S    3600 /* This limits the wait for a transaction's first check-back. */

struct submission_rules {
    struct str topic; /* It is the producer group of a transaction. */
    int64_t body_max_bytes;
    int64_t now_ms, delay_max_ms;
};

/* The strings lie in the arena or in the message. */
struct submission {
    struct str properties, body;
    Mq__MessageType type; /* It follows from the properties, not from the type that the client names. */
    int64_t born_ms;
};

/* Fills `out` and returns NULL, or returns the status that names the broken rule. The body is plain (gzip_bodies.h). */
Mq__Status *submission_convert(struct arena *arena, const Mq__Message *message,
                               const struct submission_rules *rules, struct submission *out);

#endif
