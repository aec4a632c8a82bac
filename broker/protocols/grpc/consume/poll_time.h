/* poll_time.h - how long a ReceiveMessage waits, so that its answer comes before the client's deadline. */
#ifndef BROKER_GRPC_CONSUME_POLL_TIME_H
#define BROKER_GRPC_CONSUME_POLL_TIME_H

#include <stdint.h>

#define POLL_MIN_MS 100u   /* Push consumers poll again at once, so a shorter poll would make them spin. */
#define POLL_MAX_MS 20000u /* This limits a poll, as RocketMQ's proxy does. */
#define POLL_UNSET  (-1)

/* Both times count from the arrival of the call. */
struct poll_time {
    uint32_t wait_ms;   /* The leader waits so long for a message. */
    uint32_t answer_ms; /* The client is answered then, even if the leader has not answered. */
};

/* `wanted_ms` is the request's long_polling_timeout, or POLL_UNSET. `remaining_ms` is the time until the deadline. */
struct poll_time poll_time_of(int64_t wanted_ms, uint64_t remaining_ms);

#endif
