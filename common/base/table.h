/*
 * table.h - <uthash.h> with our answer to running out of memory: the process stops with a message, as in mem.h.
 * uthash itself would end it without a word. Include this instead of <uthash.h>.
 */
#ifndef COMMON_TABLE_H
#define COMMON_TABLE_H

#include "common/base/ensure.h"

#define uthash_fatal(msg) fatal("out of memory for a hash table: %s", msg)
#include <uthash.h>

/* Empties a table whose handle is `hh`, and passes each item to free(). `head` is evaluated several times. */
#define HASH_FREE_ALL(head)                     \
    do {                                        \
        __typeof__(head) item_ = (head), next_; \
        HASH_CLEAR(hh, head);                   \
        for (; item_; item_ = next_) {          \
            next_ = item_->hh.next;             \
            free(item_);                        \
        }                                       \
    } while (0)

#endif
