/* lookup.c - see lookup.h. */
#include "broker/storage/archive/lookup.h"

#include <inttypes.h>
#include <sys/param.h>

#include "broker/state/migration/migration.h"

#define KEY_OBJECTS_AHEAD 16u
#define NEAR_OBJECTS \
    16u /* A search goes around a bad object one by one up to this distance, then by doubling it. */
#define DETOURS_MAX    (2 * (NEAR_OBJECTS + 32u))
#define SERIAL_DETOURS 2u /* If so many neighbours are bad too, the others are fetched together. */

/* ---- within one object ---- */

static int get_page(struct lookup *l, const struct archive_object *o, enum page_kind kind,
                    struct extent where, const struct page **page)
{
    int rc = page_cache_get(l->cache, o, where, page, &l->err);
    if (rc == ERR_AGAIN)
        l->missing = (struct page_request){*o, kind, where};
    return rc;
}

static bool is_answer(int rc)
{
    return rc == 0 || rc == ERR_NOT_FOUND;
}

/* Whether a step has failed, or would wait for a page that has failed before or is slow. */
static bool is_troubled(struct lookup *l, int rc)
{
    return rc == ERR_AGAIN ? page_cache_is_troubled(l->cache, &l->missing) : !is_answer(rc);
}

static const void *first_from(const struct page *page, uint64_t a, uint64_t b)
{
    uint32_t index = rows_lower_bound(&page->rows, a, b);
    const uint64_t *row = index < page->rows.count ? rows_at(&page->rows, index) : NULL;
    return row;
}

/* Finds the table's first row that has `a` in its first column, and at least `b` in the second. */
static int find_row(struct lookup *l, const struct archive_object *o, enum object_table table, uint64_t a,
                    uint64_t b, const void **row)
{
    const struct page *page;
    int rc = get_page(l, o, PAGE_ROOT, object_root(o, table), &page);
    const struct root_row *entry = rc == 0 ? first_from(page, a, b) : NULL;
    if (entry)
        rc = get_page(l, o, (enum page_kind)table, entry->page, &page);
    if (rc != 0)
        return rc;
    const uint64_t *found = entry ? first_from(page, a, b) : NULL;
    *row = found;
    return found && *found == a ? 0 : ERR_NOT_FOUND;
}

int lookup_run_in(struct lookup *l, const struct archive_object *o, uint64_t queue, uint64_t offset,
                  const struct run_row **run)
{
    const void *row = NULL;
    int rc = find_row(l, o, TABLE_RUNS, queue, offset + 1, &row);
    *run = row;
    return rc;
}

int lookup_block(struct lookup *l, const struct archive_object *o, const struct run_row *run,
                 const struct page **block)
{
    static const struct page empty;
    *block = &empty;
    return run->block.len > 0 ? get_page(l, o, PAGE_MESSAGES, run->block, block) : 0;
}

const struct message_row *block_row_from(const struct page *block, uint64_t queue, uint64_t offset)
{
    const struct message_row *row = first_from(block, queue, offset);
    return row && row->queue == queue ? row : NULL;
}

/* ---- by offset ---- */

/* Objects low..high-1 of the view are left to search. */
struct bisection {
    struct archive_view view;
    uint32_t low, high, next;
};

/* Lists the objects that can narrow the search instead of b->next, the nearest first. Returns their count. */
static uint32_t list_detours(const struct bisection *b, uint32_t detours[DETOURS_MAX])
{
    uint32_t count = 0, above = b->high - 1 - b->next, below = b->next - b->low;
    for (uint32_t reached = 0, distance; reached < MAX(above, below); reached = distance) {
        distance = reached < NEAR_OBJECTS ? reached + 1 : 2 * reached;
        ENSURE(count + 2 <= DETOURS_MAX);
        if (reached < above)
            detours[count++] = b->next + MIN(distance, above);
        if (reached < below)
            detours[count++] = b->next - MIN(distance, below);
    }
    return count;
}

