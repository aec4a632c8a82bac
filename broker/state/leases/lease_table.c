/*
 * lease_table.c - see lease_table.h.
 *
 * The checkpoint has one record for each lease queue, and one for each page of PAGE_OFFSETS offsets that has leases.
 * Both are made when a flush begins, so a lease that is taken and acknowledged between two flushes is never written.
 */
#include "broker/state/leases/lease_table.h"

#include "broker/state/base/orderly.h"

#include <sys/param.h>
#include <utlist.h>

#define PAGE_OFFSETS     64u
#define PAGE_LEASE_BYTES 37u
#define QUEUE_KEY_BYTES  6u /* The topic uid and the queue id. */
/* A queue may have so many leases in a full table. Apply enforces it, so another value needs a new level. */
#define RESERVED_LEASES 32u

_Static_assert(1 + QUEUE_KEY_BYTES + 8 + GROUP_NAME_MAX <= RECORD_KEY_MAX, "a page's key must fit");

static struct key queue_key(const struct lease_queue_rec *q)
{
    return key_of_group(LEASE_QUEUES_LETTER, q->topic->t.uid, q->queue_id, q->group);
}

static struct key page_key(const struct lease_queue_rec *q, uint64_t page)
{
    struct key key = key_of_queue(lease_pages_table.letter, q->topic->t.uid, q->queue_id);
    put_be64(key.bytes + key.len, page);
    memcpy(key.bytes + key.len + 8, q->group.p, q->group.len);
    key.len += 8 + (uint32_t)q->group.len;
    return key;
}

/* ---- queues ---- */

/* Scanning so many queues of a topic costs less than making and hashing a key. */
#define SCANNED_QUEUES_MAX 16u

struct lease_queue_rec *lease_table_find(const struct state *s, const struct topic_rec *t, struct str group,
                                         uint32_t queue_id)
{
    if (!t->leases || group.len == 0 || group.len > GROUP_NAME_MAX || queue_id >= t->t.queue_count)
        return NULL;
    struct lease_queue_rec *q = t->leases;
    for (uint32_t i = 0; q && i < SCANNED_QUEUES_MAX; i++, q = q->topic_next)
        if (q->queue_id == queue_id && str_eq(q->group, group))
            return q;
    if (!q)
        return NULL;
    struct key key = key_of_group(LEASE_QUEUES_LETTER, t->t.uid, queue_id, group);
    HASH_FIND(hh, s->leases.queues, key.bytes + 1, key.len - 1, q);
    return q;
}

static struct lease_queue_rec *queue_add(struct state *s, struct topic_rec *t, struct str group,
                                         uint32_t queue_id, uint64_t cursor)
{
    struct key key = key_of_group(LEASE_QUEUES_LETTER, t->t.uid, queue_id, group);
    struct lease_queue_rec *q = mem_new(1, sizeof *q + key.len - 1);
    memcpy(q->key, key.bytes + 1, key.len - 1);
    q->topic = t;
    q->group = (struct str){(const char *)q->key + QUEUE_KEY_BYTES, group.len};
    q->queue_id = queue_id;
    q->set.view.cursor = q->saved_cursor = cursor;
    HASH_ADD_KEYPTR(hh, s->leases.queues, q->key, key.len - 1, q);
    DL_APPEND2(t->leases, q, topic_prev, topic_next);
    return q;
}

static void set_fifo(struct state *s, struct lease_queue_rec *q, bool is_fifo)
{
    if (is_fifo)
        orderly_track(s, q->topic);
    q->topic->fifo_lease_queues -= q->is_fifo;
    q->topic->fifo_lease_queues += is_fifo;
    q->is_fifo = is_fifo;
}

