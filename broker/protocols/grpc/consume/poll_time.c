/* poll_time.c - see poll_time.h. */
#include "broker/protocols/grpc/consume/poll_time.h"

/* SDKs that send no poll time add their request timeout to it to get the deadline. This is that timeout's default. */
#define REQUEST_TIMEOUT_MS 3000u
/* A poll ends so long before the deadline, because Rust's SDK makes its deadline equal to its poll time. */
#define MARGIN_MS 500u
/* This limits the wait for a leader's answer after the poll time, if the deadline is far away or absent. */
#define OVERTIME_MAX_MS 10000u

static uint64_t smaller(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

struct poll_time poll_time_of(int64_t wanted_ms, uint64_t remaining_ms)
{
    uint64_t margin_ms = smaller(MARGIN_MS, remaining_ms / 2);
    uint64_t wait_ms = (uint64_t)wanted_ms;
    if (wanted_ms == POLL_UNSET)
        wait_ms = remaining_ms > REQUEST_TIMEOUT_MS ? remaining_ms - REQUEST_TIMEOUT_MS : 0;
    if (wait_ms < POLL_MIN_MS)
        wait_ms = POLL_MIN_MS;
    wait_ms = smaller(smaller(wait_ms, POLL_MAX_MS), remaining_ms - margin_ms);
    uint64_t answer_ms = smaller(wait_ms + OVERTIME_MAX_MS, remaining_ms - margin_ms / 2);
    return (struct poll_time){(uint32_t)wait_ms, (uint32_t)answer_ms};
}
