/* filter_history.c - changes, stores and loads the filters that groups have used; see filter_history.h. */
#include "broker/state/readers/filter_history.h"

#include <sys/param.h>

#include "broker/state/internal.h"

#define OVERHEAD_BYTES 1024u /* Each history counts so much more than its record. */
#define RECORD_BYTES_MAX \
    (8u + FILTER_HISTORY_MAX * (13u + FILTER_HISTORY_TEXT_MAX + 8u * FILTER_HISTORY_QUEUES_MAX))

static struct key key_for(uint32_t topic_uid, struct str group)
{
    return key_of_group(filter_history_table.letter, topic_uid, 0, group);
}

static struct filter_history *add(struct state *s, struct topic_rec *t, struct str group)
{
    struct key key = key_for(t->t.uid, group);
    struct filter_history *h = mem_new(1, sizeof *h + key.len);
    memcpy(h->key, key.bytes, key.len);
    h->topic_uid = t->t.uid;
    h->group = (struct str){(const char *)h->key + key.len - group.len, group.len};
    HASH_ADD_KEYPTR(hh, s->filter_histories.rows, h->key, key.len, h);
    t->filter_history_count++;
    return h;
}

static void remove_filter(struct filter_history *h, struct used_filter *f)
{
    ENSURE(h->count > 0 && h->count <= FILTER_HISTORY_MAX);
    free((char *)f->expression.p);
    free(f->from);
    *f = h->filters[--h->count];
}

static void free_history(struct state *s, struct filter_history *h)
{
    ENSURE(s->filter_histories.rows);
    while (h->count > 0)
        remove_filter(h, h->filters);
    s->filter_histories.bytes -= h->bytes;
    HASH_DELETE(hh, s->filter_histories.rows, h);
    free(h);
}

/* Returns the record's length. */
static size_t encode(const struct filter_history *h, uint8_t fields[RECORD_BYTES_MAX])
{
    struct wr w = wr_of(fields, RECORD_BYTES_MAX);
    wr_le64(&w, h->lost_until);
    for (const struct used_filter *f = h->filters; f < h->filters + h->count; f++) {
        wr_u8(&w, f->is_sql);
        wr_le64(&w, f->until);
        wr_be16(&w, (uint16_t)f->expression.len);
        wr_be16(&w, (uint16_t)f->queue_count);
        wr_bytes(&w, f->expression.p, f->expression.len);
        for (uint32_t i = 0; i < f->queue_count; i++)
            wr_le64(&w, f->from[i]);
    }
    return (size_t)(w.p - fields);
}

static void count_bytes(struct state *s, struct filter_history *h, size_t record_bytes)
{
    s->filter_histories.bytes -= h->bytes;
    h->bytes = (uint32_t)record_bytes + OVERHEAD_BYTES;
    s->filter_histories.bytes += h->bytes;
}

static void save(struct state *s, struct filter_history *h)
{
    uint8_t fields[RECORD_BYTES_MAX];
    size_t len = encode(h, fields);
    struct key key = key_for(h->topic_uid, h->group);
    count_bytes(s, h, len);
    delta_put(&s->delta, &key, fields, len);
}

static struct used_filter *append_filter(struct filter_history *h, bool is_sql, struct str expression,
                                         uint32_t queue_count)
{
    ENSURE(h->count < FILTER_HISTORY_MAX);
    struct used_filter *f = &h->filters[h->count++];
    *f = (struct used_filter){.is_sql = is_sql,
                              .expression = {mem_copy(expression.p, expression.len), expression.len},
                              .until = FILTER_IN_USE,
                              .from = mem_new(queue_count + 1, sizeof *f->from),
                              .queue_count = queue_count};
    return f;
}

/* ---- the command ---- */

/* Forgets the filter whose use ended first. Returns false if all are in use. */
static bool make_room(struct filter_history *h)
{
    struct used_filter *oldest = h->filters;
    for (struct used_filter *f = h->filters; f < h->filters + h->count; f++)
        oldest = f->until < oldest->until ? f : oldest;
    h->lost_until = MAX(h->lost_until, oldest->until);
    remove_filter(h, oldest);
    return h->lost_until != FILTER_IN_USE;
}

