/* arena.h - memory that is allocated piece by piece and released all at once, for the messages of one call. */
#ifndef BROKER_GRPC_CORE_ARENA_H
#define BROKER_GRPC_CORE_ARENA_H

#include <protobuf-c/protobuf-c.h>

#include "common/base/bytes.h"
#include "common/base/pool.h"

/* Two bytes on the wire can become a struct of hundreds. Decoding may use twice the input, and this much more. */
#define ARENA_SPARE_BYTES (2u << 20)

/* All zeros is an empty arena. All fields but the first are private. */
struct arena {
    struct pool *pool; /* If it is not NULL, blocks come from it and go back to it. */
    struct arena_block *blocks;
    uint8_t *next;
    size_t left_bytes, used_bytes;
};

/* Returns `count` zeroed items of `size` bytes, never NULL. The caller bounds what it asks for. */
void *arena_new(struct arena *arena, size_t count, size_t size);
/* Returns a copy of `text` with a NUL behind it. */
char *arena_copy(struct arena *arena, struct str text);
/* Decodes a message into the arena. Returns NULL if it is malformed, or needs far more memory than its own size. */
ProtobufCMessage *arena_unpack(struct arena *arena, const ProtobufCMessageDescriptor *type, struct str bytes);
/* The same with `spare_bytes` in the place of ARENA_SPARE_BYTES. *is_too_large tells whether the limit was met. */
ProtobufCMessage *arena_unpack_within(struct arena *arena, const ProtobufCMessageDescriptor *type,
                                      struct str bytes, size_t spare_bytes, bool *is_too_large);
/* Returns a message of this type in which no field is set. */
void *arena_message(struct arena *arena, const ProtobufCMessageDescriptor *type);
/* Frees everything. The arena is empty afterwards. */
void arena_release(struct arena *arena);

#endif
