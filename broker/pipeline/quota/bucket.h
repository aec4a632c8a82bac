/*
 * bucket.h - a token bucket that holds one second's tokens, and may go into debt.
 *
 * One token admits a request of any cost. So a request that costs more than the bucket holds gets through, and small
 * requests cannot starve it; the debt keeps the average at the rate. A zeroed bucket has no limit. Pure.
 */
#ifndef BROKER_QUOTA_BUCKET_H
#define BROKER_QUOTA_BUCKET_H

#include <stdint.h>

struct bucket {
    uint64_t rate; /* The tokens per second, or 0 for no limit. */
    uint64_t spent_millitokens;
    uint64_t refilled_ms;
};

/* Adds the tokens earned until `now_ms` on the monotonic clock. A new rate, at most 2^50, fills the bucket. */
void bucket_refill(struct bucket *bucket, uint64_t rate, uint64_t now_ms);
/* Returns the time from the last refill until the bucket has a token, or 0 if it has one. */
uint64_t bucket_wait_ms(const struct bucket *bucket);
/* Takes the tokens of an admitted request. */
void bucket_take(struct bucket *bucket, uint32_t tokens);

#endif