/* Looks into object b->next. If that is troubled, it uses a neighbour, which becomes b->next. If all are, the result is
 * that of the first, and the others are fetched again meanwhile. To wait for them in turn would never end, because
 * each failure would have expired before the next one comes. */
static int probe(struct lookup *l, struct bisection *b, uint64_t queue, uint64_t offset,
                 const struct run_row **run)
{
    int rc = lookup_run_in(l, archive_view_at(&b->view, b->next), queue, offset, run);
    if (!is_troubled(l, rc))
        return rc;
    uint32_t detours[DETOURS_MAX], count = list_detours(b, detours);
    for (uint32_t i = 0; i < count; i++) {
        rc = lookup_run_in(l, archive_view_at(&b->view, detours[i]), queue, offset, run);
        if (is_answer(rc) || (i < SERIAL_DETOURS && !is_troubled(l, rc))) {
            b->next = detours[i];
            return rc;
        }
    }
    for (uint32_t i = 0; i < count; i++) {
        if (lookup_run_in(l, archive_view_at(&b->view, detours[i]), queue, offset, run) != ERR_AGAIN)
            continue;
        page_cache_try_fetch(l->cache, &l->missing);
        if (!is_troubled(l, ERR_AGAIN))
            b->next = detours[i];
    }
    return lookup_run_in(l, archive_view_at(&b->view, b->next), queue, offset, run);
}

/* From a hint the search gallops forwards. A reader that goes on then needs only the objects that it reads anyway. */
int lookup_run(struct lookup *l, const struct topic *t, uint32_t queue_id, uint64_t offset,
               const dl_pos_t *hint, struct located_run *found)
{
    struct bisection b;
    state_archive_view(l->state, t, &b.view);
    b.low = 0;
    b.high = b.view.count;
    b.next = hint ? MIN(archive_view_find(&b.view, *hint), b.high - 1) : 0;
    for (uint32_t stride = hint ? 1 : 0; b.low < b.high; stride *= 2) {
        const struct run_row *run;
        int rc = probe(l, &b, archive_queue(t->uid, queue_id), offset, &run);
        if (rc == 0 && run->first <= offset) {
            *found = (struct located_run){*archive_view_at(&b.view, b.next), *run};
            return 0;
        }
        if (rc != 0 && rc != ERR_NOT_FOUND)
            return rc;
        if (rc == 0)
            b.high = b.next;
        else
            b.low = b.next + 1;
        stride = rc == 0 || stride > b.high - b.low ? 0 : stride;
        b.next = stride > 0 ? b.low + stride - 1 : b.low + (b.high - b.low) / 2;
    }
    return err_set(&l->err, ERR_DAMAGED,
                   "no object of the archive has offset %" PRIu64 " of queue %u of topic %s", offset,
                   queue_id, t->name);
}

/* ---- by time or position ---- */

static bool message_fits(const struct message_row *m, struct archive_query query)
{
    if (query.kind == QUERY_LAST_UNTIL)
        return m->store_ms <= query.value;
    return (query.kind == QUERY_POSITION ? m->position : m->store_ms) >= query.value;
}

static bool run_fits(const struct run_row *run, struct archive_query query)
{
    struct message_row best = {.position = run->last_position,
                               .store_ms = query.kind == QUERY_LAST_UNTIL ? run->oldest_ms : run->newest_ms};
    return run->block.len > 0 && message_fits(&best, query);
}

/* Returns the object in which the answer lies, or NULL if it is not among those before the log's part. */
static const struct archive_object *choose_object(const struct state *s, const struct topic *t,
                                                  struct archive_query query)
{
    struct archive_view view;
    state_archive_view(s, t, &view);
    dl_pos_t local_begin = state_local_begin(s, t);
    uint32_t end = archive_view_find(&view, local_begin), index = 0;
    end += end < view.count && archive_view_at(&view, end)->from < local_begin;
    if (query.kind == QUERY_POSITION) {
        index = archive_view_find(&view, query.value);
    } else if (query.kind == QUERY_FIRST_SINCE) {
        while (index < end && archive_view_at(&view, index)->newest_ms < query.value)
            index++;
    } else {
        for (index = end - 1; index < end && archive_view_at(&view, index)->oldest_ms > query.value;)
            index--;
    }
    return index < end ? archive_view_at(&view, index) : NULL;
}

