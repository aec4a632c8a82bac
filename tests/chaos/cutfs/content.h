/*
 * content.h - the bytes of one file of cutfs, and what a power cut may make of them.
 *
 * The current bytes are in an anonymous file in memory. Each change that has not been synced keeps the sectors that it
 * replaced, so a cut can put any sector back to any moment since the last sync.
 */
#ifndef TESTS_CHAOS_CUTFS_CONTENT_H
#define TESTS_CHAOS_CUTFS_CONTENT_H

#include <stdint.h>

/* Decides what survives one power cut. The same values give the same result for the same changes. */
struct cut {
    uint64_t seed;
    uint32_t unit_bytes;   /* the device writes so many bytes at once, or not at all */
    uint32_t keep_percent; /* of the units: they keep all their changes */
    uint32_t drop_percent; /* they lose all; the remaining units are left as they were at a random moment */
};

struct change;

struct content {
    int fd;
    uint64_t size, allocated_bytes;
    uint64_t changes_made; /* numbers the changes, from 1 */
    struct change *newest; /* of those that are not synced */
};

/* Returns a random number that depends only on the cut's seed, a and b. */
uint64_t cut_random(const struct cut *cut, uint64_t a, uint64_t b);

void content_init(struct content *c);
void content_release(struct content *c);
/* These three return 0 or an errno. */
int content_write(struct content *c, const void *data, uint64_t len, uint64_t offset);
int content_truncate(struct content *c, uint64_t size);
int content_allocate(struct content *c, int mode, uint64_t offset, uint64_t len);
/* Makes the changes up to this number durable. */
void content_sync(struct content *c, uint64_t upto);
/* Undoes a part of what is not synced; the rest becomes durable. Returns the number of sector writes that are lost. */
uint64_t content_cut(struct content *c, const struct cut *cut, uint64_t file_id);

#endif
