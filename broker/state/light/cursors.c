/* cursors.c - each group's offset and lease on a light queue, in a list that hangs on the queue. */
#include <sys/param.h>

#include "broker/state/base/attempt_id.h"
#include "broker/state/light/private.h"

#define DELIVERY_BYTES    18u
#define ATTEMPT_ID_BYTES  8u /* They follow the deliveries if the lease has an attempt id. */
#define CURSOR_RECORD_MAX (32 + LITE_POP_MAX * DELIVERY_BYTES + ATTEMPT_ID_BYTES)

#define HAS_ACKED_FROM (UINT64_C(1) << 63) /* In a record's version: that member follows it. */

/* The bits of a delivery's last byte. */
enum { SUSPENDED = 1, UNANSWERED = 2 };

static struct light_cursor *find(const struct light_queue *q, uint64_t group_id)
{
    struct light_cursor *c = q->cursors;
    while (c && c->group_id != group_id)
        c = c->next;
    return c;
}

bool cursor_is_void(const struct state *s, const struct light_cursor *c)
{
    const struct light_group *g = light_group_by_id(s, c->group_id);
    return !g || c->version < g->reset_index;
}

struct lite_delivery *lite_delivery_at(struct lite_lease *lease, uint64_t offset)
{
    return lease && offset >= lease->first && offset - lease->first < lease->count
               ? &lease->deliveries[offset - lease->first]
               : NULL;
}

struct light_progress light_progress(const struct state *s, const struct light_queue *q, struct str group)
{
    const struct light_group *g = q ? light_group_find(s, q->topic_uid, group) : NULL;
    struct light_progress p = {.offset = light_min(s, q)};
    p.acked_from = p.offset;
    if (!g)
        return p;
    const struct light_cursor *c = find(q, g->id);
    if (!c || c->version < g->reset_index) {
        uint64_t by_time = light_offset_at_time(s, q, g->reset_ms),
                 by_position = rows_offset_at(q, g->reset_position);
        p.offset = MAX(p.offset, MIN(by_time, by_position));
        p.version = g->reset_index;
        p.acked_from = p.offset;
        return p;
    }
    p = (struct light_progress){MAX(p.offset, c->offset), c->version, true, c->lease,
                                c->acked_from > 0 ? c->acked_from - 1 : c->offset};
    for (const struct lite_delivery *d; (d = lite_delivery_at(p.lease, p.offset)) && d->acked;)
        p.offset++;
    return p;
}

uint64_t lite_blocked_until(const struct light_progress *p, uint64_t now_ms)
{
    uint64_t until_ms = 0, offset = p->offset;
    for (struct lite_delivery *d; (d = lite_delivery_at(p->lease, offset)); offset++) {
        if (d->local_end_ms == 0)
            d->local_end_ms = now_ms + d->invisible_ms;
        if (!d->acked && d->local_end_ms > now_ms)
            until_ms = MAX(until_ms, d->local_end_ms);
    }
    return until_ms;
}

uint32_t lite_lost_count(const struct light_progress *p, uint64_t attempt_id)
{
    if (attempt_id == 0 || !p->lease || attempt_id_base(p->lease->attempt_id) != attempt_id)
        return 0;
    uint32_t count = 0, i = 0;
    for (const struct lite_delivery *d; (d = lite_delivery_at(p->lease, p->offset + i)); i++)
        if (d->unanswered && !d->acked)
            count = i + 1;
    return count;
}

bool light_is_being_read(const struct state *s, const struct light_queue *q)
{
    for (const struct light_cursor *c = q->cursors; c; c = c->next) {
        const struct light_group *g = light_group_by_id(s, c->group_id);
        if (g && light_progress(s, q, str_of(g->name)).offset < light_end(q))
            return true;
    }
    return false;
}

void light_visit_groups(const struct state *s, const struct light_queue *q,
                        void (*visit)(void *arg, const struct light_group *g), void *arg)
{
    for (const struct light_cursor *c = q->cursors; c; c = c->next)
        if (!cursor_is_void(s, c))
            visit(arg, light_group_by_id(s, c->group_id));
}

/* ---- changes ---- */

struct lite_lease *lease_new(uint64_t first, uint32_t count)
{
    ENSURE(count <= LITE_POP_MAX);
    struct lite_lease *lease = mem_new(1, sizeof *lease + count * sizeof lease->deliveries[0]);
    lease->first = first;
    lease->count = count;
    return lease;
}

/* Writes the cursor's record, and returns its length. */
static size_t encode(const struct light_cursor *c, uint8_t fields[CURSOR_RECORD_MAX])
{
    struct wr w = wr_of(fields, CURSOR_RECORD_MAX);
    wr_le64(&w, c->offset);
    wr_le64(&w, c->version | (c->acked_from > 0 ? HAS_ACKED_FROM : 0));
    if (c->acked_from > 0)
        wr_le64(&w, c->acked_from);
    if (c->lease)
        wr_le64(&w, c->lease->first);
    for (uint32_t i = 0; c->lease && i < c->lease->count; i++) {
        const struct lite_delivery *d = &c->lease->deliveries[i];
        wr_le64(&w, d->pop_ms);
        wr_le32(&w, d->invisible_ms);
        wr_le32(&w, d->attempts);
        wr_u8(&w, d->acked);
        wr_u8(&w, (d->suspended ? SUSPENDED : 0) | (d->unanswered ? UNANSWERED : 0));
    }
    if (c->lease && c->lease->attempt_id != 0)
        wr_le64(&w, c->lease->attempt_id);
    return (size_t)(w.p - fields);
}

