/* round_result.h - the steps and messages that a round has selected for its pop. */
#ifndef BROKER_POP_ROUND_RESULT_H
#define BROKER_POP_ROUND_RESULT_H

#include "broker/messaging/consume/harvest.h"
#include "broker/messaging/pop/dispatcher.h"
#include "common/protocol/pop.h"

/* A message that the pop gets if its step succeeds. */
struct round_message {
    const uint8_t *data; /* It points into one of the round's buffers. */
    uint64_t offset, key;
    uint32_t size, queue_id, step;
};

struct round {
    struct pop *pop;
    struct lease_step *steps;
    uint32_t step_count;
    struct round_message *messages; /* Both arrays have room for the pop's count_max. */
    struct buf **buffers;
    uint32_t message_count, buffer_count;
    uint32_t message_bytes;
    uint64_t pop_time_ms, remaining; /* They are as in struct pop_result. */
    int err;                         /* A queue could not be read, and `what` explains it. */
    char what[256];
};

#endif
