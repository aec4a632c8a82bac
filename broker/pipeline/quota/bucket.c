/* bucket.c - see bucket.h. Tokens per second are millitokens per millisecond, so nothing is lost to rounding. */
#include "broker/pipeline/quota/bucket.h"

#define MILLI UINT64_C(1000)

void bucket_refill(struct bucket *bucket, uint64_t rate, uint64_t now_ms)
{
    uint64_t elapsed_ms = now_ms - bucket->refilled_ms;
    if (rate == 0 || rate != bucket->rate || elapsed_ms > bucket->spent_millitokens / rate)
        bucket->spent_millitokens = 0;
    else
        bucket->spent_millitokens -= elapsed_ms * rate;
    bucket->rate = rate;
    bucket->refilled_ms = now_ms;
}

uint64_t bucket_wait_ms(const struct bucket *bucket)
{
    uint64_t needed = bucket->spent_millitokens + MILLI, capacity = bucket->rate * MILLI;
    if (bucket->rate == 0 || needed <= capacity)
        return 0;
    return (needed - capacity + bucket->rate - 1) / bucket->rate;
}

void bucket_take(struct bucket *bucket, uint32_t tokens)
{
    bucket->spent_millitokens += tokens * MILLI;
}
