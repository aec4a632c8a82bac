/*
 * offsets.c - how far each group has consumed each queue.
 *
 * An offset is the number of the next message that the group wants from a queue. The group need not be in the table of
 * groups. A commit may set a smaller offset than before, as in RocketMQ: a consumer that seeks does that, and one that
 * takes over a queue.
 *
 * An operator's reset leaves a mark at each offset that it sets. A commit that does not name the mark was taken by the
 * leader before the reset was applied, and changes nothing.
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

#include "broker/state/internal.h"
#include "broker/state/tables/request_modes.h"
#include "broker/state/tables/topic_use.h"
#include "common/base/table_sparse.h"

#define CURSORS_KEY_MAX (4 + GROUP_NAME_MAX)

/* The bits of a record's last byte. */
#define FLAG_PASSED_EARLIER_PIECES 1u
#define FLAG_ACCOUNTED             2u

/* These may lie ahead of an offset that went back, and say nothing once the group has acknowledged the message. */
#define DISPOSITIONS_ENDED_BY_ACK (DISPOSITION_BIT(DISPOSITION_CONSUMED) | DISPOSITIONS_OF_DOUBT)

/* The offsets of one group on one topic. Only queues with an offset have a row: a group that reads one queue of 65,536
 * costs one row. */
struct cursors {
    struct progress p; /* first: the public view */
    struct topic_rec *topic;
    struct group_cursors *group;
    struct progress_row *rows; /* the same as p.rows */
    struct reset_mark *marks;  /* one for each row, with entry 0 for none; NULL until the first reset */
    bool *is_accounted;        /* one for each row */
    struct topic_use use;
    uint32_t cap;
    uint32_t queues; /* that the topic had when the group told its first offset: later ones begin at 0 */
    struct cursors *topic_prev, *topic_next;
    struct cursors *group_prev, *group_next;
    UT_hash_handle hh;
    uint32_t key_len;
    uint8_t key[]; /* uid, group name */
};

struct group_cursors {
    struct cursors *list;
    UT_hash_handle hh;
    uint32_t name_len;
    char name[];
};

static uint32_t cursors_key(uint32_t uid, struct str group, uint8_t *key)
{
    put_be32(key, uid);
    memcpy(key + 4, group.p, group.len);
    return (uint32_t)(4 + group.len);
}

/* A pull asks a dozen times for the same group, and many topics have only one. So the topic remembers the last one. */
static struct cursors *cursors_find(const struct state *s, const struct topic_rec *t, struct str group)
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

static struct group_cursors *group_find(const struct state *s, struct str group)
{
    struct group_cursors *g = NULL;
    if (group.len > 0)
        HASH_FIND(hh, s->group_cursors, group.p, group.len, g);
    return g;
}

