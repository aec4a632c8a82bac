/* plans.h - chooses the objects for the next rewrite, from a census. Loop thread. */
#ifndef BROKER_ARCHIVE_PLANS_H
#define BROKER_ARCHIVE_PLANS_H

#include "broker/storage/archive/census.h"

/* These two set the kind and the inputs of an empty rewrite, or return false. */

/* Finds objects that nobody needs, that have expired, or that may have a deleted topic. */
bool plan_deletion(const struct census *c, const struct archive_context *a, struct rewrite *r);
/* Finds small objects whose merger at least doubles the largest, so that a byte is rewritten only a few times. */
bool plan_merge(const struct census *c, const struct archive_context *a, struct rewrite *r);

/* Adds the object at `first` to the inputs, and as many of those behind it as fit into one, up to a position. */
void plan_take_neighbours(const struct census *c, const struct archive_context *a,
                          const struct archive_series *series, uint32_t first, dl_pos_t end,
                          struct rows *inputs);

#endif
