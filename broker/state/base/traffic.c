/*
 * traffic.c - to which topics and groups something has happened since the front last looked, for its statistics.
 *
 * A message costs a few additions here and no search, since apply has its topic at hand; a quiet topic costs nothing.
 * This is no table: it is in no checkpoint and no digest.
 */
#include "broker/state/internal.h"

const uint32_t traffic_sizes[TRAFFIC_SIZES] = {1 << 10, 4 << 10, 512 << 10, 1 << 20, 2 << 20, 4 << 20};

void state_watch_traffic(struct state *s, uint64_t from_ms)
{
    s->traffic.watched = true;
    s->traffic.from_ms = from_ms;
}

void traffic_note(struct state *s, struct topic_rec *t, const struct message_summary *m)
{
    struct traffic_list *list = &s->traffic;
    if (!list->watched)
        return;
    if (t->traffic_at == 0) {
        list->rows = mem_grow(list->rows, list->count, &list->cap, sizeof *list->rows);
        list->rows[list->count] = (struct traffic){.topic_uid = t->t.uid};
        t->traffic_at = ++list->count;
    }
    if (m && m->store_ms >= list->from_ms) {
        struct traffic *row = &list->rows[t->traffic_at - 1];
        row->messages++;
        row->bytes += m->full_size;
        for (uint32_t i = 0; i < TRAFFIC_SIZES && m->full_size > traffic_sizes[i]; i++)
            row->larger[i]++;
    }
}

bool state_take_traffic(struct state *s, struct traffic *out)
{
    if (s->traffic.count == 0)
        return false;
    *out = s->traffic.rows[--s->traffic.count];
    struct topic_rec *t = topics_find_uid(s, out->topic_uid);
    if (t)
        t->traffic_at = 0;
    return true;
}

/* ---- notices ---- */

static void add_notice(struct traffic_list *list, enum notice_kind kind, struct str name)
{
    if (!list->watched)
        return;
    if (!list->notices)
        list->notices = mem_new(NOTICES_KEPT, sizeof *list->notices);
    struct notice *n = &list->notices[list->notice_count++ % NOTICES_KEPT];
    n->kind = kind;
    ENSURE(str_copy(name, n->name, sizeof n->name));
}

void traffic_note_deleted(struct state *s, struct str topic)
{
    add_notice(&s->traffic, NOTICE_TOPIC_DELETED, topic);
}

void traffic_note_group(struct state *s, struct str group)
{
    add_notice(&s->traffic, NOTICE_GROUP, group);
}

uint64_t state_notice_count(const struct state *s)
{
    return s->traffic.notice_count;
}

const struct notice *state_notice(const struct state *s, uint64_t number)
{
    ENSURE(number < s->traffic.notice_count && s->traffic.notice_count - number <= NOTICES_KEPT);
    return &s->traffic.notices[number % NOTICES_KEPT];
}
