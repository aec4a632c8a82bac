/* terms.c - see terms.h. */
#include "console/cache/terms.h"

#include <sys/param.h>

/* Made if need be. NULL: older than all that are kept. */
static struct term *term_numbered(struct terms *all, double number)
{
    uint32_t i = 0;
    while (i < all->count && all->at[i].number < number)
        i++;
    if (i < all->count && all->at[i].number == number)
        return &all->at[i];
    if (all->count == TERMS_MAX) {
        if (i-- == 0)
            return NULL;
        memmove(all->at, all->at + 1, --all->count * sizeof all->at[0]);
    }
    memmove(all->at + i + 1, all->at + i, (all->count++ - i) * sizeof all->at[0]);
    all->at[i] = (struct term){number, UNKNOWN, UNKNOWN, UNKNOWN, .gap_ms = UNKNOWN};
    return &all->at[i];
}

static const char *cause_named(struct str why)
{
    if (str_is(why, "stepped down"))
        return "steppedDown";
    return str_is(why, "unreachable") ? "unreachable" : str_is(why, "silent") ? "silent" : "replaced";
}

/* The new leader is the best witness: a replica that was cut off or frozen sees it too long or too late. */
static void hear_failover(struct terms *all, struct term *t, const struct status_term *before,
                          const struct status_term *office, bool leads)
{
    if (t->cause && !leads)
        return;
    double ended_ms = figure_count(before->ended_ms);
    t->cause = cause_named(str_of(before->why_ended));
    t->gap_ms = figure_max(figure_count(office->serving_ms), figure_count(office->elected_ms)) - ended_ms;
    if (t > all->at && t[-1].number == figure_count(before->term))
        t[-1].ended_ms = ended_ms;
}

void terms_hear(struct terms *all, const struct json *history, const char *self, uint32_t witness)
{
    struct status_term office, before = {.term = -1};
    for (; replica_status_next_term(&history, &office); before = office) {
        double number = figure_count(office.term), elected_ms = figure_count(office.elected_ms);
        struct term *t = is_known(number + elected_ms) ? term_numbered(all, number) : NULL;
        if (!t)
            continue;
        (void)str_copy(str_of(office.leader), t->leader, sizeof t->leader);
        t->elected_ms = figure_min(t->elected_ms, elected_ms);
        t->serving_ms = figure_min(t->serving_ms, figure_count(office.serving_ms));
        if (!is_known(t->ended_ms))
            t->ended_ms = figure_count(office.ended_ms);
        if (before.term < 0)
            continue;
        hear_failover(all, t, &before, &office, strcmp(t->leader, self) == 0);
        t->parked[witness] = (uint32_t)MAX(office.parked, 0);
        t->refused[witness] = (uint32_t)MAX(office.refused, 0);
    }
}

double term_total(const struct term *t, const uint32_t *by_witness)
{
    uint64_t sum = 0;
    for (uint32_t i = 0; i < ROUTE_REPLICAS_MAX; i++)
        sum += by_witness[i];
    return figure_if(t->cause != NULL, sum);
}
