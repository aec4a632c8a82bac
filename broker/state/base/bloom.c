/* bloom.c - see bloom.h. A name is one bit. */
#include "broker/state/base/bloom.h"

#include <stdlib.h>

#include "common/base/mem.h"

#define FILTER_BITS (1u << 25) /* 4 MiB */
#define NAMES_MIN   1000000u   /* in a filter: a small window must not ask for new memory at every name */

static uint64_t bit_of(uint32_t name)
{
    return UINT64_C(1) << name % 64;
}

static uint32_t word_of(uint32_t name)
{
    return name % FILTER_BITS / 64;
}

void bloom_add(struct bloom *b, uint32_t name, uint32_t window)
{
    if (b->count >= window && b->count >= NAMES_MIN) {
        free(b->older);
        *b = (struct bloom){.older = b->younger};
    }
    if (!b->younger)
        b->younger = mem_new(FILTER_BITS / 64, sizeof(uint64_t));
    b->younger[word_of(name)] |= bit_of(name);
    b->count++;
}

static bool has(const uint64_t *filter, uint32_t name)
{
    return filter && filter[word_of(name)] & bit_of(name);
}

bool bloom_maybe(const struct bloom *b, uint32_t name)
{
    return has(b->younger, name) || has(b->older, name);
}

void bloom_release(struct bloom *b)
{
    free(b->younger);
    free(b->older);
    *b = (struct bloom){0};
}