static void begin_use(struct state *s, struct filter_history *h, const struct topic_rec *t, bool is_sql,
                      struct str expression)
{
    struct used_filter *f = filter_history_find(h, is_sql, expression);
    if (f) {
        f->until = FILTER_IN_USE;
        return;
    }
    if (expression.len > FILTER_HISTORY_TEXT_MAX || s->filter_histories.bytes >= FILTER_HISTORY_BYTES_MAX ||
        (h->count == FILTER_HISTORY_MAX && !make_room(h))) {
        h->lost_until = FILTER_IN_USE;
        return;
    }
    f = append_filter(h, is_sql, expression, MIN(t->t.queue_count, FILTER_HISTORY_QUEUES_MAX));
    for (uint32_t i = 0; i < f->queue_count; i++)
        f->from[i] = offset_or_zero(s, t, h->group, i);
}

static bool has_passed_messages(const struct state *s, const struct topic_rec *t, struct str group)
{
    for (uint32_t i = 0; i < t->t.queue_count; i++)
        if (offset_or_zero(s, t, group, i) > 0)
            return true;
    return false;
}

/* Returns NULL if it does not fit. */
static struct filter_history *open_history(struct state *s, struct topic_rec *t, struct str group)
{
    if (s->filter_histories.bytes >= FILTER_HISTORY_BYTES_MAX) {
        s->filter_histories.overflowed = true;
        struct key key = key_named(filter_history_table.letter, STR(""));
        delta_put(&s->delta, &key, nullptr, 0);
        return nullptr;
    }
    struct filter_history *h = add(s, t, group);
    if (has_passed_messages(s, t, group)) /* Members without a filter have run, and may still do so. */
        append_filter(h, false, STR(""), 0);
    return h;
}

/* An entry may be proposed twice, or outlive its topic. */
static void apply_use(struct state *s, const struct entry *e, const ProtobufCMessage *msg)
{
    const Ledgermq__Command__FilterUse *use = (const Ledgermq__Command__FilterUse *)msg;
    struct str group = str_of(use->group),
               expression = {(const char *)use->expression.data, use->expression.len};
    struct topic_rec *t = topics_find_uid(s, use->topic_uid);
    if (!t || !group_name_ok(group))
        return;
    struct filter_history *h = state_filter_history(s, group, &t->t);
    if (!h && (use->has_ended || !(h = open_history(s, t, group))))
        return;
    struct used_filter *f = filter_history_find(h, use->is_sql, expression);
    if (!use->has_ended)
        begin_use(s, h, t, use->is_sql, expression);
    else if (f)
        f->until = MIN(f->until, e->body_pos);
    save(s, h);
}

/* When a group goes back, its filters may judge the messages from there on. */
static void move_offset(struct state *s, const struct offset_move *move)
{
    struct filter_history *h =
        move->kind != OFFSET_ADVANCED ? state_filter_history(s, move->group, &move->topic->t) : nullptr;
    if (!h)
        return;
    for (struct used_filter *f = h->filters; f < h->filters + h->count; f++)
        if (move->queue_id < f->queue_count)
            f->from[move->queue_id] = MIN(f->from[move->queue_id], move->offset);
    save(s, h);
}

/* ---- the table ---- */

static void drop(struct state *s, struct filter_history *h, struct topic_rec *t)
{
    struct key key = key_for(h->topic_uid, h->group);
    delta_delete(&s->delta, &key);
    t->filter_history_count--;
    free_history(s, h);
}

static void drop_topic(struct state *s, struct topic_rec *t)
{
    for (struct filter_history *h = s->filter_histories.rows, *next; h && t->filter_history_count > 0;
         h = next) {
        next = h->hh.next;
        if (h->topic_uid == t->t.uid)
            drop(s, h, t);
    }
}

