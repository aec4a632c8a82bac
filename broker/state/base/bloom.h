/*
 * bloom.h - a Bloom filter: may this name be among the last ones? A "no" is certain, so it costs little to learn that a
 * name is new. After a "yes" the caller has to look into its table. The filter has a fixed size: with a window of
 * 2,000,000 up to one new name in nine gets a "yes", with 16,000,000 up to six in ten.
 *
 * Private to repeats.c.
 */
#ifndef BROKER_STATE_BLOOM_H
#define BROKER_STATE_BLOOM_H

#include <stdbool.h>
#include <stdint.h>

/* A name can never be taken out. So there are two filters: names are added to the younger one, and when that has as
 * many as the window, it becomes the older one, and the older one is forgotten. */
struct bloom {
    uint64_t *younger, *older; /* NULL: empty */
    uint32_t count;            /* names in the younger one */
};

/* Add a name, given as evenly spread bits. At least the last `window` names are remembered. */
void bloom_add(struct bloom *b, uint32_t name, uint32_t window);
bool bloom_maybe(const struct bloom *b, uint32_t name);
void bloom_release(struct bloom *b);

#endif
