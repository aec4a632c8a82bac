/* orderly.c - derives from locks, leases and messages whether a topic's order is in use; see orderly.h. */
#include "broker/state/base/orderly.h"

#include <utlist.h>

#include "broker/state/internal.h"
#include "common/protocol/catalogue.h"

bool topic_has_orderly_consumers(const struct topic *t)
{
    const struct topic_rec *rec = (const struct topic_rec *)t;
    return rec->locks || rec->fifo_lease_queues > 0;
}

bool topic_was_written(const struct topic *t)
{
    for (uint32_t i = 0; i < t->queue_count; i++)
        if (((const struct topic_rec *)t)->queues[i].max > 0)
            return true;
    return false;
}

/* The last send also tells of a message that waits for its time or its commit. */
bool topic_order_is_in_use(const struct topic *t)
{
    bool promises_order = topic_is_ordered(t) || (t->attributes && strstr(t->attributes, "\"LITE\""));
    return topic_has_orderly_consumers(t) ||
           (promises_order && (((const struct topic_rec *)t)->last_send.index > 0 || topic_was_written(t)));
}

void orderly_note_use(struct state *s, const struct topic *t)
{
    if (s->level >= LEVEL_OWED && !topic_has_orderly_consumers(t))
        catalogue_note(s, OBJECT_TOPIC, str_of(t->name));
}

void orderly_track(struct state *s, struct topic_rec *t)
{
    if (!t->orderly_prev)
        DL_APPEND2(s->orderly_topics, t, orderly_prev, orderly_next);
}

void orderly_untrack(struct state *s, struct topic_rec *t)
{
    if (!t->orderly_prev)
        return;
    /* NOLINTNEXTLINE(clang-analyzer-core.NullDereference): a head that is not alone has a successor. */
    DL_DELETE2(s->orderly_topics, t, orderly_prev, orderly_next);
    t->orderly_prev = t->orderly_next = nullptr;
}

static void append(struct orderly_topics *topics, const struct topic *t)
{
    topics->at = mem_grow((void *)topics->at, topics->count, &topics->cap, sizeof(struct topic *));
    topics->at[topics->count++] = t;
}

struct orderly_topics orderly_list(const struct state *s)
{
    struct orderly_topics topics = {0};
    for (const struct topic_rec *t = s->topics_by_uid; t && s->level >= LEVEL_OWED; t = t->by_uid.next)
        if (topic_order_is_in_use(&t->t))
            append(&topics, &t->t);
    return topics;
}

struct orderly_topics orderly_list_consumed(struct state *s)
{
    struct orderly_topics topics = {0};
    for (struct topic_rec *t = s->orderly_topics, *next; t; t = next) {
        next = t->orderly_next;
        if (!topic_has_orderly_consumers(&t->t))
            orderly_untrack(s, t);
        else if (s->level >= LEVEL_OWED)
            append(&topics, &t->t);
    }
    return topics;
}

static int compare_names(const void *a, const void *b)
{
    return strcmp((*(const struct topic *const *)a)->name, (*(const struct topic *const *)b)->name);
}

void orderly_publish(struct state *s, struct orderly_topics topics, bool is_in_use)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < topics.count; i++)
        if (topic_order_is_in_use(topics.at[i]) == is_in_use)
            topics.at[count++] = topics.at[i];
    /* The catalogue numbers its records, and the order of a hash table differs between replicas. */
    if (count > 1)
        qsort((void *)topics.at, count, sizeof(struct topic *), compare_names);
    for (uint32_t i = 0; i < count; i++)
        catalogue_note(s, OBJECT_TOPIC, str_of(topics.at[i]->name));
    free((void *)topics.at);
}
