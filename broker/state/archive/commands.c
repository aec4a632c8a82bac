/*
 * commands.c - applies the entries that publish what the leader has uploaded.
 *
 *   ARCHIVE_BEGIN      begins the archive, a new origin or a new writer; or gives the archive up
 *   ARCHIVE_PROGRESS   the store has the log up to here
 *   ARCHIVE_APPEND     the next stretch of the log is in these objects
 *   ARCHIVE_REWRITE    this object, or none, replaces some of a series
 */
#include <sys/param.h>

#include "broker/state/archive/private.h"
#include "dledger/core/epoch.h"

_Static_assert(CMD_ARCHIVE_APPEND == ARCHIVE_KIND_APPEND && CMD_ARCHIVE_REWRITE == ARCHIVE_KIND_REWRITE,
               "mqadmin verifyBackup finds objects by these");

#define WRITER_STATE_KEY "w"

const struct archive_state *state_archive(const struct state *s)
{
    return &s->archive;
}

static void put_head(struct state *s)
{
    struct key key = key_named(archive_table.letter, STR(""));
    delta_put(&s->delta, &key, &s->archive.head, sizeof s->archive.head);
}

/* Field by field, because the padding is stored too, and must stay zero. */
static void set_shipped(struct archive_head *head, dl_index_t index, dl_term_t term, dl_pos_t end)
{
    head->shipped.index = index;
    head->shipped.term = term;
    head->shipped.end = end;
}

/* Messages that the log has carried since before the archive stay, unless the archive has their only successors. */
static void forget_archived_part(struct state *s, struct topic_rec *t)
{
    struct archived_topic *archived = t->archived;
    if (!state_is_carried(&t->t) || (archived->continues_in_archive && archived->span_count > 1 &&
                                     archived->spans[1].from < s->kept_from)) {
        archived_topic_forget(s, t);
        return;
    }
    archived->span_count = 1;
    carried_topic_set_continued(s, t, false);
    archived_topic_put(s, t);
}

static void give_up(struct state *s)
{
    s->archive.local_from_max = 0;
    for (struct topic_rec *t = s->topics_by_uid; t; t = t->by_uid.next)
        forget_archived_part(s, t);
    for (struct archive_series *series = s->archive.series, *next; series; series = next) {
        next = series->hh.next;
        if (series->id != SERIES_CARRIED)
            series_replace(s, series->id, 0, UINT64_MAX, NULL);
    }
    memset(&s->archive.head, 0, sizeof s->archive.head);
}

/* A store without writers has no record of them, so that an older program can open it. */
static void put_writer_state(struct state *s, const struct entry *e, const Ledgermq__Command__ArchiveBegin *m)
{
    struct archive_writer_state *writer_state = &s->archive.writer_state;
    struct key key = key_named(archive_table.letter, STR(WRITER_STATE_KEY));
    if (m->origin == 0 || m->writer == 0) {
        if (writer_state->writers.count > 0)
            delta_delete(&s->delta, &key);
        *writer_state = (struct archive_writer_state){0};
        return;
    }
    if (m->origin != s->archive.head.origin)
        *writer_state = (struct archive_writer_state){.second_writer = m->second_writer};
    archive_writers_add(&writer_state->writers, (struct archive_writer){m->writer, e->term, m->since});
    delta_put(&s->delta, &key, writer_state, sizeof *writer_state);
}

static bool may_name_writer(const struct state *s, const struct entry *e,
                            const Ledgermq__Command__ArchiveBegin *m)
{
    const struct archive_head *head = &s->archive.head;
    if (m->writer == 0)
        return m->second_writer == 0;
    return s->level >= LEVEL_IDENTITY && m->origin != 0 && m->since <= e->index &&
           (m->origin != head->origin || (m->second_writer == 0 && head->epoch == dl_epoch_of(e->term)));
}

