/* census.c - see census.h. */
#include "admin/stats/census.h"

#include <malloc.h>
#include <stdio.h>

#include "client/route/route.h"
#include "common/base/mem.h"
#include "common/protocol/internal_names.h"

#define OVERHEAD_BYTES 16u    /* of malloc and of a hash table's buckets, for each item */
#define LATELY_MS      30000u /* see queue_facts.lately */
#define READING_KEY    offsetof(struct reading, readers)
#define TAIL_BYTES     (sizeof(struct place) - sizeof((struct stored_bookmark){0}.head))

/* RocketMQ's brokers do not say since when an offset stands still or falls behind, so we watch it ourselves. */
struct watch {
    uint64_t offset, moved_ms;
    struct lag_trend trend;
};

/* ---- memory ---- */

/* Zeroed; NULL: the budget is used up. */
static void *take(struct census_page *p, size_t bytes)
{
    if (p->census->bytes + bytes > p->census->max_bytes) {
        p->source->incomplete = true;
        return NULL;
    }
    void *item = mem_new(1, bytes);
    p->census->bytes += malloc_usable_size(item) + OVERHEAD_BYTES;
    return item;
}

static void give_back(struct census *c, void *item)
{
    if (item)
        c->bytes -= malloc_usable_size(item) + OVERHEAD_BYTES;
    free(item);
}

static void set_text(struct census_page *p, char **text, struct str value)
{
    give_back(p->census, *text);
    *text = value.len > 0 ? take(p, value.len + 1) : NULL;
    if (*text)
        memcpy(*text, value.p, value.len);
}

static void store_place(struct census_page *p, struct stored_bookmark *stored, const struct place *place)
{
    static const uint8_t zeros[TAIL_BYTES];
    const uint8_t *tail = (const uint8_t *)place + sizeof stored->head;
    memcpy(stored->head, place, sizeof stored->head);
    give_back(p->census, stored->tail);
    stored->tail = memcmp(tail, zeros, TAIL_BYTES) != 0 ? take(p, TAIL_BYTES) : NULL;
    if (stored->tail)
        memcpy(stored->tail, tail, TAIL_BYTES);
}

static struct bookmark load_bookmark(const struct stored_bookmark *stored)
{
    struct bookmark bookmark = {.client = stored->client, .lock_holder = stored->lock_holder};
    memcpy(&bookmark.place, stored->head, sizeof stored->head);
    if (stored->tail)
        memcpy((uint8_t *)&bookmark.place + sizeof stored->head, stored->tail, TAIL_BYTES);
    return bookmark;
}

/* ---- finding ---- */

struct census_topic *census_topic(const struct census *c, struct str name)
{
    struct census_topic *t;
    HASH_FIND(hh, c->topics, name.p, name.len, t);
    return t;
}

struct census_group *census_group(const struct census *c, struct str name)
{
    struct census_group *g;
    HASH_FIND(hh, c->groups, name.p, name.len, g);
    return g;
}

struct census_topic *census_topic_of(const struct census *c, const char *prefix, const struct census_group *g)
{
    char name[2 * CHANGE_NAME_MAX];
    snprintf(name, sizeof name, "%s%s", prefix, g->name);
    return census_topic(c, str_of(name));
}

struct share *census_share(const struct census_topic *t, const struct source *s)
{
    struct share *share = t->shares;
    while (share && share->source != s)
        share = share->next;
    return share;
}

struct reader *census_reader(const struct reading *r, const struct share *share)
{
    struct reader *reader = r->readers;
    while (reader && reader->share != share)
        reader = reader->next;
    return reader;
}

struct bookmark census_bookmark(const struct share *share, const struct reader *reader, uint32_t queue_id)
{
    if (reader)
        return load_bookmark(&reader->bookmarks[queue_id]);
    struct queue_facts q = share->queues ? share->queues[queue_id] : (struct queue_facts){0};
    return (struct bookmark){.place = {.queue_id = queue_id, .begin = q.min, .end = q.max}};
}

/* ---- removing ---- */

static void clear_bookmarks(struct census *c, struct reader *reader)
{
    for (uint32_t i = 0; i < reader->share->queue_count; i++) {
        struct stored_bookmark *stored = &reader->bookmarks[i];
        give_back(c, stored->client);
        give_back(c, stored->lock_holder);
        give_back(c, stored->tail);
        *stored = (struct stored_bookmark){0};
        struct place unread = census_bookmark(reader->share, NULL, i).place;
        memcpy(stored->head, &unread, sizeof stored->head);
    }
}

