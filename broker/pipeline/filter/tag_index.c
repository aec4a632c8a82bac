/*
 * tag_index.c - a table from the hash of a tag to its waiters; see tag_index.h.
 *
 * The first message with a hash takes its entry out of the table, and hands over all its waiters at once. The entry
 * lives on while they do, and remembers that message. Later waiters get a new entry.
 */
#include "broker/pipeline/filter/tag_index.h"

#include <sys/param.h>

#include "common/base/mem.h"
#include "common/base/table.h"

#define ROWS_AT_ONCE 64u
#define NEW_ROWS_MAX 65536u /* More are not read within apply. */

struct tag_entry {
    int32_t hash;
    uint32_t users;
    struct ring links;
    bool has_matched; /* The message at `queue_id` and `offset` was the first. */
    uint32_t queue_id;
    uint64_t offset;
    UT_hash_handle hh;
};

struct tag_link {
    struct ring ring; /* It comes first. It is in its entry's list, or in the list of the matched. */
    struct tag_entry *entry;
    void *owner;
};

struct tag_waiter {
    struct tag_index *index;
    uint64_t *began; /* These are the index's `ends` when the waiter came. They follow `links`. */
    uint32_t link_count;
    struct tag_link links[];
};

struct tag_index {
    struct tag_entry *entries;
    uint32_t users; /* It counts the waiters, and the creator until tag_index_close. */
    uint32_t topic_uid, first, count;
    uint64_t ends[]; /* For each queue, the offset of the first row that has not been read. */
};

static uint64_t end_of(const struct state *state, const struct topic *t, uint32_t queue_id)
{
    uint64_t min, max;
    ENSURE(state_queue_bounds(state, (struct str){t->name, t->name_len}, queue_id, &min, &max) == 0);
    return max;
}

struct tag_index *tag_index_new(const struct state *state, const struct topic *t, uint32_t first,
                                uint32_t count)
{
    struct tag_index *index = mem_new(1, sizeof *index + count * sizeof index->ends[0]);
    *index = (struct tag_index){.users = 1, .topic_uid = t->uid, .first = first, .count = count};
    for (uint32_t i = 0; i < count; i++)
        index->ends[i] = end_of(state, t, first + i);
    return index;
}

void tag_index_close(struct tag_index *index)
{
    if (!index || --index->users > 0)
        return;
    ENSURE(!index->entries);
    free(index);
}

bool tag_index_is_current(const struct tag_index *index, const struct state *state, const struct topic *t,
                          uint32_t first, uint32_t count)
{
    if (index->topic_uid != t->uid || index->first != first || index->count != count)
        return false;
    for (uint32_t i = 0; i < count; i++)
        if (index->ends[i] != end_of(state, t, first + i))
            return false;
    return true;
}

static struct tag_entry *find_entry(const struct tag_index *index, int32_t hash)
{
    struct tag_entry *entry;
    HASH_FIND(hh, index->entries, &hash, sizeof hash, entry);
    return entry;
}

bool tag_index_read(struct tag_index *index, struct state *state, const struct topic *t, uint32_t queue_id,
                    struct ring *matched)
{
    if (index->topic_uid != t->uid || queue_id - index->first >= index->count)
        return false;
    uint64_t *next = &index->ends[queue_id - index->first], end = end_of(state, t, queue_id);
    if (end <= *next || end - *next > NEW_ROWS_MAX)
        return false;
    while (*next < end) {
        struct index_row rows[ROWS_AT_ONCE];
        uint32_t count;
        if (state_rows(state, (struct str){t->name, t->name_len}, queue_id, *next, ROWS_AT_ONCE, rows,
                       &count) != 0)
            return false;
        for (uint32_t i = 0; i < count; i++, ++*next) {
            struct tag_entry *entry = find_entry(index, rows[i].tag_hash);
            if (!entry)
                continue;
            ENSURE(index->entries);
            HASH_DEL(index->entries, entry);
            entry->has_matched = true;
            entry->queue_id = queue_id;
            entry->offset = *next;
            ring_splice(matched, &entry->links);
        }
    }
    return true;
}

void *tag_index_first_owner(const struct ring *matched)
{
    ENSURE(!ring_is_empty(matched));
    return ((const struct tag_link *)matched->next)->owner;
}

static struct tag_entry *use_entry(struct tag_index *index, int32_t hash)
{
    struct tag_entry *entry = find_entry(index, hash);
    if (!entry) {
        entry = mem_new(1, sizeof *entry);
        entry->hash = hash;
        ring_init(&entry->links);
        HASH_ADD(hh, index->entries, hash, sizeof hash, entry);
    }
    entry->users++;
    return entry;
}

struct tag_waiter *tag_waiter_new(struct tag_index *index, const struct filter *filter, void *owner)
{
    uint32_t count = filter_tag_count(filter);
    ENSURE(count > 0 && count <= TAG_INDEX_TAGS_MAX);
    size_t began_bytes = index->count * sizeof index->ends[0];
    struct tag_waiter *w = mem_new(1, sizeof *w + count * sizeof w->links[0] + began_bytes);
    w->index = index;
    w->began = memcpy(w->links + count, index->ends, began_bytes);
    w->link_count = count;
    index->users++;
    for (uint32_t i = 0; i < count; i++) {
        struct tag_link *link = &w->links[i];
        link->entry = use_entry(index, filter_tag_hash(filter, i));
        link->owner = owner;
        ring_append(&link->entry->links, &link->ring);
    }
    return w;
}

void tag_waiter_free(struct tag_waiter *w)
{
    for (struct tag_link *link = w->links; link < w->links + w->link_count; link++) {
        ring_remove(&link->ring);
        if (--link->entry->users > 0)
            continue;
        if (!link->entry->has_matched) {
            ENSURE(w->index->entries);
            HASH_DEL(w->index->entries, link->entry);
        }
        free(link->entry);
    }
    tag_index_close(w->index);
    free(w);
}

uint64_t tag_waiter_unmatched_to(const struct tag_waiter *w, uint32_t queue_id, uint64_t from)
{
    uint32_t place = queue_id - w->index->first;
    if (place >= w->index->count || from < w->began[place])
        return from;
    uint64_t to = w->index->ends[place];
    /* After a match in one queue, nobody has looked for that tag in the others. */
    for (const struct tag_link *link = w->links; link < w->links + w->link_count; link++)
        if (link->entry->has_matched)
            to = MIN(to, link->entry->queue_id == queue_id ? link->entry->offset : from);
    return MAX(to, from);
}

size_t tag_waiter_bytes(uint32_t tag_count)
{
    return sizeof(struct tag_waiter) + sizeof(uint64_t) +
           tag_count * (sizeof(struct tag_link) + sizeof(struct tag_entry));
}
