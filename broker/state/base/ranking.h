/*
 * ranking.h - items by how often each counts, the greatest first, in order all the time: whoever wants the first
 * twenty of 100,000 need not look at the others. To count one up or down swaps two items. Private to broker/state;
 * loop thread.
 */
#ifndef BROKER_STATE_RANKING_H
#define BROKER_STATE_RANKING_H

#include <stdint.h>

/* Part of the item; zeroed at first. */
struct ranked {
    uint32_t count;
    uint32_t place; /* in the ranking, while count > 0 */
};

/* Zeroed memory is empty. */
struct ranking {
    struct ranked **items; /* lent */
    uint32_t count, cap;
};

/* One more for this item, which is in the ranking from its first one on. */
void ranking_up(struct ranking *r, struct ranked *item);
/* One less; with none left it is out. */
void ranking_down(struct ranking *r, struct ranked *item);
void ranking_release(struct ranking *r);

#endif