/* Frees the queue in memory only; its records stay in the checkpoint. */
static void queue_free(struct state *s, struct lease_queue_rec *q)
{
    if (q->dirty) {
        /* NOLINTNEXTLINE(clang-analyzer-core.NullDereference): a head that is not alone has a successor. */
        DL_DELETE2(s->leases.dirty, q, dirty_prev, dirty_next);
    }
    set_fifo(s, q, false);
    DL_DELETE2(q->topic->leases, q, topic_prev, topic_next);
    /* NOLINTNEXTLINE(clang-analyzer-core.NullDereference): the table holds `q`, so it is not empty. */
    HASH_DELETE(hh, s->leases.queues, q);
    s->leases.count -= q->set.view.count;
    lease_set_clear(&q->set);
    free(q->dirty_pages);
    free(q);
}

struct lease_queue_rec *lease_table_open(struct state *s, struct topic_rec *t, struct str group,
                                         uint32_t queue_id, uint64_t cursor)
{
    if (HASH_COUNT(s->leases.queues) >= s->limits->lease_queues ||
        !offset_follow(s, t, group, queue_id, cursor))
        return NULL;
    struct lease_queue_rec *q = queue_add(s, t, group, queue_id, cursor);
    lease_table_changed(s, q);
    return q;
}

void lease_table_changed(struct state *s, struct lease_queue_rec *q)
{
    if (!q->dirty)
        DL_APPEND2(s->leases.dirty, q, dirty_prev, dirty_next);
    q->dirty = true;
    traffic_note(s, q->topic, NULL); /* The group's lag may have changed although its offset has not. */
}

/* ---- leases ---- */

struct lease_rec *lease_table_add(struct state *s, struct lease_queue_rec *q, struct lease lease)
{
    lease.offset = q->set.view.cursor++;
    lease.first_ms = lease.pop_ms != 0 ? s->leases.time_ms : 0;
    if (lease.key != 0)
        orderly_note_use(s, &q->topic->t);
    set_fifo(s, q, lease.key != 0);
    s->leases.count++;
    return lease_set_add(&q->set, &lease);
}

void lease_table_modify(struct lease_queue_rec *q, struct lease_rec *rec)
{
    uint64_t page = rec->lease.offset / PAGE_OFFSETS;
    bool is_noted =
        !rec->saved || (q->dirty_page_count > 0 && q->dirty_pages[q->dirty_page_count - 1] == page);
    rec->saved = false;
    if (is_noted)
        return;
    q->dirty_pages = mem_grow(q->dirty_pages, q->dirty_page_count, &q->dirty_page_cap, sizeof page);
    q->dirty_pages[q->dirty_page_count++] = page;
}

void lease_table_end(struct state *s, struct lease_queue_rec *q, struct lease_rec *rec)
{
    if (rec == q->set.slots[q->set.first].rec)
        q->set.view.lowest_ms = s->leases.time_ms;
    lease_table_modify(q, rec);
    lease_set_remove(&q->set, rec);
    s->leases.count--;
}

void lease_table_end_below(struct state *s, struct lease_queue_rec *q, uint64_t offset)
{
    for (struct lease_rec *rec; (rec = lease_set_from(&q->set, 0)) && rec->lease.offset < offset;)
        lease_table_end(s, q, rec);
}

/* ---- the checkpoint ---- */

static void save_page(struct state *s, const struct lease_queue_rec *q, uint64_t page)
{
    uint8_t fields[PAGE_OFFSETS * PAGE_LEASE_BYTES];
    struct wr w = wr_of(fields, sizeof fields);
    for (uint32_t i = 0; i < PAGE_OFFSETS; i++) {
        struct lease_rec *rec = lease_set_find(&q->set, page * PAGE_OFFSETS + i);
        if (!rec)
            continue;
        wr_u8(&w, (uint8_t)i);
        wr_le32(&w, rec->lease.attempt);
        wr_le64(&w, rec->lease.visible_ms);
        wr_le64(&w, rec->lease.pop_ms);
        wr_le64(&w, rec->lease.key);
        wr_le64(&w, rec->lease.attempt_id);
        rec->saved = true;
    }
    struct key key = page_key(q, page);
    if (w.p == fields)
        delta_delete(&s->delta, &key);
    else
        delta_put(&s->delta, &key, fields, (size_t)(w.p - fields));
}

