/*
 * grpc_arena.h - memory for the fixed part of an nghttp2 session, which shrinks while the session is idle.
 *
 * A new session allocates about 25 KiB of tables and buffers, which stay nearly all zeros. An arena keeps them in pages
 * of its own. While it is packed, it holds only the words that are not zero, and the kernel has the pages. Unpacking
 * restores every byte at its old address, so nghttp2 notices nothing.
 */
#ifndef COMMON_GRPC_ARENA_H
#define COMMON_GRPC_ARENA_H

#include <nghttp2/nghttp2.h>
#include <stdbool.h>

struct grpc_arena {
    uint64_t *pages;
    size_t used_bytes;
    bool sealed;     /* Once this is set, new allocations come from the heap. */
    uint8_t *packed; /* It is NULL unless the arena is packed. */
    size_t packed_bytes;
};

/* Makes an empty arena, and returns an allocator for it. The arena must not move afterwards. */
nghttp2_mem grpc_arena_init(struct grpc_arena *arena);
/* Returns the pages to the kernel. The arena's memory must not be used until grpc_arena_unpack. */
void grpc_arena_pack(struct grpc_arena *arena);
/* Restores the memory of a packed arena. */
void grpc_arena_unpack(struct grpc_arena *arena);
/* Frees an arena that is not packed. */
void grpc_arena_release(struct grpc_arena *arena);

#endif
