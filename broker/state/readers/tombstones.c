/* tombstones.c - remembers who read a deleted topic or light queue, and how long it was; see tombstones.h. */
#include <sys/param.h>

#include "broker/state/internal.h"
#include "broker/state/light/light.h"
#include "broker/state/readers/readers.h"

struct tombstone_row {
    struct tombstone tombstone;
    uint64_t name_hash;
    uint64_t number; /* It names the record in the checkpoint, so rows are loaded in their order. */
    UT_hash_handle hh;
};

/* The result is stored, so it must never change. */
static uint64_t hash_name(struct tombstone_name name)
{
    uint64_t h = digest_bytes(DIGEST_SEED, name.topic.p, name.topic.len);
    return digest_bytes(digest_bytes(h, name.light_queue.p, name.light_queue.len), name.group.p,
                        name.group.len);
}

static struct tombstone_row *find_row(const struct state *s, uint64_t name_hash)
{
    struct tombstone_row *row;
    HASH_FIND(hh, s->tombstones.rows, &name_hash, sizeof name_hash, row);
    return row;
}

static void add_row(struct state *s, uint64_t number, uint64_t name_hash, struct tombstone tombstone)
{
    struct tombstone_row *row = mem_new(1, sizeof *row);
    *row = (struct tombstone_row){.tombstone = tombstone, .name_hash = name_hash, .number = number};
    HASH_ADD(hh, s->tombstones.rows, name_hash, sizeof name_hash, row);
    s->tombstones.last_number = number;
}

static void delete_row(struct state *s, struct tombstone_row *row)
{
    struct key key = key_of_position(tombstones_table.letter, row->number);
    delta_delete(&s->delta, &key);
    HASH_DEL(s->tombstones.rows, row);
    free(row);
}

static void put(struct state *s, struct tombstone_name name, struct tombstone tombstone)
{
    if (s->level < LEVEL_READERS || tombstone.end_offset == 0)
        return;
    uint64_t name_hash = hash_name(name), number = s->tombstones.rows ? s->tombstones.last_number + 1 : 0;
    struct tombstone_row *earlier = find_row(s, name_hash);
    if (earlier) {
        tombstone.end_offset = MAX(tombstone.end_offset, earlier->tombstone.end_offset);
        delete_row(s, earlier);
    }
    add_row(s, number, name_hash, tombstone);
    uint8_t fields[24];
    put_le64(fields, name_hash);
    put_le64(fields + 8, tombstone.end_offset);
    put_le64(fields + 16, tombstone.deleted_ms);
    struct key key = key_of_position(tombstones_table.letter, number);
    delta_put(&s->delta, &key, fields, sizeof fields);
    if (HASH_COUNT(s->tombstones.rows) > TOMBSTONES_MAX)
        delete_row(s, s->tombstones.rows);
}

/* No other name has a group and no topic. The result borrows `id`. */
static struct tombstone_name name_piece(const struct topic *t, uint32_t queue_id, uint8_t id[8])
{
    put_le64(id, (uint64_t)t->uid << 32 | queue_id);
    return (struct tombstone_name){STR(""), STR(""), {(const char *)id, 8}};
}

static void replace_piece(struct state *s, const struct topic *t, uint32_t queue_id, uint64_t changed_ms)
{
    uint8_t id[8];
    put(s, name_piece(t, queue_id, id), (struct tombstone){UINT64_MAX, changed_ms});
}

void tombstones_expire(struct state *s, uint64_t before_ms)
{
    struct tombstone_row *row = s->tombstones.rows;
    for (uint32_t n = 0; row && row->tombstone.deleted_ms < before_ms && n < TOMBSTONES_EXPIRY_MAX; n++) {
        struct tombstone_row *next = row->hh.next;
        delete_row(s, row);
        row = next;
    }
}

/* ---- the table ---- */

static int compare_names(const void *a, const void *b)
{
    const struct str *x = a, *y = b;
    return x->len != y->len ? (int)x->len - (int)y->len : memcmp(x->p, y->p, x->len);
}

/* The groups are sorted, because the order of the walk differs between replicas. */
static void put_groups_with_offsets(struct state *s, struct str topic, struct tombstone tombstone)
{
    struct str *groups = NULL;
    uint32_t count = 0, cap = 0;
    struct walk w;
    state_walk_progress_on_topic(s, topic, &w);
    for (const struct progress *p; (p = walk_next(&w));) {
        groups = mem_grow(groups, count, &cap, sizeof *groups);
        groups[count++] = p->group;
    }
    walk_end(&w);
    if (count > 0)
        qsort(groups, count, sizeof *groups, compare_names);
    for (uint32_t i = 0; i < count; i++)
        put(s, (struct tombstone_name){topic, STR(""), groups[i]}, tombstone);
    free(groups);
}

