/* objects.c - the series of objects: their table, its checkpoint records, and the objects of one topic. */
#include <sys/param.h>

#include "broker/state/archive/private.h"

static struct key series_key(uint64_t id)
{
    return key_of_position(ARCHIVE_OBJECTS_LETTER, id);
}

static struct key object_key(const struct archive_object *o)
{
    return key_of_due(ARCHIVE_OBJECTS_LETTER, o->series, o->from);
}

struct archive_series *series_find(const struct state *s, uint64_t id)
{
    struct archive_series *series;
    HASH_FIND(hh, s->archive.series, &id, sizeof id, series);
    return series;
}

const struct archive_series *state_archive_series(const struct state *s, uint64_t id)
{
    return series_find(s, id);
}

static struct archive_series *series_add(struct state *s, uint64_t id)
{
    struct archive_series *series = mem_new(1, sizeof *series);
    series->id = id;
    HASH_ADD(hh, s->archive.series, id, sizeof id, series);
    return series;
}

static void series_free(struct state *s, struct archive_series *series)
{
    for (uint32_t i = 0; i < series->count; i++)
        free(series->objects[i]);
    HASH_DEL(s->archive.series, series);
    free((void *)series->objects);
    free(series);
}

static uint32_t find_in(struct archive_object *const *objects, uint32_t count, dl_pos_t position)
{
    uint32_t low = 0, high = count;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (objects[middle]->to <= position)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

uint32_t archive_series_find(const struct archive_series *series, dl_pos_t position)
{
    return find_in(series->objects, series->count, position);
}

bool series_has_range(const struct archive_series *series, dl_pos_t from, dl_pos_t to)
{
    uint32_t first = series ? archive_series_find(series, from) : 0;
    uint32_t end = series ? archive_series_find(series, to) : 0;
    return first < end && series->objects[first]->from == from && series->objects[end - 1]->to == to;
}

/* ---- changes ---- */

static uint64_t *bytes_of(struct state *s, const struct archive_object *o)
{
    return object_is_carried(o) ? &s->archive.carried_bytes : &s->archive.bytes;
}

void series_put(struct state *s, const struct archive_series *series)
{
    const uint64_t fields[] = {series->purge_from, series->purge_to, series->compacted_to};
    struct key key = series_key(series->id);
    delta_put(&s->delta, &key, fields, sizeof fields);
}

void series_mark_for_purge(struct state *s, uint64_t id, dl_pos_t from, dl_pos_t to)
{
    struct archive_series *series = series_find(s, id);
    if (!series || from >= to)
        return;
    bool has_range = series->purge_from < series->purge_to;
    series->purge_from = has_range ? MIN(series->purge_from, from) : from;
    series->purge_to = has_range ? MAX(series->purge_to, to) : to;
    series_put(s, series);
}

static void insert(struct state *s, struct archive_series *series, uint32_t index,
                   const struct archive_object *o)
{
    series->objects = (struct archive_object **)mem_grow((void *)series->objects, series->count, &series->cap,
                                                         sizeof *series->objects);
    memmove((void *)&series->objects[index + 1], (void *)&series->objects[index],
            (series->count++ - index) * sizeof *series->objects);
    series->objects[index] = memcpy(mem_new(1, sizeof *o), o, sizeof *o);
    s->archive.object_count++;
    *bytes_of(s, o) += o->size;
    if (object_is_carried(o))
        (void)timeline_add(&s->carried_places, &(struct due){.due_ms = o->serial, .position = o->from});
}

static void remove_before(struct state *s, struct archive_series *series, uint32_t index, dl_pos_t to)
{
    uint32_t end = index;
    for (; end < series->count && series->objects[end]->to <= to; end++) {
        const struct archive_object *o = series->objects[end];
        struct key key = object_key(o);
        delta_delete(&s->delta, &key);
        s->archive.object_count--;
        *bytes_of(s, o) -= o->size;
        if (object_is_carried(o))
            (void)timeline_take(&s->carried_places, o->serial, o->from, &(struct due){0});
        s->archive.removals++;
        free(series->objects[end]);
    }
    if (end == index)
        return;
    memmove((void *)&series->objects[index], (void *)&series->objects[end],
            (series->count - end) * sizeof *series->objects);
    series->count -= end - index;
}

void series_replace(struct state *s, uint64_t id, dl_pos_t from, dl_pos_t to,
                    const struct archive_object *object)
{
    struct archive_series *series = series_find(s, id);
    if (!series) {
        series = series_add(s, id);
        series_put(s, series);
    }
    uint32_t index = archive_series_find(series, from);
    remove_before(s, series, index, to);
    if (object) {
        struct key key = object_key(object);
        delta_put(&s->delta, &key, object, sizeof *object);
        insert(s, series, index, object);
    }
    if (series->count == 0) {
        struct key key = series_key(id);
        delta_delete(&s->delta, &key);
        series_free(s, series);
    }
}

/* ---- the table ---- */

/* A series' record comes before those of its objects, and these are in order. */
static int load(struct state *s, struct rd *key, struct rd *value)
{
    uint64_t id = rd_be64(key);
    struct archive_series *series = series_find(s, id);
    struct archive_object object;
    if (rd_left(key) == 0 && !series) {
        series = series_add(s, id);
        series->purge_from = rd_le64(value);
        series->purge_to = rd_le64(value);
        series->compacted_to = rd_le64(value);
        return key->bad || value->bad || rd_left(value) > 0 ? ERR_DAMAGED : 0;
    }
    if (!series || rd_left(value) != sizeof object)
        return ERR_DAMAGED;
    memcpy(&object, value->p, sizeof object);
    insert(s, series, series->count, &object);
    return 0;
}

static uint64_t digest(const struct state *s)
{
    uint64_t sum = 0;
    for (const struct archive_series *series = s->archive.series; series; series = series->hh.next) {
        const uint64_t fields[] = {series->id, series->purge_from, series->purge_to, series->compacted_to};
        sum += digest_bytes(DIGEST_SEED, fields, sizeof fields);
        for (uint32_t i = 0; i < series->count; i++)
            sum += digest_bytes(DIGEST_SEED, series->objects[i], sizeof *series->objects[i]);
    }
    return sum;
}

static void release(struct state *s)
{
    timeline_release(&s->carried_places);
    while (s->archive.series)
        series_free(s, s->archive.series); /* NOLINT(clang-analyzer-unix.Malloc): HASH_DEL moves the head. */
}

const struct table archive_objects_table = {
    .letter = ARCHIVE_OBJECTS_LETTER,
    .name = "objects of the archive",
    .load = load,
    .digest = digest,
    .release = release,
};

/* ---- the objects of a topic ---- */

void state_archive_view(const struct state *s, const struct topic *t, struct archive_view *view)
{
    const struct archived_topic *archived = ((const struct topic_rec *)t)->archived;
    view->count = view->part_count = 0;
    for (uint32_t i = 0; archived && i < archived->span_count; i++) {
        const struct archive_series *series = series_find(s, archived->spans[i].series);
        if (!series)
            continue;
        uint32_t first = archive_series_find(series, MAX(archived->spans[i].from, archived->begin));
        uint32_t end = i + 1 < archived->span_count ? archive_series_find(series, archived->spans[i + 1].from)
                                                    : series->count;
        if (first >= end)
            continue;
        view->parts[view->part_count].objects = series->objects + first;
        view->parts[view->part_count++].count = end - first;
        view->count += end - first;
    }
}

const struct archive_object *archive_view_at(const struct archive_view *view, uint32_t index)
{
    ENSURE(index < view->count);
    uint32_t part = 0;
    for (; index >= view->parts[part].count; part++)
        index -= view->parts[part].count;
    return view->parts[part].objects[index];
}

uint32_t archive_view_find(const struct archive_view *view, dl_pos_t position)
{
    uint32_t index = 0;
    for (uint32_t part = 0; part < view->part_count; part++)
        index += find_in(view->parts[part].objects, view->parts[part].count, position);
    return index;
}