/* Drops the readers that the broker did not list when it last reported their share. */
static void drop_old_readers(struct census *c, struct reading *r)
{
    for (struct reader **at = &r->readers, *reader; (reader = *at);) {
        if (reader->version == reader->share->version) {
            at = &reader->next;
            continue;
        }
        *at = reader->next;
        clear_bookmarks(c, reader);
        give_back(c, reader->watches);
        give_back(c, reader);
    }
}

static void drop_reading(struct census *c, struct reading *r)
{
    LIST_REMOVE(r, of_topic);
    LIST_REMOVE(r, of_group);
    HASH_DEL(c->readings, r);
    give_back(c, r);
}

static void empty_share(struct census *c, struct census_topic *t, struct share *share)
{
    share->version++;
    for (struct reading *r = LIST_FIRST(&t->readings); r; r = LIST_NEXT(r, of_topic))
        drop_old_readers(c, r);
    give_back(c, share->queues);
    share->queues = NULL;
    share->told_ms = 0;
}

/* The topic goes with its last share. */
static void drop_share(struct census *c, struct census_topic *t, struct share *share)
{
    empty_share(c, t, share);
    struct share **at = &t->shares;
    while (*at != share)
        at = &(*at)->next;
    *at = share->next;
    give_back(c, share);
    if (t->shares)
        return;
    for (struct reading *r = LIST_FIRST(&t->readings), *next; r; r = next) {
        next = LIST_NEXT(r, of_topic);
        drop_reading(c, r);
    }
    HASH_DEL(c->topics, t);
    give_back(c, t);
}

static void drop_group(struct census *c, struct census_group *g)
{
    HASH_DEL(c->groups, g);
    give_back(c, g);
}

/* False: nobody mentions it any more. */
static bool still_holds(struct mention *m, const struct source *s, uint32_t now)
{
    if (m->source == s && m->when != now)
        m->source = NULL;
    return m->source != NULL;
}

static void end_pass(struct census *c, struct source *s)
{
    for (struct census_topic *t = s->anew ? c->topics : NULL, *next; t; t = next) {
        next = t->hh.next;
        struct share *share = census_share(t, s);
        if (share && share->edition != s->edition)
            drop_share(c, t, share);
    }
    for (struct reading *r = c->readings, *next; r; r = next) {
        next = r->hh.next;
        drop_old_readers(c, r);
        if (!still_holds(&r->subscribed, s, s->pass) && !r->readers)
            drop_reading(c, r);
    }
    for (struct census_group *g = c->groups, *next; g; g = next) {
        next = g->hh.next;
        if (!still_holds(&g->online, s, s->pass)) {
            g->members = 0;
            g->broadcasting = g->differing = false;
        }
        if (!still_holds(&g->set_up, s, s->edition))
            g->paused = false;
        if (!g->set_up.source && g->members == 0 && LIST_EMPTY(&g->readings))
            drop_group(c, g);
    }
    s->anew = false;
    /* Row by row, a pass has only some groups. The others must not expire; one that goes offline is reported. */
    s->pass += !s->row_by_row;
}

void census_forget(struct census *c, struct source *s)
{
    s->anew = true;
    s->edition++;
    s->pass++;
    end_pass(c, s);
}

void census_release(struct census *c)
{
    while (c->topics)
        drop_share(c, c->topics, c->topics->shares);
    while (c->groups)
        drop_group(c, c->groups);
}

/* ---- adding: each of these gives NULL when there is no room ---- */

static struct census_group *want_group(struct census_page *p, struct str name)
{
    if (name.len == 0 || internal_group(name))
        return NULL;
    struct census_group *g = census_group(p->census, name);
    if (!g && (g = take(p, sizeof *g + name.len + 1))) {
        memcpy(g->name, name.p, name.len);
        HASH_ADD_KEYPTR(hh, p->census->groups, g->name, name.len, g);
    }
    return g;
}

static struct reading *want_reading(struct census_page *p, struct census_topic *t, struct census_group *g)
{
    struct reading *r, key = {.topic = t, .group = g};
    HASH_FIND(hh, p->census->readings, &key, READING_KEY, r);
    if (!r && t && g && (r = take(p, sizeof *r))) {
        *r = key;
        LIST_INSERT_HEAD(&t->readings, r, of_topic);
        LIST_INSERT_HEAD(&g->readings, r, of_group);
        HASH_ADD_KEYPTR(hh, p->census->readings, r, READING_KEY, r);
    }
    return r;
}

