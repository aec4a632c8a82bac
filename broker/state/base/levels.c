/*
 * levels.c - the limits of each level. See levels.h.
 */
#include "broker/state/base/levels.h"

#include "common/base/ensure.h"

#define LIMITS_1                                                                                   \
    .topics = 200000, .queues = 1000000, .groups = 100000, .cursors = 1000000, .offsets = 4000000, \
    .locks = 200000, .topic_attributes_bytes = 32768, .group_config_bytes = 65536

#define LIMITS_2 LIMITS_1, .agenda = 10000000, .halves_of_group = 1000000

#define LIMITS_9 LIMITS_2, .leases = 2000000, .leases_of_queue = 100000, .lease_queues = 500000

#define SIZES_1 .body_bytes = 4u << 20, .record_bytes = 8u << 20
#define SIZES_8 .body_bytes = 15u << 20, .record_bytes = 16u << 20

static const struct limits limits[] = {
    [1] = {LIMITS_1, SIZES_1},  [2] = {LIMITS_2, SIZES_1},  [3] = {LIMITS_2, SIZES_1},
    [4] = {LIMITS_2, SIZES_1},  [5] = {LIMITS_2, SIZES_1},  [6] = {LIMITS_2, SIZES_1},
    [7] = {LIMITS_2, SIZES_1},  [8] = {LIMITS_2, SIZES_8},  [9] = {LIMITS_9, SIZES_8},
    [10] = {LIMITS_9, SIZES_8}, [11] = {LIMITS_9, SIZES_8}, [12] = {LIMITS_9, SIZES_8},
    [13] = {LIMITS_9, SIZES_8}, [14] = {LIMITS_9, SIZES_8}, [15] = {LIMITS_9, SIZES_8},
    [16] = {LIMITS_9, SIZES_8}, [17] = {LIMITS_9, SIZES_8}, [18] = {LIMITS_9, SIZES_8},
    [19] = {LIMITS_9, SIZES_8}, [20] = {LIMITS_9, SIZES_8}, [21] = {LIMITS_9, SIZES_8}};
_Static_assert(sizeof limits / sizeof limits[0] == LEVEL_NEWEST + 1, "the newest level needs a row");

const struct limits *level_limits(uint32_t level)
{
    ENSURE(level >= LEVEL_FIRST && level <= LEVEL_NEWEST);
    return &limits[level];
}