static void apply_begin(struct state *s, const struct entry *e, const ProtobufCMessage *msg)
{
    const Ledgermq__Command__ArchiveBegin *m = (const Ledgermq__Command__ArchiveBegin *)msg;
    struct archive_head *head = &s->archive.head;
    if (!may_name_writer(s, e, m)) {
        refuse(s, RC_INVALID_PARAMETER, "the archive cannot have this writer");
        return;
    }
    if (m->writer != 0 && m->origin == head->origin) {
        put_writer_state(s, e, m);
        return;
    }
    if (m->origin == 0) {
        give_up(s);
    } else if (head->origin == 0) {
        head->end = s->kept_from;
        head->clock_ms = m->clock_ms;
    } else if (head->epoch != dl_epoch_of(e->term) || m->second_writer != 0) {
        head->ancestor_count = MIN(head->ancestor_count + 1, ARCHIVE_ANCESTORS_MAX);
        memmove(head->ancestors + 1, head->ancestors, (head->ancestor_count - 1) * sizeof *head->ancestors);
        head->ancestors[0] = head->origin;
        set_shipped(head, 0, 0, 0);
    } else {
        refuse(s, RC_ILLEGAL_OPERATION, "the archive has begun already");
        return;
    }
    put_writer_state(s, e, m);
    head->origin = m->origin;
    head->epoch = m->origin != 0 ? dl_epoch_of(e->term) : 0;
    put_head(s);
}

/* These three return false if they have refused the entry. */

static bool is_of_origin(struct state *s, const struct entry *e, uint64_t origin)
{
    if (origin == 0 || origin != s->archive.head.origin || s->archive.head.epoch != dl_epoch_of(e->term))
        refuse(s, RC_ILLEGAL_OPERATION, "the entry is for another origin of the archive");
    return s->result.code == 0;
}

static bool is_in_order(struct state *s, const struct entry *e,
                        const Ledgermq__Command__ArchiveChange *change)
{
    if (!change || change->from >= change->to || change->to > e->body_pos || change->n_mins % 2 != 0 ||
        change->n_bytes != change->n_topics || change->objects.len % sizeof(struct archive_object) != 0)
        refuse(s, RC_INVALID_PARAMETER, "the change of the archive is malformed");
    else if (is_of_origin(s, e, change->origin) &&
             fence_covers(s->archive.head.fence, e->term, change->serial))
        refuse(s, RC_ILLEGAL_OPERATION, "a later change of the archive has been published");
    return s->result.code == 0;
}

static uint32_t object_count(const Ledgermq__Command__ArchiveChange *change)
{
    return (uint32_t)(change->objects.len / sizeof(struct archive_object));
}

static struct archive_object object_at(const Ledgermq__Command__ArchiveChange *change, uint32_t index)
{
    struct archive_object o;
    memcpy(&o, change->objects.data + index * sizeof o, sizeof o);
    return o;
}

static bool has_own_objects(struct state *s, const struct entry *e,
                            const Ledgermq__Command__ArchiveChange *change)
{
    for (uint32_t i = 0; i < object_count(change); i++) {
        struct archive_object o = object_at(change, i);
        if (o.origin != change->origin || o.term != e->term || o.serial != change->serial ||
            o.from != change->from || o.to != change->to || object_is_carried(&o))
            refuse(s, RC_INVALID_PARAMETER, "an object does not belong to its change of the archive");
    }
    return s->result.code == 0;
}

static void apply_progress(struct state *s, const struct entry *e, const ProtobufCMessage *msg)
{
    const Ledgermq__Command__ArchiveProgress *m = (const Ledgermq__Command__ArchiveProgress *)msg;
    struct archive_head *head = &s->archive.head;
    if (!is_of_origin(s, e, m->origin))
        return;
    if (m->index > head->shipped.index && m->index < e->index)
        set_shipped(head, m->index, m->term, m->end);
    head->clock_ms = MAX(head->clock_ms, m->clock_ms);
    put_head(s);
}

/* ---- objects ---- */

static struct topic_rec *archived_topic_of(const struct state *s, uint32_t uid)
{
    struct topic_rec *t = topics_find_uid(s, uid);
    return t && t->archived ? t : NULL;
}