static struct cursors *cursors_add(struct state *s, struct topic_rec *t, struct str group, uint32_t queues)
{
    struct group_cursors *g = group_find(s, group);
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

/* Free it in memory only; its records stay in the checkpoint. */
static void cursors_remove(struct state *s, struct cursors *c)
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

static void cursors_drop(struct state *s, struct cursors *c)
{
    for (uint32_t i = 0; i < c->p.count; i++) {
        struct key key = key_of_group(offsets_table.letter, c->topic->t.uid, c->rows[i].queue_id, c->p.group);
        delta_delete(&s->delta, &key);
        tables_move_offset(
            s, &(struct offset_move){OFFSET_REMOVED, c->topic, c->p.group, c->rows[i].queue_id, 0, false});
    }
    traffic_note(s, c->topic, NULL);
    cursors_remove(s, c);
}

/* The place in `rows` where the queue's row is, or where it has to be inserted. */
static uint32_t cursor_place(const struct cursors *c, uint32_t queue_id)
{
    uint32_t from = 0, to = c->p.count;
    if (to > 0 && c->rows[to - 1].queue_id < queue_id) /* queues come in order when a checkpoint is loaded */
        return to;
    while (from < to) {
        uint32_t middle = from + (to - from) / 2;
        if (c->rows[middle].queue_id < queue_id)
            from = middle + 1;
        else
            to = middle;
    }
    return from;
}

/* The row of the queue, or NULL. */
static struct progress_row *cursor_find(const struct cursors *c, uint32_t queue_id)
{
    uint32_t place = c ? cursor_place(c, queue_id) : 0;
    return c && place < c->p.count && c->rows[place].queue_id == queue_id ? &c->rows[place] : NULL;
}

static struct progress_row *cursor_set(struct state *s, struct cursors *c, uint32_t queue_id, uint64_t offset)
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

/* The mark of the queue, or NULL. */
static const struct reset_mark *mark_find(const struct cursors *c, uint32_t queue_id)
{
    const struct progress_row *row = c && c->marks ? cursor_find(c, queue_id) : NULL;
    return row && c->marks[row - c->rows].entry ? &c->marks[row - c->rows] : NULL;
}

/* The queue has a row. */
static void mark_set(struct cursors *c, uint32_t queue_id, struct reset_mark mark)
{
    if (!c->marks && mark.entry)
        c->marks = mem_new(c->cap, sizeof *c->marks);
    if (c->marks)
        c->marks[cursor_place(c, queue_id)] = mark;
}

static uint8_t flags_of(const struct cursors *c, const struct progress_row *row)
{
    return (uint8_t)((row->passed_earlier_pieces ? FLAG_PASSED_EARLIER_PIECES : 0) |
                     (c->is_accounted[row - c->rows] ? FLAG_ACCOUNTED : 0));
}

static void cursor_save(struct state *s, const struct cursors *c, const struct progress_row *row)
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
    if (flags_of(c, row) != 0)
        fields[len++] = flags_of(c, row);
    struct key key = key_of_group(offsets_table.letter, c->topic->t.uid, row->queue_id, c->p.group);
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
    mark_set(c, queue_id, mark);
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
    struct cursors *c = cursors_find(s, t, group);
    if (!c) { /* a queue that is written but not readable yet is a later one for consumers */
        c = cursors_add(s, t, group, s->level >= LEVEL_SEARCH ? t->t.read_queues : t->t.queue_count);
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

static void offset_delete(struct state *s, struct topic_rec *t, struct str group, uint32_t queue_id)
{
    struct cursors *c = cursors_find(s, t, group);
    if (!cursor_find(c, queue_id))
        return;
    tables_move_offset(s, &(struct offset_move){OFFSET_REMOVED, t, group, queue_id, 0, false});
    (void)account_move(s, c, queue_id, 0, DISPOSITION_RESET);
    struct key key = key_of_group(offsets_table.letter, t->t.uid, queue_id, group);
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
        cursors_remove(s, c);
}

/* ---- commits ---- */

/* What a commit leaves of a mark. The first one says that a consumer has begun at the new offset. */
static struct reset_mark mark_after(const struct state *s, const struct reset_mark *mark, uint64_t offset)
{
    if (mark && mark->until_ms == 0)
        return (struct reset_mark){mark->entry, mark->offset, s->clock_ms + RESET_GUARD_MS};
    bool stays = mark && (s->clock_ms < mark->until_ms || offset == mark->offset);
    return stays ? *mark : (struct reset_mark){0};
}

bool offset_follow(struct state *s, struct topic_rec *t, struct str group, uint32_t queue_id, uint64_t offset)
{
    struct cursors *c = cursors_find(s, t, group);
    const struct progress_row *row = cursor_find(c, queue_id);
    if ((!c && s->cursor_count >= s->limits->cursors) || (!row && s->offset_count >= s->limits->offsets))
        return false;
    if (!row || row->offset != offset)
        cursor_put(s, c ? c : cursors_open(s, t, group), queue_id, offset,
                   mark_after(s, mark_find(c, queue_id), offset),
                   row ? DISPOSITION_CONSUMED : DISPOSITION_BEFORE_START);
    return true;
}

/* Consumers that were switched to POP still commit their last pull offsets for a while. Those must not undo acks. */
static bool is_behind_pop(const struct state *s, const struct cursors *c, uint32_t queue_id, uint64_t offset)
{
    const struct progress_row *row = s->request_modes.count > 0 ? cursor_find(c, queue_id) : NULL;
    if (!row || offset >= row->offset)
        return false;
    const struct request_mode *mode = state_request_mode(s, c->p.group, c->p.topic);
    return mode && mode->pop;
}

/* A commit that only places a group must not undo what a pop has begun or acknowledged meanwhile. */
static bool is_late_start(const struct cursors *c, const Ledgermq__Command__OffsetCommit *commit)
{
    const struct progress_row *row =
        commit->start == commit->offset + 1 ? cursor_find(c, commit->queue_id) : NULL;
    return row && commit->offset <= row->offset;
}

/* A group's first commit says where it began, if the leader knows that. A later queue begins at 0. */
static void put_start(struct state *s, struct topic_rec *t, const struct cursors *c,
                      const Ledgermq__Command__OffsetCommit *commit)
{
    if (s->level < LEVEL_OWED || cursor_find(c, commit->queue_id) || (c && commit->queue_id >= c->queues))
        return;
    bool is_known = commit->start > 0;
    offset_pass(s, t, str_of(commit->group), commit->queue_id,
                is_known ? MIN(commit->start - 1, commit->offset) : commit->offset, (struct reset_mark){0},
                is_known ? DISPOSITION_BEFORE_START : DISPOSITION_FIRST_COMMIT);
}

/* False: it was refused. */
static bool commit_one(struct state *s, const Ledgermq__Command__OffsetCommit *commit)
{
    struct str group = str_of(commit->group);
    struct topic_rec *t = topics_find_uid(s, commit->topic_uid);
    if (!t) {
        refuse(s, RC_TOPIC_NOT_EXIST, "offset commit: the topic was deleted");
        return false;
    }
    if (!group_name_ok(group) || commit->queue_id >= t->t.queue_count || commit->offset > INT64_MAX) {
        refuse(s, RC_INVALID_PARAMETER, "offset commit: topic %s queue %u offset %llu", t->t.name,
               commit->queue_id, (unsigned long long)commit->offset);
        return false;
    }
    struct cursors *c = cursors_find(s, t, group);
    if (!c && s->cursor_count >= s->limits->cursors) {
        refuse(s, RC_SYSTEM_ERROR, "offset commit: there are %u pairs of group and topic, no more fit",
               s->limits->cursors);
        return false;
    }
    if (s->offset_count >= s->limits->offsets && !cursor_find(c, commit->queue_id)) {
        refuse(s, RC_SYSTEM_ERROR, "offset commit: there are %u offsets of groups, no more fit",
               s->limits->offsets);
        return false;
    }
    const struct reset_mark *mark = mark_find(c, commit->queue_id);
    /* A commit that names a mark where there is no offset is older than the reset that has removed both. */
    bool is_stale = mark ? mark->entry != commit->reset : commit->reset && !cursor_find(c, commit->queue_id);
    if (is_stale || is_late_start(c, commit) || is_behind_pop(s, c, commit->queue_id, commit->offset))
        return true;
    struct progress_row *row = commit->passed_earlier_pieces ? cursor_find(c, commit->queue_id) : NULL;
    if (!commit->passed_earlier_pieces) {
        put_start(s, t, c, commit);
        bool is_doubtful =
            commit->is_of_tool && commit->offset > offset_or_zero(s, t, group, commit->queue_id);
        offset_pass(s, t, group, commit->queue_id, commit->offset, mark_after(s, mark, commit->offset),
                    is_doubtful ? DISPOSITION_UNKNOWN : DISPOSITION_CONSUMED);
    } else if (row && row->offset == 0) {
        row->passed_earlier_pieces = true;
        cursor_save(s, c, row);
    }
    return true;
}

/* One entry may carry the commits of several clients, so a refused one does not stop the others. The result names the
 * last one that was refused. */
static void apply_commit(struct state *s, const struct entry *e, const ProtobufCMessage *msg)
{
    (void)e;
    const Ledgermq__Command__OffsetsCommit *commits = (const Ledgermq__Command__OffsetsCommit *)msg;
    for (size_t i = 0; i < commits->n_commits; i++) {
        if (!commit_one(s, commits->commits[i]) && i < QUEUES_PER_COMMAND)
            s->result.mask[i / 64] |= UINT64_C(1) << (i % 64);
    }
}

/* ---- resets ---- */

/* False: refused. */
static bool within_limits(struct state *s, uint32_t cursors, uint32_t offsets)
{
    if (cursors <= s->limits->cursors && offsets <= s->limits->offsets)
        return true;
    refuse(s, RC_SYSTEM_ERROR, "offset reset: no more than %u offsets of %u pairs of group and topic fit",
           s->limits->offsets, s->limits->cursors);
    return false;
}

bool offsets_have_room(struct state *s, uint32_t count)
{
    return within_limits(s, s->cursor_count + 1, s->offset_count + count);
}

/* False: it was refused. */
static bool reset_check(struct state *s, const Ledgermq__Command__OffsetsReset *reset)
{
    uint32_t cursors = s->cursor_count, offsets = s->offset_count;
    for (size_t i = 0; i < reset->n_queues; i++) {
        const Ledgermq__Command__OffsetReset *q = reset->queues[i];
        const struct topic_rec *t = topics_find_uid(s, q->topic_uid);
        if (!t) {
            refuse(s, RC_TOPIC_NOT_EXIST, "offset reset: the topic was deleted");
            return false;
        }
        if (q->queue_id >= t->t.queue_count || q->offset > (int64_t)t->queues[q->queue_id].max) {
            refuse(s, RC_INVALID_PARAMETER, "offset reset: topic %s queue %u offset %lld", t->t.name,
                   q->queue_id, (long long)q->offset);
            return false;
        }
        const struct cursors *c = cursors_find(s, t, str_of(reset->group));
        cursors += !c && (i == 0 || reset->queues[i - 1]->topic_uid != q->topic_uid);
        offsets += !cursor_find(c, q->queue_id);
    }
    return within_limits(s, cursors, offsets);
}

/* Tells the other tables, a topic at a time. */
static void announce_reset(struct state *s, const Ledgermq__Command__OffsetsReset *reset)
{
    for (size_t first = 0, end = 0; first < reset->n_queues; first = end) {
        uint32_t uid = reset->queues[first]->topic_uid;
        while (end < reset->n_queues && reset->queues[end]->topic_uid == uid)
            end++;
        tables_reset_group(
            s, &(struct group_reset){str_of(reset->group), uid, reset->queues + first, end - first});
    }
}

static void apply_reset(struct state *s, const struct entry *e, const ProtobufCMessage *msg)
{
    const Ledgermq__Command__OffsetsReset *reset = (const Ledgermq__Command__OffsetsReset *)msg;
    struct str group = str_of(reset->group);
    if (!group_name_ok(group) || reset->n_queues > RESET_QUEUES_MAX) {
        refuse(s, RC_INVALID_PARAMETER, "offset reset: a bad group name, or more than %u queues",
               RESET_QUEUES_MAX);
        return;
    }
    if (!reset_check(s, reset))
        return;
    s->rewinds++;
    announce_reset(s, reset);
    for (size_t i = 0; i < reset->n_queues; i++) {
        const Ledgermq__Command__OffsetReset *q = reset->queues[i];
        struct reset_mark mark = {.entry = e->index, .offset = (uint64_t)q->offset};
        if (q->offset >= 0)
            offset_pass(s, topics_find_uid(s, q->topic_uid), group, q->queue_id, mark.offset, mark,
                        DISPOSITION_RESET);
    }
    for (size_t i = reset->n_queues; i-- > 0;) { /* from the end, where no rows have to move */
        const Ledgermq__Command__OffsetReset *q = reset->queues[i];
        if (q->offset < 0)
            offset_delete(s, topics_find_uid(s, q->topic_uid), group, q->queue_id);
    }
}

/* ---- the table ---- */

/* A group also passes a message that becomes a dead letter. Without its letters, its offsets prove no consumption. */
static void forget_proof(struct state *s, struct str group)
{
    const struct group_cursors *g = group_find(s, group);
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
        cursors_remove(s, t->cursors);
    bool has_had_messages = false;
    for (uint32_t id = 0; id < t->t.queue_count; id++)
        has_had_messages |= t->queues[id].max > 0;
    if (s->level >= LEVEL_OWED && has_had_messages && str_starts(str_of(t->t.name), DLQ_PREFIX))
        forget_proof(s, str_of(t->t.name + strlen(DLQ_PREFIX)));
}

static void drop_group(struct state *s, struct str group, bool clean_offsets)
{
    struct cursors *c, *next;
    struct group_cursors *g = group_find(s, group);
    if (!g || !clean_offsets)
        return;
    /* g is freed with the last of its list, so look no further at it. */
    for (c = g->list; c; c = next) {
        next = c->group_next;
        cursors_drop(s, c);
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
    struct cursors *c = cursors_find(s, t, group);
    if (!c)
        c = cursors_add(s, t, group, queues);
    struct progress_row *row = cursor_set(s, c, queue_id, offset);
    row->passed_earlier_pieces = flags & FLAG_PASSED_EARLIER_PIECES;
    c->is_accounted[row - c->rows] = flags & FLAG_ACCOUNTED;
    mark_set(c, queue_id, mark);
    return 0;
}

static uint64_t digest(const struct state *s)
{
    uint64_t sum = 0;
    for (const struct cursors *c = s->cursors; c; c = c->hh.next) {
        uint64_t h = digest_u64(digest_bytes(DIGEST_SEED, c->key, c->key_len), c->queues);
        for (uint32_t i = 0; i < c->p.count; i++) {
            uint64_t row =
                digest_u64(digest_u64(h, c->rows[i].queue_id), c->rows[i].offset) + flags_of(c, &c->rows[i]);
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
        cursors_remove(s, s->cursors);
}

const struct table offsets_table = {
    .letter = 'o',
    .name = "offsets",
    .commands = {{CMD_OFFSETS_COMMIT, 1, COMMAND(offsets_commit), false, apply_commit},
                 {CMD_OFFSETS_RESET, LEVEL_SEARCH, COMMAND(offsets_reset), false, apply_reset}},
    .numbers = "42",
    .load = load,
    .digest = digest,
    .release = release,
    .drop_topic = drop_topic,
    .drop_group = drop_group,
};

/* ---- reading ---- */

uint64_t offset_or_zero(const struct state *s, const struct topic_rec *t, struct str group, uint32_t queue_id)
{
    const struct progress_row *row = cursor_find(cursors_find(s, t, group), queue_id);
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
    const struct cursors *c = cursors_find(s, t, group);
    const struct progress_row *row = cursor_find(c, queue_id);
    return row && c->is_accounted[row - c->rows];
}

bool state_passed_earlier_pieces(const struct state *s, struct str group, const struct topic *t,
                                 uint32_t queue_id)
{
    const struct progress_row *row =
        cursor_find(cursors_find(s, (const struct topic_rec *)t, group), queue_id);
    return row && (row->offset > 0 || row->passed_earlier_pieces);
}

int state_offset(const struct state *s, struct str group, struct str topic, uint32_t queue_id,
                 uint64_t *offset)
{
    const struct topic_rec *t = topics_find(s, topic);
    const struct cursors *c = t ? cursors_find(s, t, group) : NULL;
    const struct progress_row *row = cursor_find(c, queue_id);
    bool is_later = c && queue_id >= c->queues && queue_id < t->t.queue_count;
    if (!row && !is_later)
        return ERR_NOT_FOUND;
    *offset = row ? row->offset : 0;
    return 0;
}

bool state_has_offsets(const struct state *s, struct str group, const struct topic *t)
{
    return cursors_find(s, (const struct topic_rec *)t, group) != NULL;
}

struct topic_use *state_topic_use(const struct state *s, struct str group, const struct topic *t)
{
    struct cursors *c = cursors_find(s, (const struct topic_rec *)t, group);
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
    return t ? mark_find(cursors_find(s, t, group), queue_id) : NULL;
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
    struct group_cursors *g = group_find(s, group);
    walk_begin(&s->walks, w, g ? g->list : NULL, offsetof(struct cursors, group_next));
}

void state_walk_progress_on_topic(struct state *s, struct str topic, struct walk *w)
{
    struct topic_rec *t = topics_find(s, topic);
    walk_begin(&s->walks, w, t ? t->cursors : NULL, offsetof(struct cursors, topic_next));
}
