/* losses.c - turns the faults of an inventory into sentences for an operator. */
#include "broker/storage/archive/losses.h"

#include <stdio.h>
#include <sys/param.h>

#include "broker/storage/archive/stretch.h"
#include "common/base/clock.h"

#define TOPICS_TEXT_MAX (LOSS_TEXT_MAX - 1024u)

/* `ranges` has a descriptor for each series, which spans all its lost objects. */
static void widen(struct rows *ranges, const struct archive_object *o)
{
    for (uint32_t i = 0; i < ranges->count; i++) {
        struct archive_object *range = rows_at(ranges, i);
        if (range->series == o->series) {
            ENSURE(o->from >= range->from);
            range->to = o->to;
            return;
        }
    }
    rows_add(ranges, o);
}

static bool is_affected(const struct topic *t, const struct rows *ranges)
{
    for (uint32_t i = 0; i < ranges->count; i++) {
        const struct archive_object *range = rows_at(ranges, i);
        if (stretch_topic_begin(t, range) < range->to)
            return true;
    }
    return false;
}

/* Only the lost objects knew their topics, so these are all that share their series. Returns their number. */
static uint32_t list_topics(const struct state *s, const struct rows *ranges, char text[TOPICS_TEXT_MAX])
{
    uint32_t count = 0;
    size_t len = 0;
    for (uint32_t uid = 1; ranges->count > 0 && uid <= state_last_topic_uid(s); uid++) {
        const struct topic *t = state_topic_by_uid(s, uid);
        if (!t || !is_affected(t, ranges))
            continue;
        count++;
        if (len + t->name_len + sizeof ", " <= TOPICS_TEXT_MAX)
            len += (size_t)snprintf(text + len, TOPICS_TEXT_MAX - len, "%s%s", len > 0 ? ", " : "", t->name);
    }
    return count;
}

static void describe_messages(const struct state *s, const struct archive_inventory *inv, struct losses *out)
{
    struct rows ranges = ROWS_OF(struct archive_object);
    const struct item *first = NULL;
    uint64_t oldest_ms = UINT64_MAX, newest_ms = 0;
    uint32_t objects = 0;
    for (uint32_t i = 0; i < inv->items[ITEM_DATA].count; i++) {
        const struct item *item = rows_at(&inv->items[ITEM_DATA], i);
        if (item->fault == FAULT_NONE)
            continue;
        const struct archive_object *o = rows_at(&inv->catalog, (uint32_t)item->catalog_row);
        first = first ? first : item;
        oldest_ms = MIN(oldest_ms, o->oldest_ms);
        newest_ms = MAX(newest_ms, o->newest_ms);
        objects++;
        widen(&ranges, o);
    }
    char topics[TOPICS_TEXT_MAX] = "", oldest[CLOCK_TEXT_SIZE], newest[CLOCK_TEXT_SIZE];
    uint32_t topic_count = list_topics(s, &ranges, topics);
    rows_release(&ranges);
    if (!first || topic_count == 0)
        return;
    clock_text(oldest_ms, oldest);
    clock_text(newest_ms, newest);
    out->objects = objects;
    snprintf(
        out->messages, sizeof out->messages,
        "%s is %s. Lost objects: %u, with messages stored from %s to %s. Topics that may lack some (%u): %s",
        archive_inventory_name(inv, ITEM_DATA, first).text,
        first->fault == FAULT_MISSING ? "missing" : "damaged", objects, oldest, newest, topic_count, topics);
}

void losses_describe(const struct state *s, const struct archive_inventory *inv,
                     const struct restorable *restorable, struct losses *out)
{
    *out = (struct losses){0};
    describe_messages(s, inv, out);
    if (restorable->lost_to_ms == 0)
        return;
    char from[CLOCK_TEXT_SIZE], to[CLOCK_TEXT_SIZE] = "now";
    clock_text(restorable->lost_from_ms, from);
    if (restorable->is_current)
        clock_text(restorable->lost_to_ms, to);
    snprintf(out->moments, sizeof out->moments,
             "%s. Moments from %s to %s cannot be restored, for any topic.", restorable->cause.text, from,
             to);
}
