/*
 * directory.h - where the full index blocks of one queue are, oldest first. They are added at the end, and forgotten
 * from the front when the log holds none of their messages any more.
 *
 * Private to broker/state; one owner at a time. No directory at all (NULL) is one without blocks.
 */
#ifndef BROKER_STATE_DIRECTORY_H
#define BROKER_STATE_DIRECTORY_H

#include <stdint.h>

/* There is one in memory for each 170 rows, so it is packed; 48 bits of milliseconds last until the year 10,000. */
struct block_ref {
    uint64_t position;                       /* of the message of its last row */
    uint64_t oldest_ms : 48, newest_ms : 48; /* no row has a store time outside */
    uint32_t slot;                           /* in the index files */
} __attribute__((packed));

struct directory {
    uint32_t begin, end, cap; /* refs[begin..end-1] are in use */
    uint32_t ordered_from; /* from this block on times never fall; not 0 after a leader's clock was wrong */
    /* The queue's oldest message when that was last looked up (qread.c). Position 0: it never was. */
    uint64_t oldest_offset, oldest_position;
    struct block_ref refs[];
};

static inline uint32_t directory_count(const struct directory *d)
{
    return d ? d->end - d->begin : 0;
}

static inline const struct block_ref *directory_at(const struct directory *d, uint32_t i)
{
    return &d->refs[d->begin + i];
}

/* Returns the directory, which may have moved. */
struct directory *directory_add(struct directory *d, struct block_ref ref);
void directory_forget_first(struct directory *d);

/* The first block whose last message is at this position or behind it; the number of blocks when there is none. */
uint32_t directory_find_position(const struct directory *d, uint64_t position);
/* The first block from `from` on that has a message of this time or later; the number of blocks when there is none. */
uint32_t directory_first_since(const struct directory *d, uint32_t from, uint64_t store_ms);
/* One behind the last block before `end` that may have a message of this time or earlier; 0 when there is none. */
uint32_t directory_end_until(const struct directory *d, uint32_t end, uint64_t store_ms);

#endif
