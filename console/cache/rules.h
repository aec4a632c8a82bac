/* rules.h - what counts as a problem. The limits are those of the alert rules in deploy/prometheus. */
#ifndef CONSOLE_MIRROR_RULES_H
#define CONSOLE_MIRROR_RULES_H

#include "console/cache/fleet.h"
#include "console/cache/history.h"
#include "console/cache/problems.h"

/* One round of `all`. */
void rules_apply(struct problems *all, const struct fleet *f, const struct census *c,
                 const struct history *h);

#endif