static int compare_pages(const void *a, const void *b)
{
    uint64_t left = *(const uint64_t *)a, right = *(const uint64_t *)b;
    return (left > right) - (left < right);
}

static void save_pages(struct state *s, struct lease_queue_rec *q)
{
    if (q->dirty_page_count > 1)
        qsort(q->dirty_pages, q->dirty_page_count, sizeof *q->dirty_pages, compare_pages);
    for (uint32_t i = 0; i < q->dirty_page_count; i++)
        if (i == 0 || q->dirty_pages[i] != q->dirty_pages[i - 1])
            save_page(s, q, q->dirty_pages[i]);
    free(q->dirty_pages);
    q->dirty_pages = NULL;
    q->dirty_page_count = q->dirty_page_cap = 0;
    for (const struct lease_rec *rec = lease_set_from(&q->set, q->saved_cursor); rec;) {
        uint64_t page = rec->lease.offset / PAGE_OFFSETS;
        save_page(s, q, page);
        rec = lease_set_from(&q->set, (page + 1) * PAGE_OFFSETS);
    }
    q->saved_cursor = q->set.view.cursor;
}

void lease_table_flush(struct state *s)
{
    uint8_t fields[33];
    for (struct lease_queue_rec *q = s->leases.dirty; q; q = q->dirty_next) {
        put_le64(fields, q->set.view.cursor);
        put_le64(fields + 8, q->set.view.min_pop_ms);
        put_le64(fields + 16, q->last_pop_ms);
        put_le64(fields + 24, q->set.view.moved_ms);
        fields[32] = q->is_fifo;
        struct key key = queue_key(q);
        delta_put(&s->delta, &key, fields, sizeof fields);
        save_pages(s, q);
        lease_set_trim(&q->set);
        q->dirty = false;
    }
    s->leases.dirty = NULL;
    if (s->leases.time_ms != s->leases.saved_time_ms) {
        struct key key = key_named(LEASE_QUEUES_LETTER, STR(""));
        put_le64(fields, s->leases.time_ms);
        delta_put(&s->delta, &key, fields, 8);
        s->leases.saved_time_ms = s->leases.time_ms;
    }
}

int lease_table_load(struct state *s, struct rd *key, struct rd *value)
{
    if (rd_left(key) == 0) {
        s->leases.time_ms = s->leases.saved_time_ms = rd_le64(value);
        return value->bad || rd_left(value) > 0 || s->leases.time_ms > LEASE_TIME_MAX_MS ? ERR_DAMAGED : 0;
    }
    struct topic_rec *t = topics_find_uid(s, rd_be32(key));
    uint32_t queue_id = rd_be16(key);
    struct str group = rd_str(key, rd_left(key));
    uint64_t cursor = rd_le64(value), min_pop_ms = rd_le64(value), last_pop_ms = rd_le64(value);
    uint64_t moved_ms = rd_le64(value);
    bool is_fifo = rd_u8(value) != 0;
    if (!t || queue_id >= t->t.queue_count || !group_name_ok(group) || value->bad || rd_left(value) > 0 ||
        cursor > t->queues[queue_id].max)
        return ERR_DAMAGED;
    struct lease_queue_rec *q = queue_add(s, t, group, queue_id, cursor);
    q->set.view.min_pop_ms = min_pop_ms;
    q->set.view.moved_ms = moved_ms;
    q->last_pop_ms = last_pop_ms;
    set_fifo(s, q, is_fifo);
    return 0;
}

