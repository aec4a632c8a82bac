/* letters.c - see letters.h. */
#include "common/runtime/letters.h"

#include "common/base/mem.h"

#define LETTERS_ALIGN       8u
#define LETTERS_FIRST_BYTES 1024u
#define LETTERS_KEEP_BYTES  (1024u * 1024)

static size_t whole_size(size_t len)
{
    return (sizeof(struct letter) + len + LETTERS_ALIGN - 1) & ~(size_t)(LETTERS_ALIGN - 1);
}

static void *room_for(struct letters *all, size_t len)
{
    size_t need = all->len + len;
    if (need > all->cap) {
        size_t doubled = all->cap ? 2 * all->cap : LETTERS_FIRST_BYTES;
        all->cap = need > doubled ? need : doubled;
        all->bytes = mem_resize(all->bytes, all->cap, 1);
    }
    all->len = need;
    return all->bytes + need - len;
}

void *letters_add(struct letters *all, uint32_t kind, size_t len)
{
    ENSURE(len <= UINT32_MAX);
    struct letter *letter = room_for(all, whole_size(len));
    letter->kind = kind;
    letter->len = (uint32_t)len;
    all->count++;
    return letter->data;
}

void letters_move(struct letters *to, struct letters *from)
{
    if (to->count == 0) {
        struct letters empty = *to;
        *to = *from;
        *from = empty;
    } else if (from->count > 0) {
        memcpy(room_for(to, from->len), from->bytes, from->len);
        to->count += from->count;
        letters_clear(from);
    }
}

struct letter *letters_next(const struct letters *all, size_t *at)
{
    if (*at >= all->len)
        return NULL;
    struct letter *letter = (void *)(all->bytes + *at);
    *at += whole_size(letter->len);
    return letter;
}

void letters_clear(struct letters *all)
{
    all->len = all->count = 0;
    if (all->cap > LETTERS_KEEP_BYTES)
        letters_release(all);
}

void letters_release(struct letters *all)
{
    free(all->bytes);
    *all = (struct letters){0};
}
