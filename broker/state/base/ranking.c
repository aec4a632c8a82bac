/* ranking.c - see ranking.h. */
#include "broker/state/base/ranking.h"

#include <stdlib.h>

#include "common/base/ensure.h"
#include "common/base/mem.h"

/* How many items count more than this. */
static uint32_t above(const struct ranking *r, uint32_t count)
{
    uint32_t from = 0, to = r->count;
    while (from < to) {
        uint32_t middle = from + (to - from) / 2;
        if (r->items[middle]->count > count)
            from = middle + 1;
        else
            to = middle;
    }
    return from;
}

static void put(struct ranking *r, uint32_t place, struct ranked *item)
{
    r->items[place] = item;
    item->place = place;
}

/* To the place of another one that counts the same. */
static void swap(struct ranking *r, struct ranked *item, uint32_t place)
{
    put(r, item->place, r->items[place]);
    put(r, place, item);
}

void ranking_up(struct ranking *r, struct ranked *item)
{
    if (item->count == 0) {
        r->items = mem_grow(r->items, r->count, &r->cap, sizeof(struct ranked *));
        put(r, r->count++, item);
    }
    swap(r, item, above(r, item->count));
    item->count++;
}

void ranking_down(struct ranking *r, struct ranked *item)
{
    ENSURE(item->count > 0);
    swap(r, item, above(r, item->count - 1) - 1);
    if (--item->count == 0)
        r->count--;
}

void ranking_release(struct ranking *r)
{
    free(r->items);
    *r = (struct ranking){0};
}
