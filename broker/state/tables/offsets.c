/*
 * offsets.c - how far each group has consumed each queue. broker/state/offsets has the commands and loads the records.
 *
 * An offset is the number of the next message that the group wants from a queue. The group need not be in the table of
 * groups. A commit may set a smaller offset than before, as in RocketMQ: a consumer that seeks does that, and one that
 * takes over a queue.
 *
 * A group that reads a topic reads the queues that the topic gets later from their first message. Its consumers
 * learn of new queues after their producers did, or days later when they were stopped meanwhile. If they began at
 * the end, the messages until then would be lost for the group.
 *
 * From LEVEL_OWED on, every move of an offset keeps the dispositions true (dispositions.h). An offset is accounted if
 * each message below it that was not acknowledged has one. Older offsets become so when they first move.
 */
#include <sys/param.h>
#include <utlist.h>

#include "broker/state/tables/offset_records.h"

#define CURSORS_KEY_MAX (4 + GROUP_NAME_MAX)

/* These may lie ahead of an offset that went back, and say nothing once the group has acknowledged the message. */
#define DISPOSITIONS_ENDED_BY_ACK (DISPOSITION_BIT(DISPOSITION_CONSUMED) | DISPOSITIONS_OF_DOUBT)

static uint32_t cursors_key(uint32_t uid, struct str group, uint8_t *key)
{
    put_be32(key, uid);
    memcpy(key + 4, group.p, group.len);
    return (uint32_t)(4 + group.len);
}

/* A pull asks a dozen times for the same group, and many topics have only one. So the topic remembers the last one. */
struct cursors *offsets_find(const struct state *s, const struct topic_rec *t, struct str group)
{
    struct cursors *c = t->found_cursors;
    if (c && str_eq(group, (struct str){(const char *)c->key + 4, c->key_len - 4}))
        return c;
    if (!t->cursors || group.len == 0 || group.len > GROUP_NAME_MAX)
        return NULL;
    uint8_t key[CURSORS_KEY_MAX];
    uint32_t len = cursors_key(t->t.uid, group, key);
    HASH_FIND(hh, s->cursors, key, len, c);
    if (c)
        c->topic->found_cursors = c;
    return c;
}

struct group_cursors *offsets_find_group(const struct state *s, struct str group)
{
    struct group_cursors *g = NULL;
    if (group.len > 0)
        HASH_FIND(hh, s->group_cursors, group.p, group.len, g);
    return g;
}

struct cursors *offsets_add(struct state *s, struct topic_rec *t, struct str group, uint32_t queues)
{
    struct group_cursors *g = offsets_find_group(s, group);
    if (!g) {
        g = mem_new(1, sizeof *g + group.len);
        g->name_len = (uint32_t)group.len;
        memcpy(g->name, group.p, group.len);
        HASH_ADD_KEYPTR(hh, s->group_cursors, g->name, g->name_len, g);
    }
    struct cursors *c = mem_new(1, sizeof *c + 4 + group.len);
    c->p = (struct progress){.topic = &t->t, .group = {g->name, g->name_len}};
    c->topic = t;
    c->group = g;
    c->queues = queues;
    c->key_len = cursors_key(t->t.uid, group, c->key);
    HASH_ADD_KEYPTR(hh, s->cursors, c->key, c->key_len, c);
    DL_APPEND2(t->cursors, c, topic_prev, topic_next);
    DL_APPEND2(g->list, c, group_prev, group_next);
    s->cursor_count++;
    return c;
}

void offsets_remove(struct state *s, struct cursors *c)
{
    walks_leave(&s->walks, c);
    c->topic->found_cursors = NULL;
    HASH_DELETE(hh, s->cursors, c);
    DL_DELETE2(c->topic->cursors, c, topic_prev, topic_next);
    DL_DELETE2(c->group->list, c, group_prev, group_next);
    if (!c->group->list) {
        HASH_DELETE(hh, s->group_cursors, c->group);
        free(c->group);
    }
    s->cursor_count--;
    s->offset_count -= c->p.count;
    s->offset_removals++;
    s->offsets_edition++;
    free(c->marks);
    free(c->is_accounted);
    free(c->rows);
    free(c);
}

void offsets_drop(struct state *s, struct cursors *c)
{
    for (uint32_t i = 0; i < c->p.count; i++) {
        struct key key = key_of_group(OFFSETS_LETTER, c->topic->t.uid, c->rows[i].queue_id, c->p.group);
        delta_delete(&s->delta, &key);
        tables_move_offset(
            s, &(struct offset_move){OFFSET_REMOVED, c->topic, c->p.group, c->rows[i].queue_id, 0, false});
    }
    traffic_note(s, c->topic, NULL);
    offsets_remove(s, c);
}