/* Does what both kinds of changes have in common, when their objects are in the table. An append says where the queues
 * begin, which counts only if it is the topic's first: the one before it may have been on its way. */
static void finish_change(struct state *s, const struct entry *e,
                          const Ledgermq__Command__ArchiveChange *change, bool appends)
{
    for (size_t first = 0, end; first < change->n_mins; first = end) {
        uint32_t uid = archive_topic_uid(change->mins[first]);
        for (end = first + 2; end < change->n_mins && archive_topic_uid(change->mins[end]) == uid;)
            end += 2;
        struct topic_rec *t = archived_topic_of(s, uid);
        if (t && (!appends || t->archived->spans[0].from == change->from))
            archived_topic_raise_mins(s, t, change->mins + first, (end - first) / 2);
    }
    s->archive.head.fence = (struct archive_fence){e->term, change->serial};
    put_head(s);
}

static bool may_append(struct state *s, const Ledgermq__Command__ArchiveAppend *m)
{
    const Ledgermq__Command__ArchiveChange *change = m->change;
    if (change->from != s->archive.head.end || m->n_series != change->n_topics)
        refuse(s, RC_ILLEGAL_OPERATION, "the stretch does not continue the archive");
    else if (object_count(change) > ARCHIVE_OBJECTS_MAX - s->archive.object_count)
        refuse(s, RC_SYSTEM_ERROR, "the archive is full: it has %u objects", s->archive.object_count);
    for (size_t i = 0; s->result.code == 0 && i < change->n_topics; i++) {
        const struct topic_rec *t = archived_topic_of(s, change->topics[i]);
        if (i > 0 && change->topics[i] <= change->topics[i - 1])
            refuse(s, RC_INVALID_PARAMETER, "the topics are not in order");
        else if (t && t->archived->span_count == ARCHIVE_SPANS_MAX &&
                 t->archived->spans[ARCHIVE_SPANS_MAX - 1].series != m->series[i])
            refuse(s, RC_SYSTEM_ERROR, "topic %s has changed its retention too often", t->t.name);
    }
    return s->result.code == 0;
}

static void apply_append(struct state *s, const struct entry *e, const ProtobufCMessage *msg)
{
    const Ledgermq__Command__ArchiveAppend *m = (const Ledgermq__Command__ArchiveAppend *)msg;
    const Ledgermq__Command__ArchiveChange *change = m->change;
    if (!is_in_order(s, e, change) || !has_own_objects(s, e, change) || !may_append(s, m))
        return;
    for (uint32_t i = 0; i < object_count(change); i++) {
        struct archive_object o = object_at(change, i);
        series_replace(s, o.series, o.from, o.to, &o);
    }
    for (size_t i = 0; i < change->n_topics; i++) {
        struct topic_rec *t = topics_find_uid(s, change->topics[i]);
        if (t)
            archived_topic_append(s, t, (struct archive_span){change->from, m->series[i]}, change->bytes[i]);
        else /* It was deleted during the upload. */
            series_mark_for_purge(s, m->series[i], change->from, change->to);
        if (t && change->bytes[i] > 0)
            carried_topic_set_continued(s, t, true);
    }
    s->archive.head.end = change->to;
    finish_change(s, e, change, true);
}

static bool may_rewrite(struct state *s, const Ledgermq__Command__ArchiveRewrite *m)
{
    const Ledgermq__Command__ArchiveChange *change = m->change;
    if (m->series == SERIES_CARRIED ||
        !series_has_range(series_find(s, m->series), change->from, change->to) ||
        object_count(change) > (m->replaces ? 1 : 0) ||
        (object_count(change) == 1 && object_at(change, 0).series != m->series))
        refuse(s, RC_ILLEGAL_OPERATION, "the archive does not have the objects that were rewritten");
    return s->result.code == 0;
}

