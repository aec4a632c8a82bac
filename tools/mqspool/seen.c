/*
 * seen.c - see seen.h. A generation is a hash table with linear probing, at most half full. The low half of a digest
 * chooses the slot, and the slot holds the high half. So about two new keys in 10^9 are taken for old ones; such a
 * message is stored, too, and only lacks the protection against duplicates.
 */
#include "tools/mqspool/seen.h"

#include "common/base/mem.h"

#define FAILED_SLOTS 4096u /* A retry whose slot was overwritten gets the current scope. */

enum { SLOT_EMPTY, SLOT_REMOVED, SLOT_FIRST_MARK };
#define SLOT_REPEATED 0x80000000u /* This bit says that the key has come more than once. */

struct failed_send {
    uint64_t digest, scope;
};

struct seen {
    struct key_log *log;
    uint32_t count, slots;
    uint32_t *newer, *older;
    uint32_t used; /* slots of `newer` */
    struct failed_send failed[FAILED_SLOTS];
};

/* FNV-1a, and a last mix as in SplitMix64: keys differ in their last characters only. */
uint64_t seen_digest(uint64_t digest, struct str text)
{
    uint64_t h = digest ^ 0xcbf29ce484222325u;
    for (size_t i = 0; i < text.len; i++)
        h = (h ^ (uint8_t)text.p[i]) * 0x100000001b3u;
    h = (h ^ h >> 30) * 0xbf58476d1ce4e5b9u;
    h = (h ^ h >> 27) * 0x94d049bb133111ebu;
    return h ^ h >> 31;
}

static uint32_t mark_of(uint64_t digest)
{
    uint32_t mark = (uint32_t)(digest >> 32) & ~SLOT_REPEATED;
    return mark < SLOT_FIRST_MARK ? SLOT_FIRST_MARK : mark;
}

/* The slot that has it, or the empty one where it belongs. */
static uint32_t *slot_of(const struct seen *s, uint32_t *table, uint64_t digest)
{
    uint32_t i = (uint32_t)digest % s->slots, mark = mark_of(digest);
    while (table[i] != SLOT_EMPTY && (table[i] & ~SLOT_REPEATED) != mark)
        i = (i + 1) % s->slots;
    return &table[i];
}

static void begin_generation(struct seen *s)
{
    free(s->older);
    s->older = s->newer;
    s->newer = mem_new(s->slots, sizeof *s->newer);
    s->used = 0;
    key_log_renew_scope(s->log);
}

/* A key of the older generation enters the newer one: a program may send one object for ever. */
bool seen_add(struct seen *s, uint64_t digest)
{
    uint32_t *slot = slot_of(s, s->newer, digest);
    if (*slot != SLOT_EMPTY) {
        *slot |= SLOT_REPEATED;
        return false;
    }
    bool is_new = *slot_of(s, s->older, digest) == SLOT_EMPTY;
    if (s->used == s->count)
        begin_generation(s);
    *slot_of(s, s->newer, digest) = mark_of(digest) | (is_new ? 0 : SLOT_REPEATED);
    s->used++;
    return is_new;
}

uint64_t seen_take_scope(struct seen *s, uint64_t digest)
{
    struct failed_send *failed = &s->failed[digest % FAILED_SLOTS];
    if (failed->digest != digest)
        return key_log_scope(s->log);
    failed->digest = 0;
    return failed->scope;
}

void seen_remove(struct seen *s, uint64_t digest, uint64_t scope)
{
    uint32_t *slot = slot_of(s, s->newer, digest);
    if (*slot == SLOT_EMPTY)
        slot = slot_of(s, s->older, digest);
    if (*slot != mark_of(digest))
        return;
    *slot = SLOT_REMOVED;
    s->failed[digest % FAILED_SLOTS] = (struct failed_send){digest, scope};
}

static void add_loaded(void *arg, uint64_t digest)
{
    (void)seen_add(arg, digest);
}

struct seen *seen_open(struct key_log *log, uint32_t count)
{
    struct seen *s = mem_new(1, sizeof *s);
    s->log = log;
    s->count = count;
    s->slots = 2 * count;
    s->newer = mem_new(s->slots, sizeof *s->newer);
    s->older = mem_new(s->slots, sizeof *s->older);
    key_log_load(log, add_loaded, s);
    return s;
}

void seen_close(struct seen *s)
{
    if (!s)
        return;
    free(s->newer);
    free(s->older);
    free(s);
}