/* Sets p->topic. */
static struct share *want_share(struct census_page *p, struct str name)
{
    p->topic = census_topic(p->census, name);
    struct share *share = p->topic ? census_share(p->topic, p->source) : NULL;
    if (share || !(share = take(p, sizeof *share)))
        return share;
    if (!p->topic) {
        if (!(p->topic = take(p, sizeof *p->topic + name.len + 1))) {
            give_back(p->census, share);
            return NULL;
        }
        memcpy(p->topic->name, name.p, name.len);
        HASH_ADD_KEYPTR(hh, p->census->topics, p->topic->name, name.len, p->topic);
    }
    struct share **at = &p->topic->shares;
    while (*at && strcmp((*at)->source->name, p->source->name) < 0)
        at = &(*at)->next;
    *share = (struct share){.next = *at, .source = p->source};
    return *at = share;
}

/* ---- records ---- */

static void add_begin(struct census_page *p, const struct change *c)
{
    struct source *s = p->source;
    s->now_ms = c->begin.now_ms;
    s->row_by_row = c->begin.row_by_row;
    s->has_retention = c->begin.has_retention;
    s->has_archive = c->begin.has_archive;
    s->log_hours = (uint32_t)c->begin.log_hours;
    s->archive_hours = (uint32_t)c->begin.archive_hours;
    s->patience =
        c->begin.slow_after_ms == 0
            ? PATIENCE_DEFAULT
            : (struct patience){c->begin.stuck_after_ms, c->begin.nobody_after_ms, c->begin.slow_after_ms};
    if (c->begin.anew) {
        s->anew = true;
        s->incomplete = false;
        s->edition++;
    }
}

static void add_topic(struct census_page *p, const struct change *c)
{
    *p = (struct census_page){.census = p->census, .source = p->source};
    struct share *share =
        c->name.len > 0 && c->topic.queues <= ROUTE_QUEUES_MAX ? want_share(p, c->name) : NULL;
    if (!share)
        return;
    p->topic->type = c->topic.type < TOPIC_TYPES ? (uint8_t)c->topic.type : TYPE_NORMAL;
    share->edition = p->source->edition;
    if (share->queue_count != c->topic.queues)
        empty_share(p->census, p->topic, share);
    share->queue_count = (uint32_t)c->topic.queues;
    share->kept_minutes = (uint32_t)c->topic.kept_minutes;
    if (c->topic.name_only || !p->source->row_by_row)
        share->traits = (uint32_t)c->topic.traits;
    if (c->topic.name_only)
        return;
    p->share = share;
    /* In a pass that begins anew it may be another topic of the same name, whose empty queues are not mentioned. */
    p->share_is_new = share->told_ms == 0 || (p->source->anew && !p->source->row_by_row);
    float fading = (float)LATELY_MS / (LATELY_MS + (float)(p->source->now_ms - share->told_ms));
    for (uint32_t i = 0; share->queues && i < share->queue_count; i++) {
        struct queue_facts *q = &share->queues[i];
        q->lately *= fading;
        if (p->share_is_new)
            q->min = q->max = q->newest_ms = 0;
    }
    share->version++;
    share->told_ms = p->source->now_ms;
    share->rate = (float)c->topic.rate / 1000;
    share->mean_bytes = (float)c->topic.mean_bytes;
}

static void add_queue(struct census_page *p, const struct change *c)
{
    struct share *share = p->share;
    if (!share || c->queue.id >= share->queue_count || c->queue.min > c->queue.max)
        return;
    if (!share->queues && !(share->queues = take(p, share->queue_count * sizeof *share->queues)))
        return;
    struct queue_facts *q = &share->queues[c->queue.id];
    float came = !p->share_is_new && c->queue.max > q->max ? (float)(c->queue.max - q->max) : 0;
    *q = (struct queue_facts){c->queue.min, c->queue.max, c->queue.newest_ms,
                              (uint32_t)(c->queue.waiting < UINT32_MAX ? c->queue.waiting : UINT32_MAX),
                              q->lately + came};
}

