/* arena.c - hands out pieces of blocks, and frees the blocks together; see arena.h. */
#include "broker/protocols/grpc/core/arena.h"

#include <stdalign.h>

#include "common/base/mem.h"

#define BLOCK_BYTES 4000u /* One block holds a send of 1 KiB and its response. */

struct arena_block {
    struct arena_block *next;
    bool is_pooled;
    alignas(max_align_t) uint8_t data[];
};

static uint8_t *add_block(struct arena *arena, size_t size)
{
    bool is_pooled = size == BLOCK_BYTES && arena->pool;
    struct arena_block *block =
        is_pooled ? pool_take(arena->pool, sizeof *block + size) : mem_resize(NULL, 1, sizeof *block + size);
    block->next = arena->blocks;
    block->is_pooled = is_pooled;
    arena->blocks = block;
    return block->data;
}

static void *take(struct arena *arena, size_t size)
{
    size = (size | (alignof(max_align_t) - 1)) + 1;
    arena->used_bytes += size;
    if (size > arena->left_bytes) {
        if (size > BLOCK_BYTES / 2)
            return add_block(arena, size);
        arena->next = add_block(arena, BLOCK_BYTES);
        arena->left_bytes = BLOCK_BYTES;
    }
    arena->next += size;
    arena->left_bytes -= size;
    return arena->next - size;
}

void *arena_new(struct arena *arena, size_t count, size_t size)
{
    ENSURE(size == 0 || count <= UINT32_MAX / size);
    return memset(take(arena, count * size), 0, count * size);
}

char *arena_copy(struct arena *arena, struct str text)
{
    char *copy = take(arena, text.len + 1);
    if (text.len > 0)
        memcpy(copy, text.p, text.len);
    copy[text.len] = '\0';
    return copy;
}

struct budget {
    struct arena *arena;
    size_t max_bytes;
    bool is_exceeded;
};

static void *take_within_budget(void *arg, size_t size)
{
    struct budget *budget = arg;
    bool fits = size <= budget->max_bytes && budget->arena->used_bytes <= budget->max_bytes - size;
    budget->is_exceeded |= !fits;
    return fits ? take(budget->arena, size) : NULL;
}

static void keep(void *arg, void *piece)
{
    (void)arg;
    (void)piece;
}

ProtobufCMessage *arena_unpack_within(struct arena *arena, const ProtobufCMessageDescriptor *type,
                                      struct str bytes, size_t spare_bytes, bool *is_too_large)
{
    struct budget budget = {.arena = arena, .max_bytes = arena->used_bytes + 2 * bytes.len + spare_bytes};
    ProtobufCAllocator allocator = {take_within_budget, keep, &budget};
    ProtobufCMessage *message =
        protobuf_c_message_unpack(type, &allocator, bytes.len, (const uint8_t *)bytes.p);
    *is_too_large = budget.is_exceeded;
    return message;
}

ProtobufCMessage *arena_unpack(struct arena *arena, const ProtobufCMessageDescriptor *type, struct str bytes)
{
    bool is_too_large;
    return arena_unpack_within(arena, type, bytes, ARENA_SPARE_BYTES, &is_too_large);
}

void *arena_message(struct arena *arena, const ProtobufCMessageDescriptor *type)
{
    void *message = take(arena, type->sizeof_message);
    protobuf_c_message_init(type, message);
    return message;
}

void arena_release(struct arena *arena)
{
    while (arena->blocks) {
        struct arena_block *block = arena->blocks;
        arena->blocks = block->next;
        if (block->is_pooled)
            pool_give(arena->pool, block, sizeof *block + BLOCK_BYTES);
        else
            free(block);
    }
    *arena = (struct arena){.pool = arena->pool};
}
