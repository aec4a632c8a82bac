/* dispositions.c - changes, stores and loads the ranges of dispositions.h. Each range is one checkpoint record. */
#include "broker/state/tables/dispositions.h"

#include <sys/param.h>
#include <utlist.h>

#include "broker/state/internal.h"

#define RECORD_BYTES    25u
#define TRIM_RANGES_MAX 8192u /* Limits the work of one entry. The leader proposes the rest again. */

static_assert(DISPOSITION_SKIPPED < RANGE_COUNTED_KINDS);

/* It exists while it has ranges. */
struct disposition_rec {
    struct disposition_queue q; /* first: the public view. The group's name lies in `key`. */
    struct topic_rec *topic;
    struct range_set ranges;
    struct disposition_rec *topic_prev, *topic_next;
    UT_hash_handle hh;
    uint8_t key[];
};

static struct key queue_key(const struct disposition_queue *q)
{
    return key_of_group(DISPOSITIONS_LETTER, q->topic->uid, q->queue_id, q->group);
}

static struct key range_key(const struct disposition_queue *q, uint64_t first)
{
    struct key key = key_of_queue(DISPOSITIONS_LETTER, q->topic->uid, q->queue_id);
    put_be64(key.bytes + key.len, first);
    memcpy(key.bytes + key.len + 8, q->group.p, q->group.len);
    key.len += 8 + (uint32_t)q->group.len;
    return key;
}

static struct disposition_rec *find(const struct state *s, const struct disposition_queue *q)
{
    if (!((const struct topic_rec *)q->topic)->dispositions || q->group.len == 0 ||
        q->group.len > GROUP_NAME_MAX)
        return nullptr;
    struct key key = queue_key(q);
    struct disposition_rec *rec;
    HASH_FIND(hh, s->dispositions.queues, key.bytes, key.len, rec);
    return rec;
}

static struct disposition_rec *find_or_add(struct state *s, const struct disposition_queue *q)
{
    struct disposition_rec *rec = find(s, q);
    if (rec)
        return rec;
    struct key key = queue_key(q);
    rec = mem_new(1, sizeof *rec + key.len + 1);
    memcpy(rec->key, key.bytes, key.len);
    rec->q = *q;
    rec->q.group.p = (const char *)rec->key + key.len - q->group.len;
    rec->topic = topics_find_uid(s, q->topic->uid);
    HASH_ADD_KEYPTR(hh, s->dispositions.queues, rec->key, key.len, rec);
    DL_APPEND2(rec->topic->dispositions, rec, topic_prev, topic_next);
    return rec;
}

/* Frees it in memory only. */
static void free_queue(struct state *s, struct disposition_rec *rec)
{
    ENSURE(s->dispositions.queues);
    walks_leave(&s->walks, rec);
    s->dispositions.count -= range_set_clear(&rec->ranges);
    DL_DELETE2(rec->topic->dispositions, rec, topic_prev, topic_next);
    HASH_DELETE(hh, s->dispositions.queues, rec);
    free(rec);
}

static void encode(const struct disposition *range, uint8_t fields[RECORD_BYTES])
{
    fields[0] = range->kind;
    put_le64(fields + 1, range->end);
    put_le64(fields + 9, range->earliest_ms);
    put_le64(fields + 17, range->latest_ms);
}

static void add_range(struct state *s, struct disposition_rec *rec, struct disposition range)
{
    if (range.first >= range.end)
        return;
    range_set_add(&rec->ranges, &range);
    s->dispositions.count++;
    uint8_t fields[RECORD_BYTES];
    encode(&range, fields);
    struct key key = range_key(&rec->q, range.first);
    delta_put(&s->delta, &key, fields, sizeof fields);
}

static void remove_range(struct state *s, struct disposition_rec *rec, uint64_t first)
{
    range_set_remove(&rec->ranges, first);
    s->dispositions.count--;
    struct key key = range_key(&rec->q, first);
    delta_delete(&s->delta, &key);
}

