/*
 * table_sparse.h - table.h with about four times as many buckets, some 50 bytes for each item. For large
 * tables that are searched all over, as by a page of metrics: there each item that a search passes is a
 * miss of the processor's cache.
 */
#ifndef COMMON_TABLE_SPARSE_H
#define COMMON_TABLE_SPARSE_H

#include "common/base/table.h"

#undef HASH_BKT_CAPACITY_THRESH
#define HASH_BKT_CAPACITY_THRESH 6u /* a chain of this length doubles the buckets */

#endif
