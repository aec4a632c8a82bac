/*
 * round.h - selects and reads the messages for one pop, and plans the lease steps that take them.
 *
 * Expired leases come before new messages. Rounds begin at a different queue each time, or by priority at the highest.
 * The steps are claimed as they are planned, so the caller must propose them. Loop thread.
 */
#ifndef BROKER_POP_ROUND_H
#define BROKER_POP_ROUND_H

#include "broker/consume/harvest.h"
#include "broker/pop/dispatcher.h"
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
    char what[80];
};

/* Builds a round, and hands it to `done`, from within this call or later. The pop's topic must exist. */
void round_start(struct pop *pop, bool by_priority, void (*done)(struct round *round));
/* Frees it, but not its pop. */
void round_free(struct round *round);

#endif
