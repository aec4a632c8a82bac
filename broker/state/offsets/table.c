/* table.c - the table of offsets: loads and digests its records, and drops them with their topic or group. */
#include "broker/state/offsets/commands.h"
#include "broker/state/tables/offset_records.h"

/* A group also passes a message that becomes a dead letter. Without its letters, its offsets prove no consumption. */
static void forget_proof(struct state *s, struct str group)
{
    const struct group_cursors *g = offsets_find_group(s, group);
    for (struct cursors *c = g ? g->list : NULL; c; c = c->group_next)
        for (uint32_t i = 0; i < c->p.count; i++) {
            const struct disposition_queue q = {c->p.group, c->p.topic, c->rows[i].queue_id};
            dispositions_erase(s, &q, 0, UINT64_MAX,
                               DISPOSITION_BIT(DISPOSITION_CONSUMED) |
                                   DISPOSITION_BIT(DISPOSITION_FIRST_COMMIT));
            c->is_accounted[i] = false;
            cursor_save(s, c, &c->rows[i]);
        }
}

static void drop_topic(struct state *s, struct topic_rec *t)
{
    while (t->cursors)
        offsets_remove(s, t->cursors);
    bool has_had_messages = false;
    for (uint32_t id = 0; id < t->t.queue_count; id++)
        has_had_messages |= t->queues[id].max > 0;
    if (s->level >= LEVEL_OWED && has_had_messages && str_starts(str_of(t->t.name), DLQ_PREFIX))
        forget_proof(s, str_of(t->t.name + strlen(DLQ_PREFIX)));
}

static void drop_group(struct state *s, struct str group, bool clean_offsets)
{
    struct cursors *c, *next;
    struct group_cursors *g = offsets_find_group(s, group);
    if (!g || !clean_offsets)
        return;
    /* g is freed with the last of its list, so look no further at it. */
    for (c = g->list; c; c = next) {
        next = c->group_next;
        offsets_drop(s, c);
    }
}

static int load(struct state *s, struct rd *key, struct rd *value)
{
    struct topic_rec *t = topics_find_uid(s, rd_be32(key));
    uint32_t queue_id = rd_be16(key);
    struct str group = rd_str(key, rd_left(key));
    uint64_t offset = rd_le64(value);
    uint32_t queues = rd_le32(value);
    struct reset_mark mark = {0};
    if (rd_left(value) > 1) {
        mark.entry = rd_le64(value);
        mark.offset = rd_le64(value);
        mark.until_ms = rd_le64(value);
    }
    bool has_flag = rd_left(value) > 0;
    uint8_t flags = has_flag ? rd_u8(value) : 0;
    if ((has_flag && flags == 0) || flags > (FLAG_PASSED_EARLIER_PIECES | FLAG_ACCOUNTED) || !t ||
        queue_id >= t->t.queue_count || !group_name_ok(group) || value->bad || rd_left(value) > 0 ||
        offset > INT64_MAX)
        return ERR_DAMAGED;
    struct cursors *c = offsets_find(s, t, group);
    if (!c)
        c = offsets_add(s, t, group, queues);
    struct progress_row *row = cursor_set(s, c, queue_id, offset);
    row->passed_earlier_pieces = flags & FLAG_PASSED_EARLIER_PIECES;
    c->is_accounted[row - c->rows] = flags & FLAG_ACCOUNTED;
    cursor_set_mark(c, queue_id, mark);
    return 0;
}

static uint64_t digest(const struct state *s)
{
    uint64_t sum = 0;
    for (const struct cursors *c = s->cursors; c; c = c->hh.next) {
        uint64_t h = digest_u64(digest_bytes(DIGEST_SEED, c->key, c->key_len), c->queues);
        for (uint32_t i = 0; i < c->p.count; i++) {
            uint64_t row = digest_u64(digest_u64(h, c->rows[i].queue_id), c->rows[i].offset) +
                           cursor_flags(c, &c->rows[i]);
            const struct reset_mark *mark = mark_find(c, c->rows[i].queue_id);
            sum += mark ? digest_u64(digest_u64(digest_u64(row, mark->entry), mark->offset), mark->until_ms)
                        : row;
        }
    }
    return sum;
}

static void release(struct state *s)
{
    while (s->cursors)
        offsets_remove(s, s->cursors);
}

const struct table offsets_table = {
    .letter = OFFSETS_LETTER,
    .name = "offsets",
    /* NOLINTNEXTLINE(bugprone-invalid-enum-default-initialization): kind 0 marks an unused row. */
    .commands = {{CMD_OFFSETS_COMMIT, 1, COMMAND(offsets_commit), false, offset_commands_apply_commit},
                 {CMD_OFFSETS_RESET, LEVEL_SEARCH, COMMAND(offsets_reset), false,
                  offset_commands_apply_reset}},
    .numbers = "42",
    .load = load,
    .digest = digest,
    .release = release,
    .drop_topic = drop_topic,
    .drop_group = drop_group,
};
