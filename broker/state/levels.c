/*
 * levels.c - the limits of each level. See levels.h.
 */
#include "broker/state/levels.h"

#include "common/ensure.h"

#define LIMITS_1                                                                                   \
    .topics = 200000, .queues = 1000000, .groups = 100000, .cursors = 1000000, .offsets = 4000000, \
    .locks = 200000, .topic_attributes_bytes = 32768, .group_config_bytes = 65536

#define LIMITS_2 LIMITS_1, .agenda = 10000000, .halves_of_group = 1000000

static const struct limits limits[] = {[1] = {LIMITS_1}, [2] = {LIMITS_2}, [3] = {LIMITS_2}, [4] = {LIMITS_2},
                                       [5] = {LIMITS_2}, [6] = {LIMITS_2}, [7] = {LIMITS_2}};
_Static_assert(sizeof limits / sizeof limits[0] == LEVEL_NEWEST + 1, "the newest level needs a row");

const struct limits *level_limits(uint32_t level)
{
    ENSURE(level >= LEVEL_FIRST && level <= LEVEL_NEWEST);
    return &limits[level];
}
