/* losses.h - says what the store has lost beyond repair, and which topics and times that costs. Loop thread. */
#ifndef BROKER_ARCHIVE_LOSSES_H
#define BROKER_ARCHIVE_LOSSES_H

#include "broker/state/state.h"
#include "broker/storage/archive/upkeep/restorable.h"

#define LOSS_TEXT_MAX 4096u /* Topics that do not fit are only counted. */

/* A text is empty if nothing of its kind is lost. */
struct losses {
    uint32_t objects; /* with messages that a topic still keeps */
    char messages[LOSS_TEXT_MAX], moments[LOSS_TEXT_MAX];
};

void losses_describe(const struct state *s, const struct archive_inventory *inv,
                     const struct restorable *restorable, struct losses *out);

#endif
