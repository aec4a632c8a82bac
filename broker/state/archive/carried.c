/* carried.c - what is known of carried topics and objects. broker/state/carry/commands.c changes it. */
#include "broker/state/archive/private.h"

bool state_is_carried(const struct topic *t)
{
    const struct archived_topic *archived = ((const struct topic_rec *)t)->archived;
    return archived && archived->spans[0].series == SERIES_CARRIED;
}

const struct archive_object *state_first_carried(const struct state *s)
{
    struct due first;
    if (timeline_first(&s->carried_places, &first, 1) == 0)
        return NULL;
    const struct archive_series *series = series_find(s, SERIES_CARRIED);
    ENSURE(series);
    return series->objects[archive_series_find(series, first.position)];
}

uint64_t state_rewinds(const struct state *s)
{
    return s->rewinds;
}

/* ---- a topic's record: carried_count u64, is_light_parent u8, continues_in_archive u8 ---- */

static struct key key_of(const struct topic_rec *t)
{
    return key_of_topic(CARRIED_TOPICS_LETTER, t->t.uid);
}

void carried_topic_put(struct state *s, const struct topic_rec *t)
{
    uint8_t fields[10] = {[8] = t->archived->is_light_parent, t->archived->continues_in_archive};
    put_le64(fields, t->archived->carried_count);
    struct key key = key_of(t);
    delta_put(&s->delta, &key, fields, sizeof fields);
}

void carried_topic_set_continued(struct state *s, struct topic_rec *t, bool is_continued)
{
    if (!state_is_carried(&t->t) || t->archived->continues_in_archive == is_continued)
        return;
    t->archived->continues_in_archive = is_continued;
    carried_topic_put(s, t);
}

void carried_topic_forget(struct state *s, const struct topic_rec *t)
{
    struct key key = key_of(t);
    delta_delete(&s->delta, &key);
}
