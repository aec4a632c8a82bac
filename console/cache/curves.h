/* curves.h - which curves the history has, by the names of /history in openapi.yaml; and the sums of the cluster. */
#ifndef CONSOLE_MIRROR_CURVES_H
#define CONSOLE_MIRROR_CURVES_H

#include "console/cache/fleet.h"
#include "console/cache/history.h"

/* Doubles are figures, of the broker groups that answer. */
struct totals {
    double in_rate, out_rate, send_p99_ms, lag;
    uint32_t replicas, replicas_up;
};
struct totals curves_totals(const struct fleet *f, const struct census *c);
/* How many are kept in the group's dead-letter topic. */
double curves_dead_letters(const struct census *c, const struct census_group *g);
/* Those that were neither resent nor discarded. It is unknown if a broker that is asked row by row has some. */
double curves_letters_waiting(const struct census *c, const struct census_group *g);

/* Inside a round of the history. */
void curves_note(struct history *h, const struct fleet *f, const struct census *c);

#endif
