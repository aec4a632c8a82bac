/*
 * table.h - <uthash.h> with our answer to running out of memory: the process stops with a message, as in mem.h.
 * uthash itself would end it without a word. Include this instead of <uthash.h>.
 */
#ifndef COMMON_TABLE_H
#define COMMON_TABLE_H

#include "common/base/ensure.h"

#define uthash_fatal(msg) fatal("out of memory for a hash table: %s", msg)
#include <uthash.h>

#endif