struct progress_row *cursor_set(struct state *s, struct cursors *c, uint32_t queue_id, uint64_t offset)
{
    struct progress_row *row = cursor_find(c, queue_id);
    if (!row || row->offset != offset)
        traffic_note(s, c->topic, NULL);
    if (row) {
        s->offsets_edition += row->offset != offset;
        *row = (struct progress_row){.offset = offset, .queue_id = queue_id};
        return row;
    }
    if (c->p.count == c->cap) {
        c->cap += c->cap < 8 ? 4 : c->cap / 2;
        c->p.rows = c->rows = mem_resize(c->rows, c->cap, sizeof *c->rows);
        c->is_accounted = mem_resize(c->is_accounted, c->cap, sizeof *c->is_accounted);
        if (c->marks)
            c->marks = mem_resize(c->marks, c->cap, sizeof *c->marks);
    }
    uint32_t place = cursor_place(c, queue_id);
    memmove(c->rows + place + 1, c->rows + place, (c->p.count - place) * sizeof *c->rows);
    c->rows[place] = (struct progress_row){.offset = offset, .queue_id = queue_id};
    memmove(c->is_accounted + place + 1, c->is_accounted + place, (c->p.count - place) * sizeof(bool));
    c->is_accounted[place] = false;
    if (c->marks) {
        memmove(c->marks + place + 1, c->marks + place, (c->p.count - place) * sizeof *c->marks);
        c->marks[place] = (struct reset_mark){0};
    }
    s->offsets_edition++;
    c->p.count++;
    s->offset_count++;
    return &c->rows[place];
}

void cursor_set_mark(struct cursors *c, uint32_t queue_id, struct reset_mark mark)
{
    if (!c->marks && mark.entry)
        c->marks = mem_new(c->cap, sizeof *c->marks);
    if (c->marks)
        c->marks[cursor_place(c, queue_id)] = mark;
}

uint8_t cursor_flags(const struct cursors *c, const struct progress_row *row)
{
    return (uint8_t)((row->passed_earlier_pieces ? FLAG_PASSED_EARLIER_PIECES : 0) |
                     (c->is_accounted[row - c->rows] ? FLAG_ACCOUNTED : 0));
}

void cursor_save(struct state *s, const struct cursors *c, const struct progress_row *row)
{
    const struct reset_mark *mark = mark_find(c, row->queue_id);
    uint8_t fields[37];
    size_t len = 12;
    put_le64(fields, row->offset);
    put_le32(fields + 8, c->queues);
    if (mark) {
        put_le64(fields + 12, mark->entry);
        put_le64(fields + 20, mark->offset);
        put_le64(fields + 28, mark->until_ms);
        len = 36;
    }
    if (cursor_flags(c, row) != 0)
        fields[len++] = cursor_flags(c, row);
    struct key key = key_of_group(OFFSETS_LETTER, c->topic->t.uid, row->queue_id, c->p.group);
    delta_put(&s->delta, &key, fields, len);
}

/* Records that the offset moves to `to`, because of `cause`. DISPOSITION_CONSUMED stands for a consumer's own move.
 * Returns true if the new offset is accounted. */
static bool account_move(struct state *s, const struct cursors *c, uint32_t queue_id, uint64_t to,
                         enum disposition_kind cause)
{
    if (s->level < LEVEL_OWED)
        return false;
    const struct disposition_queue q = {c->p.group, c->p.topic, queue_id};
    const struct progress_row *row = cursor_find(c, queue_id);
    uint64_t from = row ? row->offset : 0;
    bool is_accounted =
        !row || c->is_accounted[row - c->rows] || dispositions_fill(s, &q, 0, from, DISPOSITION_UNKNOWN);
    if (to < from) {
        /* What the group had finished stays so. What it had passed otherwise waits for it again, but a consumer's
         * late commit does not undo an operator's skip. */
        uint32_t undone = DISPOSITION_BIT(DISPOSITION_RESET) | DISPOSITION_BIT(DISPOSITION_BEFORE_START) |
                          (cause != DISPOSITION_CONSUMED ? DISPOSITION_BIT(DISPOSITION_SKIPPED) : 0);
        if (is_accounted)
            (void)dispositions_fill(s, &q, to, from, DISPOSITION_CONSUMED);
        dispositions_erase(s, &q, to, from, undone);
        return is_accounted;
    }
    if (cause != DISPOSITION_CONSUMED)
        return dispositions_fill(s, &q, from, to, cause) && is_accounted;
    dispositions_erase(s, &q, from, to, DISPOSITIONS_ENDED_BY_ACK);
    return is_accounted;
}

