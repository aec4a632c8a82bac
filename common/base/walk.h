/*
 * walk.h - going through a table, a few items at a time, while the table changes.
 *
 * What is in the table from the beginning of the walk to its end is met exactly once. What comes meanwhile is met
 * last; what goes before its turn is not met.
 *
 * For tables of uthash: new items come last in their order. The owner of the table keeps one `struct walks` for it
 * and tells it of every item that leaves. Loop thread only.
 *
 *     struct walk w;
 *     walk_begin(&table->walks, &w, table->items, offsetof(struct item, hh.next));
 *     while ((item = walk_next(&w)))
 *         ...
 *     walk_end(&w);
 */
#ifndef COMMON_WALK_H
#define COMMON_WALK_H

#include <stddef.h>
#include <sys/queue.h>

/* One walk; the walker's memory, which must stay where it is. */
struct walk {
    LIST_ENTRY(walk) link;
    void *next;    /* whose turn it is; NULL: nobody is left */
    size_t behind; /* where an item has the pointer to the one behind it */
};

/* All walks through one table. Zeroed memory is an empty list. */
LIST_HEAD(walks, walk);

static inline void walk_begin(struct walks *of, struct walk *w, void *first, size_t behind)
{
    w->next = first;
    w->behind = behind;
    LIST_INSERT_HEAD(of, w, link);
}

static inline void *walk_behind(const struct walk *w, void *item)
{
    return *(void **)(void *)((char *)item + w->behind);
}

/* What walk_next would give; it stays next. */
static inline void *walk_peek(const struct walk *w)
{
    return w->next;
}

/* The next item, or NULL. Lent until it leaves the table. */
static inline void *walk_next(struct walk *w)
{
    void *item = w->next;
    if (item)
        w->next = walk_behind(w, item);
    return item;
}

static inline void walk_end(struct walk *w)
{
    LIST_REMOVE(w, link);
}

/* For the owner of the table: this item is about to leave it. */
static inline void walks_leave(struct walks *of, void *item)
{
    struct walk *w;
    LIST_FOREACH(w, of, link) {
        if (w->next == item)
            w->next = walk_behind(w, item);
    }
}

#endif