static void add_reader(struct census_page *p, const struct change *c)
{
    struct reading *r = p->share ? want_reading(p, p->topic, want_group(p, c->name)) : NULL;
    struct reader *reader = r ? census_reader(r, p->share) : NULL;
    if (r && !reader &&
        (reader = take(p, sizeof *reader + p->share->queue_count * sizeof *reader->bookmarks))) {
        reader->share = p->share;
        reader->next = r->readers;
        r->readers = reader;
        if (p->source->row_by_row)
            reader->watches = take(p, p->share->queue_count * sizeof *reader->watches);
    }
    p->reader = reader;
    p->bookmark = NULL;
    if (!reader)
        return;
    reader->version = p->share->version;
    reader->rate = (float)c->reader.rate / 1000;
    clear_bookmarks(p->census, reader);
}

static void watch_place(struct watch *w, struct place *place, const struct source *s)
{
    if (w->moved_ms == 0 || w->offset != place->offset) {
        w->offset = place->offset;
        w->moved_ms = s->now_ms;
        lag_trend_note(&w->trend, place->offset, place->end, s->now_ms, s->patience.slow_ms);
    }
    if (place->still_ms == 0) /* nobody is expected to move it: that time does not count */
        w->moved_ms = s->now_ms;
    else if (place->still_ms < w->moved_ms)
        place->still_ms = w->moved_ms;
    place->growing_ms = w->trend.growing_ms;
    place->pace = w->trend.pace;
}

static void add_place(struct census_page *p, const struct change *c)
{
    uint64_t id = c->place.queue_id;
    p->bookmark = p->reader && id < p->share->queue_count ? &p->reader->bookmarks[id] : NULL;
    if (!p->bookmark)
        return;
    struct place place = c->place;
    if (p->share->queues && place.pop != PLACE_POP_LITE) /* RocketMQ tells it with the queue only */
        place.begin = p->share->queues[id].min;
    set_text(p, &p->bookmark->client, c->name);
    if (p->reader->watches)
        watch_place(&p->reader->watches[id], &place, p->source);
    store_place(p, p->bookmark, &place);
}

static void add_lock(struct census_page *p, const struct change *c)
{
    if (p->bookmark)
        set_text(p, &p->bookmark->lock_holder, c->name);
}

/* Every broker group reports the same consumer groups, at different moments. We believe one of them for as long as it
 * answers, or the number of members would flicker. */
static bool is_believed(const struct mention *m, const struct source *s)
{
    return !m->source || m->source == s || m->source->why;
}

static void add_group(struct census_page *p, const struct change *c)
{
    struct census_group *g = p->group = want_group(p, c->name);
    if (!g || !(is_believed(&g->online, p->source) || c->group.members > g->members))
        return;
    g->online = (struct mention){p->source, p->source->pass};
    g->members = (uint32_t)c->group.members;
    g->broadcasting = c->group.broadcasting;
    g->differing = c->group.differing && !g->broadcasting;
}

static void add_wish(struct census_page *p, const struct change *c)
{
    struct reading *r = want_reading(p, census_topic(p->census, c->name), p->group);
    if (r)
        r->subscribed = (struct mention){p->source, p->source->pass};
}

static void add_setup(struct census_page *p, const struct change *c)
{
    struct census_group *g = want_group(p, c->name);
    if (!g || !(is_believed(&g->set_up, p->source) || c->setup.paused))
        return;
    g->set_up = (struct mention){c->setup.deleted ? NULL : p->source, p->source->edition};
    g->paused = c->setup.paused;
}

static void add_gone(struct census_page *p, const struct change *c)
{
    *p = (struct census_page){.census = p->census, .source = p->source};
    struct census_topic *t = census_topic(p->census, c->name);
    struct share *share = t ? census_share(t, p->source) : NULL;
    if (share)
        drop_share(p->census, t, share);
}

static void add_end(struct census_page *p, const struct change *c)
{
    *p = (struct census_page){.census = p->census, .source = p->source};
    if (!c->end.more)
        end_pass(p->census, p->source);
}

int census_add(void *page, const struct change *c)
{
    static void (*const adders[CHANGE_KINDS])(struct census_page *, const struct change *) = {
        [CHANGE_BEGIN] = add_begin,   [CHANGE_TOPIC] = add_topic, [CHANGE_QUEUE] = add_queue,
        [CHANGE_READER] = add_reader, [CHANGE_PLACE] = add_place, [CHANGE_LOCK] = add_lock,
        [CHANGE_GROUP] = add_group,   [CHANGE_WISH] = add_wish,   [CHANGE_SETUP] = add_setup,
        [CHANGE_GONE] = add_gone,     [CHANGE_END] = add_end};
    if (c->kind < CHANGE_KINDS && adders[c->kind])
        adders[c->kind](page, c);
    return 0;
}
