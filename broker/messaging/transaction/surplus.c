/* surplus.c - measures the undecided transactions against apply's limits, and searches the oldest; see surplus.h. */
#include "broker/messaging/transaction/surplus.h"

#include <sys/param.h>

#include "broker/messaging/transaction/transactions.h"

#define REST_MS 1000u /* The pause after a search that has reached the newest transaction. */

/* Returns how many must go so that one more fits below the limit's last hundredth. */
static uint32_t excess(uint32_t count, uint32_t limit)
{
    uint32_t wanted = limit - limit / 100;
    return count >= wanted ? count - wanted + 1 : 0;
}

/* Returns how many transactions of a producer group that has `count` are in the way of new ones. */
static uint32_t surplus_of(const struct state *state, uint32_t count)
{
    const struct limits *limits = state_limits(state);
    uint32_t of_group = excess(count, limits->halves_of_group);
    uint32_t of_groups = excess(state_half_group_count(state), limits->groups);
    uint32_t of_agenda = excess(state_agenda_count(state), limits->agenda);
    return MAX(of_group, MAX(of_groups, of_agenda));
}

static bool has_surplus(const struct state *state)
{
    uint32_t most;
    return state_half_group(state, 0, &most) && surplus_of(state, most) > 0 &&
           state_topic(state, STR(TOPIC_GIVEN_UP));
}

uint64_t surplus_wait_ms(const struct surplus *s, const struct front *f)
{
    if (!has_surplus(f->state))
        return UINT64_MAX;
    uint64_t now_ms = loop_now_ms(f->loop);
    return s->rest_until_ms > now_ms ? s->rest_until_ms - now_ms : 0;
}

uint32_t surplus_choose(struct surplus *s, const struct front *f, const struct half *chosen[HALVES_AT_ONCE])
{
    if (surplus_wait_ms(s, f) > 0) {
        s->from = 0;
        return 0;
    }
    const struct half *halves[HALVES_AT_ONCE];
    uint32_t seen = state_halves(f->state, s->from, halves, HALVES_AT_ONCE), count = 0;
    if (seen == 0)
        *s = (struct surplus){.rest_until_ms = loop_now_ms(f->loop) + REST_MS};
    for (uint32_t i = 0; i < seen; i++) {
        const struct half *h = halves[i];
        uint32_t surplus = h->checks < CHECKS_STEADY
                               ? 0
                               : surplus_of(f->state, state_half_count_of(f->state, str_of(h->group)));
        if (surplus > count)
            chosen[count++] = h;
        else if (surplus > 0)
            break; /* Those before it may be enough. */
        else if (count == 0)
            s->from = h->position + 1;
    }
    return count;
}
