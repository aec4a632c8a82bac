/* ring.h - a circular list. Unlike those of sys/queue.h, it moves all its items to another in one step, and an item
 * leaves without knowing its list. */
#ifndef BROKER_FILTER_RING_H
#define BROKER_FILTER_RING_H

/* The head of a list, or an item's link. */
struct ring {
    struct ring *next, *previous;
};

static inline void ring_init(struct ring *head)
{
    head->next = head->previous = head;
}

static inline bool ring_is_empty(const struct ring *head)
{
    return head->next == head;
}

static inline void ring_append(struct ring *head, struct ring *item)
{
    *item = (struct ring){head, head->previous};
    head->previous->next = item;
    head->previous = item;
}

static inline void ring_remove(struct ring *item)
{
    item->previous->next = item->next;
    item->next->previous = item->previous;
}

/* Moves all items of `from` to the end of `to`. */
static inline void ring_splice(struct ring *to, struct ring *from)
{
    if (ring_is_empty(from))
        return;
    from->next->previous = to->previous;
    to->previous->next = from->next;
    from->previous->next = to;
    to->previous = from->previous;
    ring_init(from);
}

#endif
