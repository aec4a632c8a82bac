#include "broker/stats/rate.h"

void front_rate_sample(struct front_rate *r, uint64_t value)
{
    r->at = (r->at + 1) % (RATE_SECONDS + 1);
    r->samples[r->at] = value;
    if (r->count <= RATE_SECONDS)
        r->count++;
}

void front_rate_new_day(struct front_rate *r)
{
    r->yesterday = r->today;
    r->today = r->samples[r->at];
}

double front_rate_of(const struct front_rate *r, uint32_t seconds)
{
    if (r->count < 2)
        return 0.0;
    uint32_t span = seconds < r->count - 1 ? seconds : r->count - 1;
    uint32_t before = (r->at + RATE_SECONDS + 1 - span) % (RATE_SECONDS + 1);
    return (double)(r->samples[r->at] - r->samples[before]) / span;
}
