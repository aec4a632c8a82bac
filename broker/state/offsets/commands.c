/* commands.c - checks commits and resets, and drops outdated commits; see commands.h. */
#include "broker/state/offsets/commands.h"

#include <sys/param.h>

#include "broker/state/tables/offset_records.h"
#include "broker/state/tables/request_modes.h"

/* ---- commits ---- */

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
    struct cursors *c = offsets_find(s, t, group);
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
        offset_pass(s, t, group, commit->queue_id, commit->offset, reset_mark_after(s, mark, commit->offset),
                    is_doubtful ? DISPOSITION_UNKNOWN : DISPOSITION_CONSUMED);
    } else if (row && row->offset == 0) {
        row->passed_earlier_pieces = true;
        cursor_save(s, c, row);
    }
    return true;
}

/* One entry may carry the commits of several clients, so a refused one does not stop the others. The result names the
 * last one that was refused. */
void offset_commands_apply_commit(struct state *s, const struct entry *e, const ProtobufCMessage *msg)
{
    (void)e;
    const Ledgermq__Command__OffsetsCommit *commits = (const Ledgermq__Command__OffsetsCommit *)msg;
    for (size_t i = 0; i < commits->n_commits; i++) {
        if (!commit_one(s, commits->commits[i]) && i < QUEUES_PER_COMMAND)
            s->result.mask[i / 64] |= UINT64_C(1) << (i % 64);
    }
}

/* ---- resets ---- */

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
        const struct cursors *c = offsets_find(s, t, str_of(reset->group));
        cursors += !c && (i == 0 || reset->queues[i - 1]->topic_uid != q->topic_uid);
        offsets += !cursor_find(c, q->queue_id);
    }
    return offsets_are_within_limits(s, cursors, offsets);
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

void offset_commands_apply_reset(struct state *s, const struct entry *e, const ProtobufCMessage *msg)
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