/* This table precedes those of offsets and readers, so they still have the topic. */
static void drop_topic(struct state *s, struct topic_rec *t)
{
    struct str topic = str_of(t->t.name);
    struct tombstone tombstone = {.deleted_ms = s->clock_ms};
    for (uint32_t i = 0; i < t->t.queue_count; i++)
        tombstone.end_offset = MAX(tombstone.end_offset, t->queues[i].max);
    put_groups_with_offsets(s, topic, tombstone);
    for (const struct known_reader *r = s->readers.rows; r; r = r->hh.next) {
        /* Only the readers have the same order on each replica. A restart moves the release marks. */
        if (r->id.topic_uid != t->t.uid || r->id.client.len > 0 || reader_is_release_mark(r))
            continue;
        struct light_name lite_topic = {t->t.uid, r->id.light_queue};
        if (lite_topic.name.len == 0)
            put(s, (struct tombstone_name){topic, STR(""), r->id.group}, tombstone);
        else
            put(s, (struct tombstone_name){topic, lite_topic.name, STR("")},
                (struct tombstone){light_end(light_find(s, lite_topic)), s->clock_ms});
    }
    put(s, (struct tombstone_name){topic, STR(""), STR("")}, tombstone);
}

/* Most of the millions of light queues have no reader by now, and leave nothing. */
static void drop_light_queue(struct state *s, const struct light_queue *q, uint64_t now_ms)
{
    struct str name = light_name_of(q).name;
    if (!state_light_queue_has_readers(s, q->topic_uid, name))
        return;
    const struct topic_rec *parent = topics_find_uid(s, q->topic_uid);
    put(s, (struct tombstone_name){str_of(parent ? parent->t.name : ""), name, STR("")},
        (struct tombstone){light_end(q), now_ms});
}

/* This tombstone has no name. The queues' lengths are unknown, so end_offset has the position instead. */
static void end_live_migration(struct state *s, dl_pos_t position, uint64_t now_ms)
{
    if (s->level >= LEVEL_CATALOGUE)
        put(s, (struct tombstone_name){0}, (struct tombstone){position, now_ms});
}

static int load(struct state *s, struct rd *key, struct rd *value)
{
    uint64_t number = rd_be64(key), name_hash = rd_le64(value);
    struct tombstone tombstone = {.end_offset = rd_le64(value)};
    tombstone.deleted_ms = rd_le64(value);
    if (key->bad || value->bad || rd_left(key) > 0 || rd_left(value) > 0 || find_row(s, name_hash))
        return ERR_DAMAGED;
    add_row(s, number, name_hash, tombstone);
    return 0;
}

static uint64_t digest(const struct state *s)
{
    uint64_t h = 0;
    for (const struct tombstone_row *row = s->tombstones.rows; row; row = row->hh.next)
        h = digest_bytes(digest_u64(digest_u64(h, row->number), row->name_hash), &row->tombstone,
                         sizeof row->tombstone);
    return h;
}

static void release(struct state *s)
{
    HASH_FREE_ALL(s->tombstones.rows);
}

const struct table tombstones_table = {
    .letter = 'T',
    .name = "tombstones",
    .load = load,
    .digest = digest,
    .release = release,
    .drop_topic = drop_topic,
    .drop_light_queue = drop_light_queue,
    .end_live_migration = end_live_migration,
    .replace_piece = replace_piece,
};

/* ---- reading ---- */

const struct tombstone *state_tombstone(const struct state *s, struct tombstone_name name)
{
    const struct tombstone_row *row = s->tombstones.rows ? find_row(s, hash_name(name)) : NULL;
    return row ? &row->tombstone : NULL;
}

/* A light queue's id is a position in the entry that created it. */
const struct tombstone *state_migration_tombstone(const struct state *s, const struct light_queue *q)
{
    const struct tombstone *left = state_tombstone(s, (struct tombstone_name){0});
    return left && (!q || q->id > left->end_offset) ? left : NULL;
}

const struct tombstone *state_piece_tombstone(const struct state *s, const struct topic *t, uint32_t queue_id)
{
    uint8_t id[8];
    return t->static_topic ? state_tombstone(s, name_piece(t, queue_id, id)) : NULL;
}

const struct tombstone *state_oldest_tombstone(const struct state *s)
{
    return s->tombstones.rows ? &s->tombstones.rows->tombstone : NULL;
}
