/* key_map.c - see key_map.h. It keeps 128 bits of SHA-256 for a key, so that no two keys collide. */
#include "broker/storage/archive/base/key_map.h"

#include <sys/param.h>

#include "broker/state/base/compact.h"
#include "common/auth/sha256.h"
#include "common/base/mem.h"

#define FIRST_CAP 1024u

struct key_slot {
    uint64_t hash[2];
    uint64_t end; /* It is the newest offset plus one, and 0 in a free slot. */
};

void key_map_release(struct key_map *map)
{
    free(map->slots);
    *map = (struct key_map){0};
}

/* Returns false for a message without a key. */
static bool describe(const struct message_row *row, const uint8_t *bytes, struct key_slot *slot)
{
    struct message m;
    struct str key =
        compact_decode_either(bytes, row->size, &m) == 0 ? message_labels(m.properties).keys : STR("");
    if (key.len == 0)
        return false;
    struct sha256 sha;
    uint8_t hash[SHA256_BYTES];
    sha256_begin(&sha);
    sha256_add(&sha, &row->queue, sizeof row->queue);
    sha256_add(&sha, key.p, key.len);
    sha256_end(&sha, hash);
    *slot = (struct key_slot){{get_le64(hash), get_le64(hash + sizeof(uint64_t))}, row->offset + 1};
    return true;
}

/* Returns the key's slot, or the free one that it would get. */
static struct key_slot *find(const struct key_map *map, const struct key_slot *key)
{
    for (uint64_t i = key->hash[0];; i++) {
        struct key_slot *slot = &map->slots[i % map->cap];
        if (slot->end == 0 || memcmp(slot->hash, key->hash, sizeof key->hash) == 0)
            return slot;
    }
}

static void grow(struct key_map *map)
{
    struct key_map larger = {.count = map->count, .cap = MAX(2 * map->cap, FIRST_CAP)};
    larger.slots = mem_new(larger.cap, sizeof *larger.slots);
    for (uint32_t i = 0; i < map->cap; i++)
        if (map->slots[i].end != 0)
            *find(&larger, &map->slots[i]) = map->slots[i];
    free(map->slots);
    *map = larger;
}

void key_map_add(struct key_map *map, const struct message_row *m, const uint8_t *bytes)
{
    struct key_slot key;
    if (!describe(m, bytes, &key))
        return;
    if (map->count >= map->cap / 4 * 3)
        grow(map);
    struct key_slot *slot = find(map, &key);
    map->count += slot->end == 0;
    if (slot->end < key.end)
        *slot = key;
}

bool key_map_supersedes(const struct key_map *map, const struct message_row *m, const uint8_t *bytes)
{
    struct key_slot key;
    return map->count > 0 && describe(m, bytes, &key) && find(map, &key)->end > key.end;
}
