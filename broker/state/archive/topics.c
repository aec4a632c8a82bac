/* topics.c - what the archive has of each topic: its series, its bytes, and where its queues begin. */
#include <sys/param.h>

#include "broker/state/archive/private.h"

const struct archived_topic *state_archived_topic(const struct topic *t)
{
    return ((const struct topic_rec *)t)->archived;
}

bool archive_takes_topic(const struct topic *t)
{
    struct str name = {t->name, t->name_len};
    return !str_is(name, TOPIC_DELAYED) && !str_is(name, TOPIC_TIMERS) && !str_is(name, TOPIC_HALVES);
}

static struct key topic_key(const struct topic_rec *t)
{
    return key_of_topic(ARCHIVED_TOPICS_LETTER, t->t.uid);
}

/* The first offsets have a record of their own, because they change less often. */
static struct key mins_key(const struct topic_rec *t)
{
    return key_of_queue(ARCHIVED_TOPICS_LETTER, t->t.uid, 0);
}

static void add_span(struct archived_topic *archived, struct archive_span span)
{
    archived->spans = mem_resize(archived->spans, archived->span_count + 1, sizeof span);
    archived->spans[archived->span_count++] = span;
}

static void release_topic(struct topic_rec *t)
{
    if (!t->archived)
        return;
    free(t->archived->spans);
    free(t->archived->mins);
    free(t->archived);
    t->archived = NULL;
}

/* ---- changes ---- */

void archived_topic_put(struct state *s, const struct topic_rec *t)
{
    const struct archived_topic *archived = t->archived;
    uint8_t fields[3 * sizeof(uint64_t) + ARCHIVE_SPANS_MAX * sizeof *archived->spans];
    struct wr w = wr_of(fields, sizeof fields);
    wr_le64(&w, archived->begin);
    wr_le64(&w, archived->local_from);
    wr_le64(&w, archived->bytes);
    wr_bytes(&w, archived->spans, archived->span_count * sizeof *archived->spans);
    ENSURE(!w.full);
    struct key key = topic_key(t);
    delta_put(&s->delta, &key, fields, (size_t)(w.p - fields));
    s->archive.local_from_max = MAX(s->archive.local_from_max, archived->local_from);
}

void archived_topic_append(struct state *s, struct topic_rec *t, struct archive_span span, uint64_t bytes)
{
    if (!t->archived) {
        t->archived = mem_new(1, sizeof *t->archived);
        t->archived->begin = span.from;
    }
    struct archived_topic *archived = t->archived;
    bool is_new_span =
        archived->span_count == 0 || archived->spans[archived->span_count - 1].series != span.series;
    if (is_new_span)
        add_span(archived, span);
    archived->bytes += bytes;
    if (is_new_span || bytes > 0)
        archived_topic_put(s, t);
}

void archived_topic_expire(struct state *s, struct topic_rec *t, dl_pos_t before)
{
    struct archived_topic *archived = t->archived;
    archived->begin = MAX(archived->begin, before);
    archived->local_from = MAX(archived->local_from, before);
    while (archived->span_count > 1 && archived->spans[1].from <= archived->begin)
        memmove(archived->spans, archived->spans + 1, --archived->span_count * sizeof *archived->spans);
    struct archive_view view;
    state_archive_view(s, &t->t, &view);
    if (view.count == 0) /* The bytes in an object that was lost were never taken off. */
        archived->bytes = 0;
    archived_topic_put(s, t);
    traffic_note(s, t, NULL);
}

void archived_topic_raise_mins(struct state *s, struct topic_rec *t, const uint64_t *mins, size_t pairs)
{
    struct archived_topic *archived = t->archived;
    archived->mins = mem_resize(archived->mins, t->t.queue_count, sizeof *archived->mins);
    for (; archived->min_count < t->t.queue_count; archived->min_count++)
        archived->mins[archived->min_count] = 0;
    for (; pairs > 0; pairs--, mins += 2) {
        uint32_t queue_id = archive_queue_id(mins[0]);
        if (queue_id < archived->min_count)
            archived->mins[queue_id] = MAX(archived->mins[queue_id], MIN(mins[1], t->queues[queue_id].max));
    }
    struct key key = mins_key(t);
    delta_put(&s->delta, &key, archived->mins, archived->min_count * sizeof *archived->mins);
}

void archived_topic_forget(struct state *s, struct topic_rec *t)
{
    if (!t->archived)
        return;
    struct key key = topic_key(t);
    delta_delete(&s->delta, &key);
    key = mins_key(t);
    delta_delete(&s->delta, &key);
    carried_topic_forget(s, t);
    release_topic(t);
}

static void drop_topic(struct state *s, struct topic_rec *t)
{
    const struct archived_topic *archived = t->archived;
    for (uint32_t i = 0; archived && i < archived->span_count; i++)
        series_mark_for_purge(s, archived->spans[i].series, MAX(archived->spans[i].from, archived->begin),
                              i + 1 < archived->span_count ? archived->spans[i + 1].from
                                                           : s->archive.head.end);
    release_topic(t);
}

/* ---- the table ---- */

static int load_mins(struct topic_rec *t, struct rd *value)
{
    size_t count = rd_left(value) / sizeof(uint64_t);
    if (!t->archived || t->archived->mins || count > t->t.queue_count ||
        rd_left(value) % sizeof(uint64_t) != 0)
        return ERR_DAMAGED;
    t->archived->mins = mem_copy(value->p, rd_left(value));
    t->archived->min_count = (uint32_t)count;
    return 0;
}

static int load(struct state *s, struct rd *key, struct rd *value)
{
    struct topic_rec *t = topics_find_uid(s, rd_be32(key));
    if (!t)
        return ERR_DAMAGED;
    if (rd_left(key) > 0)
        return load_mins(t, value);
    struct archived_topic *archived = t->archived = mem_new(1, sizeof *archived);
    archived->begin = rd_le64(value);
    archived->local_from = rd_le64(value);
    archived->bytes = rd_le64(value);
    while (rd_left(value) > 0 && archived->span_count < ARCHIVE_SPANS_MAX) {
        dl_pos_t from = rd_le64(value);
        add_span(archived, (struct archive_span){from, rd_le64(value)});
    }
    s->archive.local_from_max = MAX(s->archive.local_from_max, archived->local_from);
    return value->bad || rd_left(value) > 0 || archived->span_count == 0 ? ERR_DAMAGED : 0;
}

static uint64_t digest(const struct state *s)
{
    uint64_t sum = 0;
    for (const struct topic_rec *t = s->topics_by_uid; t; t = t->by_uid.next) {
        const struct archived_topic *archived = t->archived;
        if (!archived)
            continue;
        const uint64_t fields[] = {t->t.uid, archived->begin, archived->local_from, archived->bytes};
        uint64_t h = digest_bytes(DIGEST_SEED, fields, sizeof fields);
        h = digest_bytes(h, archived->spans, archived->span_count * sizeof *archived->spans);
        sum += digest_bytes(h, archived->mins, archived->min_count * sizeof *archived->mins);
    }
    return sum;
}

static void release(struct state *s)
{
    for (struct topic_rec *t = s->topics_by_uid; t; t = t->by_uid.next)
        release_topic(t);
}

const struct table archived_topics_table = {
    .letter = ARCHIVED_TOPICS_LETTER,
    .name = "archived topics",
    .numbers = "4",
    .load = load,
    .digest = digest,
    .release = release,
    .drop_topic = drop_topic,
};