static int load_page(struct state *s, struct rd *key, struct rd *value)
{
    const struct topic_rec *t = topics_find_uid(s, rd_be32(key));
    uint32_t queue_id = rd_be16(key);
    uint64_t page = rd_be64(key);
    struct lease_queue_rec *q = t ? lease_table_find(s, t, rd_str(key, rd_left(key)), queue_id) : NULL;
    if (!q || page > INT64_MAX / PAGE_OFFSETS || rd_left(value) % PAGE_LEASE_BYTES != 0)
        return ERR_DAMAGED;
    while (rd_left(value) > 0) {
        uint32_t place = rd_u8(value);
        struct lease lease = {.offset = page * PAGE_OFFSETS + place};
        lease.attempt = rd_le32(value);
        lease.visible_ms = rd_le64(value);
        lease.pop_ms = rd_le64(value);
        lease.key = rd_le64(value);
        lease.attempt_id = rd_le64(value);
        lease.first_ms = lease.pop_ms != 0 ? s->leases.time_ms : 0;
        if (place >= PAGE_OFFSETS || lease.offset >= q->set.view.cursor ||
            lease_set_from(&q->set, lease.offset))
            return ERR_DAMAGED;
        lease_set_add(&q->set, &lease)->saved = true;
        s->leases.count++;
    }
    return 0;
}

const struct table lease_pages_table = {
    .letter = 'y',
    .name = "leases",
    .numbers = "424",
    .load = load_page,
};

uint64_t lease_table_digest(const struct state *s)
{
    uint64_t sum = s->leases.time_ms;
    for (const struct lease_queue_rec *q = s->leases.queues; q; q = q->hh.next) {
        const uint64_t head[] = {q->set.view.cursor, q->set.view.min_pop_ms, q->last_pop_ms,
                                 q->set.view.moved_ms, q->is_fifo};
        uint64_t h = digest_bytes(digest_bytes(DIGEST_SEED, q->key, q->hh.keylen), head, sizeof head);
        for (const struct lease *l = state_lease_from(&q->set.view, 0); l;
             l = state_lease_from(&q->set.view, l->offset + 1)) {
            const uint64_t parts[] = {l->offset, l->visible_ms, l->pop_ms, l->key, l->attempt_id, l->attempt};
            h = digest_bytes(h, parts, sizeof parts);
        }
        sum += h;
    }
    return sum;
}

/* ---- what other tables cause ---- */

void lease_table_release(struct state *s)
{
    while (s->leases.queues)
        queue_free(s, s->leases.queues); /* NOLINT(clang-analyzer-unix.Malloc): HASH_DELETE moves the head. */
}

void lease_table_drop_topic(struct state *s, struct topic_rec *t)
{
    for (struct lease_queue_rec *q = t->leases, *next; q; q = next) {
        next = q->topic_next;
        queue_free(s, q);
    }
}

void lease_table_move_offset(struct state *s, const struct offset_move *move)
{
    struct lease_queue_rec *q = lease_table_find(s, move->topic, move->group, move->queue_id);
    if (!q)
        return;
    bool voids = move->kind != OFFSET_ADVANCED;
    lease_table_end_below(s, q, voids ? UINT64_MAX : move->offset);
    lease_table_changed(s, q);
    if (move->kind == OFFSET_RESET && move->offset <= q->topic->queues[q->queue_id].max) {
        q->set.view.cursor = q->saved_cursor = move->offset;
        q->set.view.min_pop_ms = q->last_pop_ms + 1;
    } else if (voids ||
               move->offset >= q->set.view.cursor) { /* The committed offset alone says everything. */
        struct key key = queue_key(q);
        delta_delete(&s->delta, &key);
        save_pages(s, q);
        queue_free(s, q);
    }
}

/* ---- reading ---- */