static void note_rewritten(struct state *s, const Ledgermq__Command__ArchiveRewrite *m,
                           bool has_deleted_topic)
{
    const Ledgermq__Command__ArchiveChange *change = m->change;
    struct archive_series *series = series_find(s, m->series);
    if (!series)
        return;
    if (m->purges && !has_deleted_topic && series->purge_from >= m->purged_from)
        series->purge_from = MAX(series->purge_from, change->to);
    if (m->compacts)
        series->compacted_to = MAX(series->compacted_to, change->to);
    series_put(s, series);
}

static void apply_rewrite(struct state *s, const struct entry *e, const ProtobufCMessage *msg)
{
    const Ledgermq__Command__ArchiveRewrite *m = (const Ledgermq__Command__ArchiveRewrite *)msg;
    const Ledgermq__Command__ArchiveChange *change = m->change;
    if (!is_in_order(s, e, change) || !has_own_objects(s, e, change) || !may_rewrite(s, m))
        return;
    struct archive_object object =
        object_count(change) > 0 ? object_at(change, 0) : (struct archive_object){0};
    if (m->replaces)
        series_replace(s, m->series, change->from, change->to, object_count(change) > 0 ? &object : NULL);
    bool has_deleted_topic = false;
    for (size_t i = 0; i < change->n_topics; i++) {
        struct topic_rec *t = archived_topic_of(s, change->topics[i]);
        has_deleted_topic |= !t;
        if (!t || (change->bytes[i] == 0 && !m->compacts))
            continue;
        t->archived->bytes -= MIN(t->archived->bytes, change->bytes[i]);
        if (m->compacts)
            t->archived->local_from = MAX(t->archived->local_from, change->to);
        archived_topic_put(s, t);
    }
    for (size_t i = 0; i < m->n_expired; i++) {
        struct topic_rec *t = archived_topic_of(s, m->expired[i]);
        if (t)
            archived_topic_expire(s, t, change->to);
    }
    note_rewritten(s, m, has_deleted_topic);
    finish_change(s, e, change, false);
}

/* ---- the table ---- */

static int load_writer_state(struct archive_writer_state *writer_state, struct rd *value)
{
    if (rd_left(value) != sizeof *writer_state)
        return ERR_DAMAGED;
    memcpy(writer_state, value->p, sizeof *writer_state);
    return writer_state->writers.count <= ARCHIVE_WRITERS_MAX ? 0 : ERR_DAMAGED;
}

static int load(struct state *s, struct rd *key, struct rd *value)
{
    if (str_is((struct str){(const char *)key->p, rd_left(key)}, WRITER_STATE_KEY))
        return load_writer_state(&s->archive.writer_state, value);
    if (rd_left(key) > 0 || rd_left(value) != sizeof s->archive.head)
        return ERR_DAMAGED;
    memcpy(&s->archive.head, value->p, sizeof s->archive.head);
    return s->archive.head.ancestor_count <= ARCHIVE_ANCESTORS_MAX ? 0 : ERR_DAMAGED;
}

static uint64_t digest(const struct state *s)
{
    const struct archive_writer_state *writer_state = &s->archive.writer_state;
    uint64_t sum = digest_bytes(DIGEST_SEED, &s->archive.head, sizeof s->archive.head);
    return writer_state->writers.count > 0 ? digest_bytes(sum, writer_state, sizeof *writer_state) : sum;
}

const struct table archive_table = {
    .letter = 'A',
    .name = "archive",
    /* NOLINTNEXTLINE(bugprone-invalid-enum-default-initialization): kind 0 marks an unused row. */
    .commands = {{CMD_ARCHIVE_BEGIN, LEVEL_ARCHIVE, COMMAND(archive_begin), false, apply_begin},
                 {CMD_ARCHIVE_PROGRESS, LEVEL_ARCHIVE, COMMAND(archive_progress), false, apply_progress},
                 {CMD_ARCHIVE_APPEND, LEVEL_ARCHIVE, COMMAND(archive_append), false, apply_append},
                 {CMD_ARCHIVE_REWRITE, LEVEL_ARCHIVE, COMMAND(archive_rewrite), false, apply_rewrite}},
    .load = load,
    .digest = digest,
};
