/*
 * key_map.h - for compaction: the newest offset of each key in each queue. A message's key is its whole KEYS property,
 * as in RocketMQ. One thread at a time.
 */
#ifndef BROKER_ARCHIVE_KEY_MAP_H
#define BROKER_ARCHIVE_KEY_MAP_H

#include "dledger/archive/object.h"

/* Zeroed memory is an empty map. */
struct key_map {
    struct key_slot *slots;
    uint32_t count, cap;
};

void key_map_release(struct key_map *map);
/* `bytes` are those of the message. One without a key is passed over. */
void key_map_add(struct key_map *map, const struct message_row *m, const uint8_t *bytes);
/* Returns true if the map has a later message with the same key. */
bool key_map_supersedes(const struct key_map *map, const struct message_row *m, const uint8_t *bytes);

#endif