static void cut(struct state *s, struct disposition_rec *rec, uint64_t first, uint64_t end,
                uint32_t kind_bits)
{
    const struct disposition *found;
    for (uint64_t at = first; at < end && (found = range_set_from(&rec->ranges, at)) && found->first < end;) {
        struct disposition before = *found, behind = *found;
        at = found->end;
        if (!(kind_bits & DISPOSITION_BIT(found->kind)))
            continue;
        remove_range(s, rec, before.first);
        before.end = first;
        behind.first = end;
        add_range(s, rec, before);
        add_range(s, rec, behind);
    }
}

/* Extends `range` by the neighbour that has `offset`, if that is of its kind. */
static void absorb(struct state *s, struct disposition_rec *rec, struct disposition *range, uint64_t offset)
{
    const struct disposition *other = range_set_from(&rec->ranges, offset);
    if (!other || other->first > offset || other->kind != range->kind)
        return;
    *range = (struct disposition){MIN(range->first, other->first), MAX(range->end, other->end),
                                  MIN(range->earliest_ms, other->earliest_ms),
                                  MAX(range->latest_ms, other->latest_ms), range->kind};
    remove_range(s, rec, other->first);
}

/* ---- for apply ---- */

bool dispositions_have_room(const struct state *s, uint32_t records)
{
    /* A record may split a range in two. */
    return s->dispositions.count + 2 * (uint64_t)records <= DISPOSITIONS_MAX;
}

void dispositions_record(struct state *s, const struct disposition_queue *q, uint64_t first, uint64_t end,
                         enum disposition_kind kind)
{
    ENSURE(s->level >= LEVEL_OWED && group_name_ok(q->group) && q->queue_id < q->topic->queue_count);
    if (first >= end)
        return;
    struct disposition_rec *rec = find_or_add(s, q);
    struct disposition range = {first, end, s->clock_ms, s->clock_ms, (uint8_t)kind};
    cut(s, rec, first, end, DISPOSITIONS_ALL);
    if (first > 0)
        absorb(s, rec, &range, first - 1);
    absorb(s, rec, &range, end);
    add_range(s, rec, range);
    traffic_note(s, rec->topic, nullptr);
}

bool dispositions_fill(struct state *s, const struct disposition_queue *q, uint64_t first, uint64_t end,
                       enum disposition_kind kind)
{
    while ((first = state_next_without_disposition(s, q, first, DISPOSITIONS_ALL)) < end) {
        if (s->dispositions.count >= DISPOSITIONS_OF_MOVES_MAX)
            return false;
        const struct disposition *next = state_disposition_from(s, q, first);
        uint64_t gap_end = next ? MIN(next->first, end) : end;
        dispositions_record(s, q, first, gap_end, kind);
        first = gap_end;
    }
    return true;
}

void dispositions_erase(struct state *s, const struct disposition_queue *q, uint64_t first, uint64_t end,
                        uint32_t kind_bits)
{
    struct disposition_rec *rec = find(s, q);
    if (!rec)
        return;
    cut(s, rec, first, end, kind_bits);
    if (!rec->ranges.root)
        free_queue(s, rec);
}

/* ---- the table ---- */

void dispositions_apply_trim(struct state *s, const struct entry *, const ProtobufCMessage *msg)
{
    const Ledgermq__Command__DispositionsTrim *trim = (const Ledgermq__Command__DispositionsTrim *)msg;
    uint32_t left = TRIM_RANGES_MAX;
    for (size_t i = 0; i < trim->n_floors; i++) {
        const Ledgermq__Command__DispositionFloor *floor = trim->floors[i];
        const struct disposition_queue q = {str_of(floor->group), state_topic_by_uid(s, floor->topic_uid),
                                            floor->queue_id};
        if (!q.topic || q.queue_id >= q.topic->queue_count)
            continue;
        for (const struct disposition *oldest;
             left > 0 && (oldest = state_disposition_from(s, &q, 0)) && oldest->end <= floor->offset; left--)
            dispositions_erase(s, &q, 0, oldest->end, DISPOSITIONS_ALL);
    }
}