static void drop_group(struct state *s, struct str group, bool clean_offsets)
{
    for (struct filter_history *h = clean_offsets ? s->filter_histories.rows : nullptr, *next; h; h = next) {
        next = h->hh.next;
        if (str_eq(h->group, group))
            drop(s, h, topics_find_uid(s, h->topic_uid));
    }
}

static bool load_filter(struct filter_history *h, struct rd *value)
{
    uint8_t is_sql = rd_u8(value);
    dl_pos_t until = rd_le64(value);
    uint32_t len = rd_be16(value), queue_count = rd_be16(value);
    struct str expression = rd_str(value, len);
    if (value->bad || is_sql > 1 || len > FILTER_HISTORY_TEXT_MAX ||
        queue_count > FILTER_HISTORY_QUEUES_MAX || h->count == FILTER_HISTORY_MAX)
        return false;
    struct used_filter *f = append_filter(h, is_sql, expression, queue_count);
    f->until = until;
    for (uint32_t i = 0; i < queue_count; i++)
        f->from[i] = rd_le64(value);
    return true;
}

static int load(struct state *s, struct rd *key, struct rd *value)
{
    if (rd_left(key) == 0) {
        s->filter_histories.overflowed = true;
        return rd_left(value) > 0 ? ERR_DAMAGED : 0;
    }
    struct topic_rec *t = topics_find_uid(s, rd_be32(key));
    uint32_t queue_id = rd_be16(key);
    struct str group = rd_str(key, rd_left(key));
    if (key->bad || !t || queue_id != 0 || !group_name_ok(group))
        return ERR_DAMAGED;
    struct filter_history *h = add(s, t, group);
    count_bytes(s, h, rd_left(value));
    h->lost_until = rd_le64(value);
    while (!value->bad && rd_left(value) > 0)
        if (!load_filter(h, value))
            return ERR_DAMAGED;
    return value->bad ? ERR_DAMAGED : 0;
}

static uint64_t digest(const struct state *s)
{
    uint64_t sum = s->filter_histories.overflowed;
    uint8_t fields[RECORD_BYTES_MAX];
    for (const struct filter_history *h = s->filter_histories.rows; h; h = h->hh.next)
        sum += digest_bytes(digest_bytes(DIGEST_SEED, h->key, h->hh.keylen), fields, encode(h, fields));
    return sum;
}

static void release(struct state *s)
{
    while (s->filter_histories.rows)
        free_history(s, s->filter_histories.rows); /* NOLINT(clang-analyzer-unix.Malloc): the head moves. */
}

const struct table filter_history_table = {
    .letter = 'U',
    .name = "used filters",
    /* NOLINTNEXTLINE(bugprone-invalid-enum-default-initialization): kind 0 marks an unused row. */
    .commands = {{CMD_FILTER_USE, LEVEL_OWED, COMMAND(filter_use), false, apply_use}},
    .load = load,
    .digest = digest,
    .release = release,
    .drop_topic = drop_topic,
    .drop_group = drop_group,
    .move_offset = move_offset,
};

/* ---- reading ---- */

struct filter_history *state_filter_history(const struct state *s, struct str group, const struct topic *t)
{
    if (((const struct topic_rec *)t)->filter_history_count == 0 || group.len == 0 ||
        group.len > GROUP_NAME_MAX)
        return nullptr;
    struct key key = key_for(t->uid, group);
    struct filter_history *h;
    HASH_FIND(hh, s->filter_histories.rows, key.bytes, key.len, h);
    return h;
}

struct used_filter *filter_history_find(struct filter_history *h, bool is_sql, struct str expression)
{
    for (struct used_filter *f = h->filters; f < h->filters + h->count; f++)
        if (f->is_sql == is_sql && str_eq(f->expression, expression))
            return f;
    return nullptr;
}

bool filter_may_have_judged(const struct used_filter *f, uint32_t queue_id, uint64_t offset,
                            dl_pos_t position)
{
    return position < f->until && (queue_id >= f->queue_count || offset >= f->from[queue_id]);
}

bool state_filter_histories_overflowed(const struct state *s)
{
    return s->filter_histories.overflowed;
}