static void cursor_put(struct state *s, struct cursors *c, uint32_t queue_id, uint64_t offset,
                       struct reset_mark mark, enum disposition_kind cause)
{
    bool is_accounted = account_move(s, c, queue_id, offset, cause);
    const struct progress_row *row = cursor_set(s, c, queue_id, offset);
    c->is_accounted[row - c->rows] = is_accounted;
    cursor_set_mark(c, queue_id, mark);
    cursor_save(s, c, row);
}

/* A new group on a topic that was shrunk (resizes.h) stands at the end of the queues that have gone. Else it would get
 * their old messages, behind newer ones of the same keys, when the topic is widened again or drained. */
static void pass_retired_queues(struct state *s, struct cursors *c)
{
    const struct topic_rec *t = c->topic;
    for (uint32_t i = topic_queues(&t->t); t->t.resize && i < t->t.queue_count; i++)
        if (t->queues[i].max > 0 && s->offset_count + 1 < s->limits->offsets)
            cursor_put(s, c, i, t->queues[i].max, (struct reset_mark){0}, DISPOSITION_BEFORE_START);
}

static struct cursors *cursors_open(struct state *s, struct topic_rec *t, struct str group)
{
    struct cursors *c = offsets_find(s, t, group);
    if (!c) { /* a queue that is written but not readable yet is a later one for consumers */
        c = offsets_add(s, t, group, s->level >= LEVEL_SEARCH ? t->t.read_queues : t->t.queue_count);
        pass_retired_queues(s, c);
    }
    return c;
}

void offset_pass(struct state *s, struct topic_rec *t, struct str group, uint32_t queue_id, uint64_t offset,
                 struct reset_mark mark, enum disposition_kind kind)
{
    struct cursors *c = cursors_open(s, t, group);
    const struct progress_row *row = cursor_find(c, queue_id);
    if (row) {
        bool has_new_mark = mark.entry == s->place.index + 1, is_reset = has_new_mark || offset < row->offset;
        /* A skip marks the offset only to restart its consumer, and must not undo itself or earlier skips. */
        bool is_by_operator = has_new_mark && kind != DISPOSITION_CONSUMED;
        tables_move_offset(s, &(struct offset_move){is_reset ? OFFSET_RESET : OFFSET_ADVANCED, t, group,
                                                    queue_id, offset, is_by_operator});
    }
    cursor_put(s, c, queue_id, offset, mark, kind);
}

void offset_put(struct state *s, struct topic_rec *t, struct str group, uint32_t queue_id, uint64_t offset,
                struct reset_mark mark)
{
    offset_pass(s, t, group, queue_id, offset, mark, DISPOSITION_CONSUMED);
}

void offset_delete(struct state *s, struct topic_rec *t, struct str group, uint32_t queue_id)
{
    struct cursors *c = offsets_find(s, t, group);
    if (!cursor_find(c, queue_id))
        return;
    tables_move_offset(s, &(struct offset_move){OFFSET_REMOVED, t, group, queue_id, 0, false});
    (void)account_move(s, c, queue_id, 0, DISPOSITION_RESET);
    struct key key = key_of_group(OFFSETS_LETTER, t->t.uid, queue_id, group);
    delta_delete(&s->delta, &key);
    uint32_t place = cursor_place(c, queue_id), behind = --c->p.count - place;
    memmove(c->rows + place, c->rows + place + 1, behind * sizeof *c->rows);
    memmove(c->is_accounted + place, c->is_accounted + place + 1, behind * sizeof(bool));
    if (c->marks)
        memmove(c->marks + place, c->marks + place + 1, behind * sizeof *c->marks);
    s->offset_count--;
    s->offset_removals++;
    traffic_note(s, t, NULL);
    s->offsets_edition++;
    if (c->p.count == 0)
        offsets_remove(s, c);
}

struct reset_mark reset_mark_after(const struct state *s, const struct reset_mark *mark, uint64_t offset)
{
    if (mark && mark->until_ms == 0)
        return (struct reset_mark){mark->entry, mark->offset, s->clock_ms + RESET_GUARD_MS};
    bool stays = mark && (s->clock_ms < mark->until_ms || offset == mark->offset);
    return stays ? *mark : (struct reset_mark){0};
}

