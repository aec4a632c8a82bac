/* timeline.c - see timeline.h. */
#include "broker/state/base/timeline.h"

#include <string.h>

#include "common/base/mem.h"

struct timeline_block {
    uint32_t count; /* at least 1 */
    struct due items[TIMELINE_BLOCK];
};

static int compare(const struct due *a, uint64_t due_ms, uint64_t position)
{
    if (a->due_ms != due_ms)
        return a->due_ms < due_ms ? -1 : 1;
    return a->position < position ? -1 : a->position > position;
}

/* The block in which such an item is, or would have to be: the first whose last item is not before it, else the
 * last. */
static uint32_t find_block(const struct timeline *t, uint64_t due_ms, uint64_t position)
{
    uint32_t low = 0, high = t->block_count - 1;
    while (low < high) {
        uint32_t middle = (low + high) / 2;
        const struct timeline_block *b = t->blocks[middle];
        if (compare(&b->items[b->count - 1], due_ms, position) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

/* The first item in the block that is not before it. */
static uint32_t find_item(const struct timeline_block *b, uint64_t due_ms, uint64_t position)
{
    uint32_t low = 0, high = b->count;
    while (low < high) {
        uint32_t middle = (low + high) / 2;
        if (compare(&b->items[middle], due_ms, position) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static struct timeline_block *insert_block(struct timeline *t, uint32_t at)
{
    t->blocks = mem_grow(t->blocks, t->block_count, &t->block_cap, sizeof(struct timeline_block *));
    memmove(&t->blocks[at + 1], &t->blocks[at], (t->block_count - at) * sizeof(struct timeline_block *));
    t->block_count++;
    return t->blocks[at] = mem_new(1, sizeof(struct timeline_block));
}

/* The upper half becomes a block of its own. Of the last block nothing moves: most items come in order. */
static void split(struct timeline *t, uint32_t at)
{
    struct timeline_block *upper = insert_block(t, at + 1), *b = t->blocks[at];
    uint32_t keep = at + 2 == t->block_count ? TIMELINE_BLOCK - 1 : TIMELINE_BLOCK / 2;
    upper->count = TIMELINE_BLOCK - keep;
    memcpy(upper->items, b->items + keep, upper->count * sizeof b->items[0]);
    b->count = keep;
}

bool timeline_add(struct timeline *t, const struct due *item)
{
    if (t->block_count == 0)
        insert_block(t, 0);
    uint32_t at = find_block(t, item->due_ms, item->position);
    if (t->blocks[at]->count == TIMELINE_BLOCK) {
        split(t, at);
        at = find_block(t, item->due_ms, item->position);
    }
    struct timeline_block *b = t->blocks[at];
    uint32_t i = find_item(b, item->due_ms, item->position);
    if (i < b->count && compare(&b->items[i], item->due_ms, item->position) == 0)
        return false;
    memmove(&b->items[i + 1], &b->items[i], (b->count - i) * sizeof b->items[0]);
    b->items[i] = *item;
    b->count++;
    t->count++;
    return true;
}

/* False: there is none of this time and position. */
static bool locate(const struct timeline *t, uint64_t due_ms, uint64_t position, uint32_t *at, uint32_t *i)
{
    if (t->count == 0)
        return false;
    *at = find_block(t, due_ms, position);
    const struct timeline_block *b = t->blocks[*at];
    *i = find_item(b, due_ms, position);
    return *i < b->count && compare(&b->items[*i], due_ms, position) == 0;
}

struct due *timeline_find(const struct timeline *t, uint64_t due_ms, uint64_t position)
{
    uint32_t at, i;
    return locate(t, due_ms, position, &at, &i) ? &t->blocks[at]->items[i] : NULL;
}

bool timeline_take(struct timeline *t, uint64_t due_ms, uint64_t position, struct due *item)
{
    uint32_t at, i;
    if (!locate(t, due_ms, position, &at, &i))
        return false;
    struct timeline_block *b = t->blocks[at];
    *item = b->items[i];
    b->count--;
    t->count--;
    memmove(&b->items[i], &b->items[i + 1], (b->count - i) * sizeof b->items[0]);
    if (b->count == 0) {
        free(b);
        t->block_count--;
        memmove(&t->blocks[at], &t->blocks[at + 1], (t->block_count - at) * sizeof(struct timeline_block *));
    }
    return true;
}

const struct due *timeline_next(const struct timeline *t, uint32_t *block, uint32_t *at)
{
    if (*block == t->block_count)
        return NULL;
    const struct timeline_block *b = t->blocks[*block];
    const struct due *item = &b->items[*at];
    if (++*at == b->count) {
        ++*block;
        *at = 0;
    }
    return item;
}

uint32_t timeline_first(const struct timeline *t, struct due *items, uint32_t max)
{
    return timeline_from(t, 0, 0, items, max);
}

uint32_t timeline_from(const struct timeline *t, uint64_t due_ms, uint64_t position, struct due *items,
                       uint32_t max)
{
    uint32_t block = t->block_count > 0 ? find_block(t, due_ms, position) : 0, n = 0;
    uint32_t at = t->block_count > 0 ? find_item(t->blocks[block], due_ms, position) : 0;
    const struct due *item;
    if (t->block_count > 0 && at == t->blocks[block]->count)
        return 0; /* all are before it */
    while (n < max && (item = timeline_next(t, &block, &at)))
        items[n++] = *item;
    return n;
}

void timeline_release(struct timeline *t)
{
    for (uint32_t i = 0; i < t->block_count; i++)
        free(t->blocks[i]);
    free(t->blocks);
    *t = (struct timeline){0};
}
