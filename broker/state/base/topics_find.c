/*
 * topics_find.c - a topic by its name, or by its uid. The table itself is in topics.c.
 *
 * Each message looks for its topic by name, on each replica. When many topics are written at once, none of them is in
 * the processor's cache, and uthash would visit several on the way to the right one. So names have their own table,
 * with linear probing and at most half full, which touches no topic but the one that is asked for.
 */
#include "broker/state/internal.h"

#define SLOTS_MIN 16u

struct topic_slot {
    uint64_t hash;
    struct topic_rec *topic; /* NULL: free */
};

uint64_t topic_index_hash(struct str name)
{
    return digest_u64(digest_bytes(DIGEST_SEED, name.p, name.len), 0);
}

static struct str name_of(const struct topic_rec *t)
{
    return (struct str){t->t.name, t->t.name_len};
}

static struct topic_slot *slot_at(const struct topic_index *index, uint64_t i)
{
    return &index->slots[i & (index->cap - 1)];
}

static void put(struct topic_index *index, struct topic_slot slot)
{
    uint64_t i = slot.hash;
    while (slot_at(index, i)->topic)
        i++;
    *slot_at(index, i) = slot;
}

static void grow(struct topic_index *index)
{
    struct topic_index old = *index;
    index->cap = old.cap ? 2 * old.cap : SLOTS_MIN;
    index->slots = mem_new(index->cap, sizeof *index->slots);
    for (uint32_t i = 0; i < old.cap; i++)
        if (old.slots[i].topic)
            put(index, old.slots[i]);
    free(old.slots);
}

void topic_index_add(struct topic_index *index, struct topic_rec *t)
{
    if (2 * ++index->count > index->cap)
        grow(index);
    put(index, (struct topic_slot){topic_index_hash(name_of(t)), t});
}

void topic_index_remove(struct topic_index *index, const struct topic_rec *t)
{
    uint64_t i = topic_index_hash(name_of(t));
    while (slot_at(index, i)->topic != t)
        i++;
    slot_at(index, i)->topic = NULL;
    index->count--;
    /* A search ends at a free slot, so the topics behind this one take their places anew. */
    while (slot_at(index, ++i)->topic) {
        struct topic_slot moved = *slot_at(index, i);
        slot_at(index, i)->topic = NULL;
        put(index, moved);
    }
}

/* The next topic with this hash, from slot *i on. */
static struct topic_rec *probe(const struct topic_index *index, uint64_t hash, uint64_t *i)
{
    while (index->count > 0 && slot_at(index, *i)->topic) {
        const struct topic_slot *slot = slot_at(index, (*i)++);
        if (slot->hash != hash)
            continue;
        __builtin_prefetch(slot->topic->t.name); /* three cache lines in the time of one */
        __builtin_prefetch(&slot->topic->t.name_len);
        __builtin_prefetch(&slot->topic->traffic_at);
        return slot->topic;
    }
    return NULL;
}

const struct topic_rec *topic_index_guess(const struct topic_index *index, uint64_t hash)
{
    uint64_t i = hash;
    return probe(index, hash, &i);
}

struct topic_rec *topics_find(const struct state *s, struct str name)
{
    uint64_t hash = topic_index_hash(name), i = hash;
    struct topic_rec *t;
    do
        t = probe(&s->topics_by_name, hash, &i);
    while (t && !str_eq(name, name_of(t)));
    return t;
}

struct topic_rec *topics_find_uid(const struct state *s, uint32_t uid)
{
    struct topic_rec *t;
    HASH_FIND(by_uid, s->topics_by_uid, &uid, sizeof uid, t);
    return t;
}

const struct topic *state_topic_by_uid(const struct state *s, uint32_t uid)
{
    const struct topic_rec *t = topics_find_uid(s, uid);
    return t ? &t->t : NULL;
}

uint32_t state_last_topic_uid(const struct state *s)
{
    return s->next_uid - 1;
}

struct topic_rec *owner_find(const struct state *s, struct str name)
{
    return name.len == 0 ? s->keys : topics_find(s, name);
}

struct topic_rec *owner_find_uid(const struct state *s, uint32_t uid)
{
    return uid == 0 ? s->keys : topics_find_uid(s, uid);
}