uint64_t state_lease_time(struct state *s, uint64_t mono_ms, dl_term_t leader_term)
{
    struct lease_clock *clock = &s->leases.clock;
    uint64_t applied_ms = MAX(s->leases.time_ms, 1);
    /* A leader must not follow its own entries: its clock would lose the time that each takes to commit. */
    bool follows = leader_term == 0 || leader_term != clock->leader_term;
    if (clock->applied_ms == 0 || (follows && clock->has_news)) {
        clock->has_news = false;
        clock->applied_ms = applied_ms;
        clock->mono_ms = mono_ms;
    }
    clock->leader_term = leader_term;
    return MAX(applied_ms, clock->applied_ms + (mono_ms - MIN(mono_ms, clock->mono_ms)));
}

const struct lease_queue *state_lease_queue(const struct state *s, struct str group, const struct topic *t,
                                            uint32_t queue_id)
{
    return (const struct lease_queue *)lease_table_find(s, (const struct topic_rec *)t, group, queue_id);
}

bool state_lease_cursor(const struct state *s, struct str group, const struct topic *t, uint32_t queue_id,
                        uint64_t *cursor)
{
    const struct lease_queue *q = state_lease_queue(s, group, t, queue_id);
    if (q) {
        *cursor = q->cursor;
        return true;
    }
    if (state_offset(s, group, (struct str){t->name, t->name_len}, queue_id, cursor) != 0)
        return false;
    *cursor = MIN(*cursor, ((const struct topic_rec *)t)->queues[queue_id].max);
    return true;
}

/* The leases of a group whose consumers have gone never end, so a full table must not stop the other groups. */
static uint32_t reserved_leases(const struct state *s, uint32_t table_max)
{
    if (s->level < LEVEL_READERS)
        return 0;
    return s->leases.count < 2 * table_max ? RESERVED_LEASES : 1;
}

static uint32_t room_below(uint32_t limit, uint32_t count)
{
    return limit - MIN(limit, count);
}

static uint32_t room_in_table(const struct state *s, const struct lease_queue *q, uint32_t table_max)
{
    uint32_t open = q ? q->count : 0;
    uint32_t in_all =
        MAX(room_below(table_max, s->leases.count), room_below(reserved_leases(s, table_max), open));
    return MIN(in_all, room_below(s->limits->leases_of_queue, open));
}

uint32_t state_lease_capacity(const struct state *s, const struct lease_queue *q)
{
    return room_in_table(s, q, s->limits->leases);
}

/* The queues' reserves take the budget's second half. */
void state_lease_set_budget(struct state *s, uint64_t bytes)
{
    s->leases.budget = (uint32_t)MIN(bytes / LEASE_MEMORY_BYTES / 2, UINT32_MAX);
}

static uint32_t budgeted_table_max(const struct state *s)
{
    return s->leases.budget > 0 ? MIN(s->leases.budget, s->limits->leases) : s->limits->leases;
}

uint32_t state_lease_room(const struct state *s, const struct lease_queue *q)
{
    return room_in_table(s, q, budgeted_table_max(s));
}

uint32_t state_lease_lookahead(const struct state *s, const struct lease_queue *q)
{
    uint32_t room = state_lease_room(s, q);
    bool are_scarce = s->leases.count >= budgeted_table_max(s) / 2;
    return are_scarce ? MIN(room, room_below(FIFO_LOOKAHEAD_MAX, q ? q->count : 0)) : room;
}

bool state_lease_queue_is_full(const struct state *s, const struct lease_queue *q)
{
    bool is_fifo = q && ((const struct lease_queue_rec *)q)->is_fifo;
    return (is_fifo ? state_lease_lookahead(s, q) : state_lease_room(s, q)) == 0;
}

bool state_lease_is_over(const struct lease_queue *q, uint64_t offset, uint64_t pop_ms)
{
    const struct lease *lease = state_lease(q, offset);
    if (lease)
        return lease->pop_ms > pop_ms;
    /* A replica that lags behind a reset still has the old cursor. */
    return q && q->cursor > offset && ((const struct lease_queue_rec *)q)->last_pop_ms >= pop_ms;
}