static int seek_in_run(struct lookup *l, const struct archive_object *o, const struct run_row *run,
                       struct archive_query query, uint64_t *offset)
{
    const struct page *block;
    int rc = lookup_block(l, o, run, &block);
    if (rc != 0)
        return rc;
    for (const struct message_row *m = block_row_from(block, run->queue, run->first); m;
         m = block_row_from(block, run->queue, m->offset + 1)) {
        if (!message_fits(m, query))
            continue;
        *offset = m->offset;
        if (query.kind != QUERY_LAST_UNTIL)
            break;
    }
    return 0;
}

/* If the object has no fitting message of the queue, the answer is the one that follows it, or precedes it. */
int lookup_seek(struct lookup *l, const struct topic *t, uint32_t queue_id, struct archive_query query,
                uint64_t *offset)
{
    const struct archive_object *o = choose_object(l->state, t, query);
    const struct run_row *run, *best = NULL;
    bool wants_last = query.kind == QUERY_LAST_UNTIL;
    int rc;
    if (!o)
        return ERR_NOT_FOUND;
    *offset = 0;
    for (uint64_t end = 0; (rc = lookup_run_in(l, o, archive_queue(t->uid, queue_id), end, &run)) == 0;
         end = run->end) {
        if (!wants_last || end == 0)
            *offset = wants_last ? MAX(run->first, 1) - 1 : run->end;
        if (run_fits(run, query))
            best = run;
        if (best && !wants_last)
            break;
    }
    if (rc != 0 && rc != ERR_NOT_FOUND)
        return rc;
    return best ? seek_in_run(l, o, best, query, offset) : 0;
}

/* ---- one message ---- */

static bool is_kept(const struct state *s, uint64_t queue, uint64_t offset)
{
    const struct topic *t = state_topic_by_uid(s, archive_topic_uid(queue));
    uint64_t min, max;
    return t && state_queue_bounds(s, str_of(t->name), archive_queue_id(queue), &min, &max) == 0 &&
           offset >= min;
}

static int find_message(struct lookup *l, const struct archive_object *o, uint64_t position,
                        const struct page **block, const struct message_row **message)
{
    const void *row = NULL;
    const struct run_row *run;
    int rc = find_row(l, o, TABLE_POSITIONS, position, 0, &row);
    const struct position_row *place = row;
    if (rc == 0 && !is_kept(l->state, place->queue, place->offset))
        rc = ERR_NOT_FOUND;
    rc = rc != 0 ? rc : lookup_run_in(l, o, place->queue, place->offset, &run);
    rc = rc != 0 ? rc : lookup_block(l, o, run, block);
    if (rc != 0)
        return rc;
    *message = block_row_from(*block, place->queue, place->offset);
    return *message && (*message)->offset == place->offset ? 0 : ERR_NOT_FOUND;
}

static const struct archive_object *object_with(const struct archive_series *series, uint64_t table_position)
{
    if (table_position < POSITION_IMPORTED) {
        uint32_t index = archive_series_find(series, table_position);
        return index < series->count && series->objects[index]->from <= table_position
                   ? series->objects[index]
                   : NULL;
    }
    for (uint32_t i = 0; i < series->count; i++)
        if (series->objects[i]->imported_from <= table_position &&
            table_position < series->objects[i]->imported_to)
            return series->objects[i];
    return NULL;
}

