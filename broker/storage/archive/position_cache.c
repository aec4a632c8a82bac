/* position_cache.c - see position_cache.h. The table's own order is the order of use. */
#include "broker/storage/archive/position_cache.h"

#include "common/base/mem.h"
#include "common/base/table.h"

struct row_key {
    uint64_t queue, offset;
};

struct known_position {
    struct row_key key;
    dl_pos_t position;
    UT_hash_handle hh;
};

bool position_cache_find(struct position_cache *p, uint64_t queue, uint64_t offset, dl_pos_t *position)
{
    struct row_key key;
    memset(&key, 0, sizeof key); /* It is hashed byte by byte. */
    key.queue = queue;
    key.offset = offset;
    struct known_position *k;
    HASH_FIND(hh, p->known, &key, sizeof key, k);
    if (!k)
        return false;
    HASH_DEL(p->known, k);
    HASH_ADD(hh, p->known, key, sizeof k->key, k);
    *position = k->position;
    return true;
}

static void forget_oldest(struct position_cache *p)
{
    struct known_position *oldest = p->known;
    HASH_DEL(p->known, oldest);
    free(oldest);
}

void position_cache_add(struct position_cache *p, uint64_t queue, uint64_t offset, dl_pos_t position)
{
    struct known_position *k = mem_new(1, sizeof *k);
    k->key = (struct row_key){queue, offset};
    k->position = position;
    HASH_ADD(hh, p->known, key, sizeof k->key, k);
    if (HASH_COUNT(p->known) > CACHED_POSITIONS_MAX)
        forget_oldest(p);
}

void position_cache_release(struct position_cache *p)
{
    HASH_FREE_ALL(p->known);
}
