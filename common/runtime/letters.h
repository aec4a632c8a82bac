/*
 * letters.h - records of any length, one behind the other in one block of memory: what two loops tell each other in
 * a turn. Pure. The owner sets the limit, by looking at `len` and `count`.
 */
#ifndef COMMON_LETTERS_H
#define COMMON_LETTERS_H

#include <stddef.h>
#include <stdint.h>

struct letter {
    uint32_t kind, len;
    uint8_t data[]; /* aligned for pointers and 64-bit numbers */
};

/* All zero: empty. */
struct letters {
    uint8_t *bytes;
    size_t len, cap;
    uint32_t count;
};

/* Add a letter, and return where its `len` bytes are to be put. Earlier letters may move. */
void *letters_add(struct letters *all, uint32_t kind, size_t len);
/* Move all letters of `from` behind those of `to`; without copying, if `to` is empty. */
void letters_move(struct letters *to, struct letters *from);
/* The letter at *at, which begins at 0 and is moved on; NULL behind the last one. */
struct letter *letters_next(const struct letters *all, size_t *at);
void letters_clear(struct letters *all); /* keeps the memory, unless it is much */
void letters_release(struct letters *all);

#endif