static struct light_cursor *add(struct state *s, struct light_queue *q, uint64_t group_id)
{
    struct light_cursor *c = mem_new(1, sizeof *c);
    *c = (struct light_cursor){.next = q->cursors, .group_id = group_id};
    q->cursors = c;
    s->light.counts.cursors++;
    return c;
}

static void set_lease(struct state *s, struct light_cursor *c, struct lite_lease *lease)
{
    if (c->lease == lease)
        return;
    s->light.counts.leases -= c->lease ? 1 : 0;
    s->light.counts.leases += lease ? 1 : 0;
    free(c->lease);
    c->lease = lease;
}

bool cursor_put(struct state *s, const struct entry *e, struct light_queue *q, const struct light_group *g,
                uint64_t offset, struct lite_lease *lease)
{
    struct light_cursor *c = find(q, g->id);
    if (!c && s->light.counts.cursors >= LIGHT_CURSORS_MAX) {
        refuse(s, RC_LMQ_QUOTA_EXCEEDED, "there are %u offsets on light queues, and no more fit",
               LIGHT_CURSORS_MAX);
        free(lease);
        return false;
    }
    c = c ? c : add(s, q, g->id);
    if (s->level >= LEVEL_OWED && (c->acked_from == 0 || c->version < g->reset_index))
        c->acked_from = offset + 1;
    c->offset = offset;
    c->version = e->index;
    set_lease(s, c, lease);
    uint8_t fields[CURSOR_RECORD_MAX];
    struct key key = light_key(q->id, RECORD_CURSOR, g->id);
    delta_put(&s->delta, &key, fields, encode(c, fields));
    light_notify(s, light_name_of(q), str_of(g->name));
    return true;
}

void cursor_seek(struct state *s, const struct entry *e, struct light_queue *q, const struct light_group *g,
                 const Ledgermq__Command__LightSeek *seek)
{
    if (!q || !seek || seek->origin == LIGHT_STAY)
        return;
    uint64_t offset = MIN(seek->value, light_end(q));
    if (seek->origin == LIGHT_AT_TIME) {
        offset = light_offset_at_time(s, q, seek->value);
    } else if (seek->origin == LIGHT_REWIND) {
        struct light_progress p = light_progress(s, q, str_of(g->name));
        uint64_t from = p.is_stored ? p.offset : light_end(q);
        offset = from - MIN(from, seek->value);
    }
    struct light_cursor *c = find(q, g->id);
    if (c)
        c->acked_from = 0;
    (void)cursor_put(s, e, q, g, offset, NULL);
}

static void remove_at(struct state *s, const struct light_queue *q, struct light_cursor **link)
{
    struct light_cursor *c = *link;
    struct key key = light_key(q->id, RECORD_CURSOR, c->group_id);
    delta_delete(&s->delta, &key);
    *link = c->next;
    set_lease(s, c, NULL);
    s->light.counts.cursors--;
    free(c);
}

void cursor_remove(struct state *s, struct light_queue *q, const struct light_group *g)
{
    struct light_cursor **link = &q->cursors;
    while (*link && (*link)->group_id != g->id)
        link = &(*link)->next;
    if (*link)
        remove_at(s, q, link);
}

void cursors_remove(struct state *s, struct light_queue *q, bool all)
{
    for (struct light_cursor **link = &q->cursors; *link;) {
        if (all || cursor_is_void(s, *link))
            remove_at(s, q, link);
        else
            link = &(*link)->next;
    }
}

/* ---- the checkpoint ---- */

int cursor_load(struct state *s, struct light_queue *q, uint64_t group_id, struct rd *value)
{
    struct light_cursor *c = add(s, q, group_id);
    c->offset = rd_le64(value);
    c->version = rd_le64(value);
    c->acked_from = c->version & HAS_ACKED_FROM ? rd_le64(value) : 0;
    c->version &= ~HAS_ACKED_FROM;
    uint64_t first = rd_left(value) > 0 ? rd_le64(value) : 0;
    size_t count = rd_left(value) / DELIVERY_BYTES, rest = rd_left(value) % DELIVERY_BYTES;
    if (value->bad || (rest != 0 && (rest != ATTEMPT_ID_BYTES || count == 0)) || count > LITE_POP_MAX ||
        c->offset > light_end(q) || first + count > light_end(q))
        return ERR_DAMAGED;
    if (count == 0)
        return 0;
    struct lite_lease *lease = lease_new(first, (uint32_t)count);
    uint64_t newest_pop_ms = 0; /* of the open deliveries so far */
    for (struct lite_delivery *d = lease->deliveries; d < lease->deliveries + count; d++) {
        d->pop_ms = rd_le64(value);
        d->invisible_ms = rd_le32(value);
        d->attempts = rd_le32(value);
        d->acked = rd_u8(value);
        uint8_t bits = rd_u8(value);
        d->suspended = bits & SUSPENDED;
        d->unanswered = bits & UNANSWERED;
        d->is_left_behind = d->pop_ms < newest_pop_ms;
        newest_pop_ms = d->acked ? newest_pop_ms : MAX(newest_pop_ms, d->pop_ms);
    }
    lease->attempt_id = rest > 0 ? rd_le64(value) : 0;
    set_lease(s, c, lease);
    return 0;
}

uint64_t cursors_digest(const struct light_queue *q)
{
    uint64_t sum = 0;
    uint8_t fields[CURSOR_RECORD_MAX];
    for (const struct light_cursor *c = q->cursors; c; c = c->next)
        sum += digest_bytes(digest_u64(DIGEST_SEED, c->group_id), fields, encode(c, fields));
    return sum;
}
