/* meter.c - see meter.h. Step n of a span covers the times from n * step_ms on, and lies at n % RING. */
#include "broker/messaging/stats/meter.h"

#define RING        (METER_STEPS + 1)
#define SHORTEST_MS 10000u /* the first message must not look like a thousand a second */

static const uint64_t span_ms[METER_SPANS] = {60000, 3600000, METER_DAY_MS};

static void add_share(struct amount *to, struct amount a, double share)
{
    to->messages += (uint64_t)((double)a.messages * share + 0.5);
    to->bytes += (uint64_t)((double)a.bytes * share + 0.5);
    to->times += (uint64_t)((double)a.times * share + 0.5);
}

static void begin_step(struct meter *m, uint64_t now_ms)
{
    for (uint32_t span = 0; span < METER_SPANS; span++) {
        uint64_t step_ms = span_ms[span] / METER_STEPS, last = m->added_ms / step_ms, now = now_ms / step_ms;
        add_share(&m->steps[span][last % RING], m->newest, 1);
        for (uint64_t n = last + 1; n <= now && n <= last + RING; n++)
            m->steps[span][n % RING] = (struct amount){0};
    }
    m->newest = (struct amount){0};
}

void meter_add(struct meter *m, uint64_t now_ms, struct amount a)
{
    uint64_t step_ms = span_ms[METER_MINUTE] / METER_STEPS; /* The longer steps are multiples of it. */
    if (now_ms / step_ms != m->added_ms / step_ms)
        begin_step(m, now_ms);
    add_share(&m->newest, a, 1);
    m->added_ms = now_ms;
}

struct reading meter_read(const struct meter *m, uint64_t now_ms, enum meter_span span)
{
    uint64_t step_ms = span_ms[span] / METER_STEPS, now = now_ms / step_ms, age_ms = now_ms - m->born_ms;
    uint64_t covered_ms = age_ms < SHORTEST_MS     ? SHORTEST_MS
                          : age_ms < span_ms[span] ? age_ms
                                                   : span_ms[span];
    double oldest_share = age_ms < span_ms[span] ? 1 : 1 - (double)(now_ms % step_ms) / (double)step_ms;
    struct reading r = {.seconds = (double)covered_ms / 1000};
    for (uint64_t n = now > METER_STEPS ? now - METER_STEPS : 0; n <= m->added_ms / step_ms; n++) {
        struct amount step = m->steps[span][n % RING];
        if (n == m->added_ms / step_ms)
            add_share(&step, m->newest, 1);
        add_share(&r.sum, step, n + METER_STEPS == now ? oldest_share : 1);
    }
    return r;
}