/* An object that cannot be read matters only if no other has the message. As in probe, the first one counts. */
int lookup_message(struct lookup *l, uint64_t table_position, struct archived_message *message)
{
    int failure = ERR_NOT_FOUND;
    struct lookup first_trouble;
    for (const struct archive_series *series = state_archive(l->state)->series; series;
         series = series->hh.next) {
        const struct archive_object *o = object_with(series, table_position);
        const struct page *block;
        const struct message_row *m;
        int rc = o ? find_message(l, o, table_position, &block, &m) : ERR_NOT_FOUND;
        if (rc == 0)
            *message = (struct archived_message){
                {(const char *)block->messages + m->at, m->size}, m->offset, m->position};
        if (rc == ERR_NOT_FOUND)
            continue;
        if (!is_troubled(l, rc))
            return rc;
        if (failure == ERR_NOT_FOUND) {
            failure = rc;
            first_trouble = *l;
        } else if (rc == ERR_AGAIN) {
            page_cache_try_fetch(l->cache, &l->missing);
        }
    }
    if (failure != ERR_NOT_FOUND)
        *l = first_trouble;
    return failure;
}

/* ---- by key ---- */

static bool is_in_range(const struct archive_object *o, const struct archive_search *search)
{
    return o->from < search->before && o->newest_ms >= search->begin_ms && o->oldest_ms <= search->end_ms;
}

static int find_key(struct lookup *l, const struct archive_object *o, const struct archive_search *search,
                    dl_pos_t *position)
{
    const void *row = NULL;
    int rc = find_row(l, o, TABLE_KEYS, object_key_hash(search->topic_uid, search->key),
                      search->before < o->to ? o->to - search->before + 1 : 0, &row);
    if (rc == 0)
        *position = o->to - ((const struct key_row *)row)->distance;
    return rc == 0 && *position >= search->before ? ERR_NOT_FOUND : rc;
}

static int search_object(struct lookup *l, const struct archive_object *o, struct archive_search *search)
{
    for (dl_pos_t position;; search->before = position) {
        const struct page *block;
        const struct message_row *m;
        int rc = find_key(l, o, search, &position);
        if (rc != 0)
            return rc;
        rc = find_message(l, o, position, &block, &m);
        if (rc != 0 && rc != ERR_NOT_FOUND)
            return rc;
        if (rc == 0 && archive_topic_uid(m->queue) == search->topic_uid && m->store_ms >= search->begin_ms &&
            m->store_ms <= search->end_ms) {
            search->row =
                (struct index_row){m->position, (uint32_t)m->size, (int32_t)m->tag_hash, m->store_ms};
            return 0;
        }
    }
}

static void prefetch_keys(const struct lookup *l, const struct archive_view *view, uint32_t end,
                          const struct archive_search *search)
{
    struct lookup ahead = {.cache = l->cache, .state = l->state};
    dl_pos_t position;
    for (uint32_t index = end - MIN(end, KEY_OBJECTS_AHEAD); end > index; end--) {
        const struct archive_object *o = archive_view_at(view, end - 1);
        if (is_in_range(o, search) && find_key(&ahead, o, search, &position) == ERR_AGAIN &&
            !page_cache_prefetch(l->cache, &ahead.missing))
            return;
    }
}

int lookup_key(struct lookup *l, struct archive_search *search, const struct archive_object **at)
{
    const struct topic *t = state_topic_by_uid(l->state, search->topic_uid);
    struct archive_view view;
    if (!t)
        return ERR_NOT_FOUND;
    state_archive_view(l->state, t, &view);
    for (uint32_t end = MIN(archive_view_find(&view, search->before) + 1, view.count); end > 0; end--) {
        const struct archive_object *o = archive_view_at(&view, end - 1);
        if (is_in_range(o, search)) {
            *at = o;
            int rc = search->objects_left > 0 ? search_object(l, o, search) : ERR_TOO_LARGE;
            if (rc == ERR_AGAIN)
                prefetch_keys(l, &view, end - 1, search);
            if (rc != ERR_NOT_FOUND)
                return rc;
            search->objects_left--;
        }
        search->before = MIN(search->before, o->from);
    }
    return ERR_NOT_FOUND;
}