bool offset_follow(struct state *s, struct topic_rec *t, struct str group, uint32_t queue_id, uint64_t offset)
{
    struct cursors *c = offsets_find(s, t, group);
    const struct progress_row *row = cursor_find(c, queue_id);
    if ((!c && s->cursor_count >= s->limits->cursors) || (!row && s->offset_count >= s->limits->offsets))
        return false;
    if (!row || row->offset != offset)
        cursor_put(s, c ? c : cursors_open(s, t, group), queue_id, offset,
                   reset_mark_after(s, mark_find(c, queue_id), offset),
                   row ? DISPOSITION_CONSUMED : DISPOSITION_BEFORE_START);
    return true;
}

bool offsets_are_within_limits(struct state *s, uint32_t cursors, uint32_t offsets)
{
    if (cursors <= s->limits->cursors && offsets <= s->limits->offsets)
        return true;
    refuse(s, RC_SYSTEM_ERROR, "offset reset: no more than %u offsets of %u pairs of group and topic fit",
           s->limits->offsets, s->limits->cursors);
    return false;
}

bool offsets_have_room(struct state *s, uint32_t count)
{
    return offsets_are_within_limits(s, s->cursor_count + 1, s->offset_count + count);
}

/* ---- reading ---- */

uint64_t offset_or_zero(const struct state *s, const struct topic_rec *t, struct str group, uint32_t queue_id)
{
    const struct progress_row *row = cursor_find(offsets_find(s, t, group), queue_id);
    return row ? MIN(row->offset, t->queues[queue_id].max) : 0;
}

uint64_t offset_in_queue(const struct state *s, const struct topic_rec *t, struct str group,
                         uint32_t queue_id)
{
    uint64_t offset = offset_or_zero(s, t, group, queue_id), min = queue_oldest(s, t, queue_id);
    return MAX(offset, min);
}

bool offset_is_accounted(const struct state *s, const struct topic_rec *t, struct str group,
                         uint32_t queue_id)
{
    const struct cursors *c = offsets_find(s, t, group);
    const struct progress_row *row = cursor_find(c, queue_id);
    return row && c->is_accounted[row - c->rows];
}

bool state_passed_earlier_pieces(const struct state *s, struct str group, const struct topic *t,
                                 uint32_t queue_id)
{
    const struct progress_row *row =
        cursor_find(offsets_find(s, (const struct topic_rec *)t, group), queue_id);
    return row && (row->offset > 0 || row->passed_earlier_pieces);
}

int state_offset(const struct state *s, struct str group, struct str topic, uint32_t queue_id,
                 uint64_t *offset)
{
    const struct topic_rec *t = topics_find(s, topic);
    const struct cursors *c = t ? offsets_find(s, t, group) : NULL;
    const struct progress_row *row = cursor_find(c, queue_id);
    bool is_later = c && queue_id >= c->queues && queue_id < t->t.queue_count;
    if (!row && !is_later)
        return ERR_NOT_FOUND;
    *offset = row ? row->offset : 0;
    return 0;
}

bool state_has_offsets(const struct state *s, struct str group, const struct topic *t)
{
    return offsets_find(s, (const struct topic_rec *)t, group) != NULL;
}

struct topic_use *state_topic_use(const struct state *s, struct str group, const struct topic *t)
{
    struct cursors *c = offsets_find(s, (const struct topic_rec *)t, group);
    return c ? &c->use : NULL;
}

uint64_t state_offset_removals(const struct state *s)
{
    return s->offset_removals;
}

uint64_t state_offsets_edition(const struct state *s)
{
    return s->offsets_edition;
}

const struct reset_mark *state_reset_mark(const struct state *s, struct str group, struct str topic,
                                          uint32_t queue_id)
{
    const struct topic_rec *t = topics_find(s, topic);
    return t ? mark_find(offsets_find(s, t, group), queue_id) : NULL;
}

bool state_progress_at_end(const struct progress *p, uint32_t queue_id, uint64_t *end)
{
    const struct cursors *c = (const struct cursors *)p;
    const struct progress_row *row = cursor_find(c, queue_id);
    *end = c->topic->queues[queue_id].max;
    return row && row->offset == *end;
}

void state_walk_progress(struct state *s, struct walk *w)
{
    walk_begin(&s->walks, w, s->cursors, offsetof(struct cursors, hh.next));
}

void state_walk_progress_of_group(struct state *s, struct str group, struct walk *w)
{
    struct group_cursors *g = offsets_find_group(s, group);
    walk_begin(&s->walks, w, g ? g->list : NULL, offsetof(struct cursors, group_next));
}

void state_walk_progress_on_topic(struct state *s, struct str topic, struct walk *w)
{
    struct topic_rec *t = topics_find(s, topic);
    walk_begin(&s->walks, w, t ? t->cursors : NULL, offsetof(struct cursors, topic_next));
}