int dispositions_load(struct state *s, struct rd *key, struct rd *value)
{
    struct disposition_queue q = {.topic = state_topic_by_uid(s, rd_be32(key))};
    q.queue_id = rd_be16(key);
    struct disposition range = {.first = rd_be64(key), .kind = rd_u8(value)};
    q.group = rd_str(key, rd_left(key));
    range.end = rd_le64(value);
    range.earliest_ms = rd_le64(value);
    range.latest_ms = rd_le64(value);
    if (key->bad || value->bad || rd_left(value) > 0 || !q.topic || q.queue_id >= q.topic->queue_count ||
        !group_name_ok(q.group) || range.kind >= DISPOSITION_KINDS || range.first >= range.end)
        return ERR_DAMAGED;
    const struct disposition *next = state_disposition_from(s, &q, range.first);
    if (next && next->first < range.end)
        return ERR_DAMAGED;
    range_set_add(&find_or_add(s, &q)->ranges, &range);
    s->dispositions.count++;
    return 0;
}

uint64_t dispositions_digest(const struct state *s)
{
    uint64_t sum = 0;
    uint8_t fields[RECORD_BYTES];
    for (const struct disposition_rec *rec = s->dispositions.queues; rec; rec = rec->hh.next) {
        uint64_t h = digest_bytes(DIGEST_SEED, rec->key, rec->hh.keylen);
        for (auto r = range_set_from(&rec->ranges, 0); r; r = range_set_from(&rec->ranges, r->end)) {
            encode(r, fields);
            h = digest_bytes(digest_u64(h, r->first), fields, sizeof fields);
        }
        sum += h;
    }
    return sum;
}

void dispositions_release(struct state *s)
{
    while (s->dispositions.queues)
        free_queue(s, s->dispositions.queues); /* NOLINT(clang-analyzer-unix.Malloc): the head moves. */
}

void dispositions_drop_topic(struct state *s, struct topic_rec *t)
{
    for (struct disposition_rec *rec = t->dispositions, *next; rec; rec = next) {
        next = rec->topic_next;
        free_queue(s, rec);
    }
}

/* Dead letters outlive their group, and a group of the same name must not get them a second time. */
void dispositions_drop_group(struct state *s, struct str group, bool clean_offsets)
{
    for (struct disposition_rec *rec = clean_offsets ? s->dispositions.queues : nullptr, *next; rec;
         rec = next) {
        next = rec->hh.next;
        if (str_eq(rec->q.group, group))
            dispositions_erase(s, &rec->q, 0, UINT64_MAX, DISPOSITIONS_ALL & ~DISPOSITIONS_OF_LETTERS);
    }
}

/* ---- reading ---- */

void state_walk_dispositions(struct state *s, struct walk *w)
{
    walk_begin(&s->walks, w, s->dispositions.queues, offsetof(struct disposition_rec, hh.next));
}

const struct disposition *state_disposition_from(const struct state *s, const struct disposition_queue *q,
                                                 uint64_t offset)
{
    const struct disposition_rec *rec = find(s, q);
    return rec ? range_set_from(&rec->ranges, offset) : nullptr;
}

const struct disposition *state_disposition(const struct state *s, const struct disposition_queue *q,
                                            uint64_t offset)
{
    const struct disposition *range = state_disposition_from(s, q, offset);
    return range && range->first <= offset ? range : nullptr;
}

uint64_t state_disposition_count(const struct state *s, const struct disposition_queue *q,
                                 enum disposition_kind kind, uint64_t first, uint64_t end)
{
    const struct disposition_rec *rec = first < end ? find(s, q) : nullptr;
    if (!rec)
        return 0;
    return range_set_count(&rec->ranges, (uint8_t)kind, end) -
           range_set_count(&rec->ranges, (uint8_t)kind, first);
}

uint64_t state_next_without_disposition(const struct state *s, const struct disposition_queue *q,
                                        uint64_t offset, uint32_t kind_bits)
{
    for (const struct disposition *range;
         (range = state_disposition(s, q, offset)) && kind_bits & DISPOSITION_BIT(range->kind);)
        offset = range->end;
    return offset;
}
