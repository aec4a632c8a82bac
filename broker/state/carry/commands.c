/*
 * commands.c - applies the entries that keep messages beyond the start of the log (broker/storage/retention/deleter.h).
 *
 *   TOPICS_TRIM   says from where on each queue of some topics is kept, and which rows of light queues are
 *   LOG_CARRY     holds an object with such messages. It either has those of the log's oldest part, which it deletes
 *                 in the same step, or replaces earlier objects, so that the log around them can go
 *
 * Invariant: if a topic's first span is SERIES_CARRIED, carried objects cover all offsets from each queue's minimum to
 * the start of the log. So while the log's oldest part has offsets to keep, the leader deletes it only by LOG_CARRY.
 */
#include <sys/param.h>

#include "broker/state/archive/private.h"

/* ---- TOPICS_TRIM ---- */

static void trim_topic(struct state *s, struct topic_rec *t, const Ledgermq__Command__TopicTrim *trim)
{
    bool has_archive = s->archive.head.origin != 0;
    if (trim->releases) {
        if (!has_archive)
            archived_topic_forget(s, t);
        traffic_note(s, t, NULL);
        return;
    }
    if (!t->archived && has_archive) /* The archive has begun since the proposal. */
        return;
    if (!t->archived)
        archived_topic_append(s, t, (struct archive_span){s->kept_from, SERIES_CARRIED}, 0);
    if (trim->is_light_parent) {
        t->archived->is_light_parent = true;
        carried_topic_put(s, t);
    }
    if (trim->expired_before > 0)
        archived_topic_expire(s, t, MIN(trim->expired_before, s->place.end));
    archived_topic_raise_mins(s, t, trim->mins, trim->n_mins / 2);
    traffic_note(s, t, NULL);
}

static void apply_trim(struct state *s, const struct entry *e, const ProtobufCMessage *msg)
{
    const Ledgermq__Command__TopicsTrim *m = (const Ledgermq__Command__TopicsTrim *)msg;
    (void)e;
    if (m->log_begin != s->kept_from) {
        refuse(s, RC_ILLEGAL_OPERATION, "the log has been deleted further meanwhile");
        return;
    }
    for (size_t i = 0; i < m->n_topics; i++) {
        struct topic_rec *t = topics_find_uid(s, m->topics[i]->uid);
        if (t)
            trim_topic(s, t, m->topics[i]);
    }
    for (size_t i = 0; i < m->n_holds; i++) {
        const Ledgermq__Command__LightHold *hold = m->holds[i];
        struct light_queue *q = light_find(s, (struct light_name){hold->topic_uid, str_of(hold->name)});
        if (q && q->id == hold->queue_id)
            light_hold(s, q, hold->offset);
    }
}

/* ---- LOG_CARRY ---- */

/* Returns false if it has refused the entry. The object's bytes are the last field, and so end with the entry. */
static bool read_object(struct state *s, const struct entry *e, const Ledgermq__Command__LogCarry *m,
                        struct archive_object *o)
{
    uint32_t at = e->len - (uint32_t)m->object.len;
    bool is_good = m->from < m->to && m->n_bytes == m->n_topics && m->n_counts == m->n_topics &&
                   m->descriptor_bytes.len == (m->object.len > 0 ? sizeof *o : 0);
    if (is_good && m->object.len > 0) {
        memcpy(o, m->descriptor_bytes.data, sizeof *o);
        is_good = o->size == m->object.len && memcmp(e->body + at, m->object.data, o->size) == 0;
    }
    if (!is_good)
        refuse(s, RC_INVALID_PARAMETER, "the carried object is malformed");
    o->origin = 0;
    o->series = SERIES_CARRIED;
    o->term = e->term;
    o->serial = e->body_pos + at;
    o->from = m->from;
    o->to = m->to;
    return is_good;
}

static bool may_replace(struct state *s, const Ledgermq__Command__LogCarry *m)
{
    if (!series_has_range(series_find(s, SERIES_CARRIED), m->from, m->to))
        refuse(s, RC_ILLEGAL_OPERATION, "the log does not have the objects that were rewritten");
    return s->result.code == 0;
}

static bool may_add(struct state *s, const struct entry *e, const Ledgermq__Command__LogCarry *m)
{
    if (m->from != s->kept_from || s->archive.head.origin != 0)
        refuse(s, RC_ILLEGAL_OPERATION, "the object is not made of the log's oldest part");
    else if (s->archive.object_count >= ARCHIVE_OBJECTS_MAX)
        refuse(s, RC_SYSTEM_ERROR, "the log has %u carried objects, and no more fit", ARCHIVE_OBJECTS_MAX);
    return s->result.code == 0 && range_may_forget(s, e, m->to);
}

static uint64_t changed(uint64_t total, uint64_t change, bool removes)
{
    return removes ? total - MIN(total, change) : total + change;
}

static void apply_carry(struct state *s, const struct entry *e, const ProtobufCMessage *msg)
{
    const Ledgermq__Command__LogCarry *m = (const Ledgermq__Command__LogCarry *)msg;
    struct archive_object o = {0};
    if (!read_object(s, e, m, &o) || !(m->replaces ? may_replace(s, m) : may_add(s, e, m)))
        return;
    series_replace(s, SERIES_CARRIED, m->from, m->to, o.size > 0 ? &o : NULL);
    for (size_t i = 0; i < m->n_topics; i++) {
        struct topic_rec *t = topics_find_uid(s, m->topics[i]);
        if (!t || !t->archived)
            continue;
        t->archived->bytes = changed(t->archived->bytes, m->bytes[i], m->replaces);
        t->archived->carried_count = changed(t->archived->carried_count, m->counts[i], m->replaces);
        carried_topic_put(s, t);
        archived_topic_put(s, t);
    }
    if (!m->replaces)
        range_forget(s, m->to);
}

/* ---- the table ---- */

static int load(struct state *s, struct rd *key, struct rd *value)
{
    struct topic_rec *t = topics_find_uid(s, rd_be32(key));
    if (!t || !t->archived || key->bad || rd_left(key) > 0)
        return ERR_DAMAGED;
    t->archived->carried_count = rd_le64(value);
    t->archived->is_light_parent = rd_u8(value) != 0;
    t->archived->continues_in_archive = rd_u8(value) != 0;
    return value->bad || rd_left(value) > 0 ? ERR_DAMAGED : 0;
}

static uint64_t digest(const struct state *s)
{
    uint64_t sum = 0;
    for (const struct topic_rec *t = s->topics_by_uid; t; t = t->by_uid.next) {
        const struct archived_topic *a = t->archived;
        uint64_t all = a ? 4 * a->carried_count + (a->continues_in_archive ? 2 : 0) + a->is_light_parent : 0;
        sum += all > 0 ? digest_u64(digest_u64(DIGEST_SEED, t->t.uid), all) : 0;
    }
    return sum;
}

const struct table carried_table = {
    .letter = CARRIED_TOPICS_LETTER,
    .name = "carried topics",
    /* NOLINTNEXTLINE(bugprone-invalid-enum-default-initialization): kind 0 marks an unused row. */
    .commands = {{CMD_TOPICS_TRIM, LEVEL_OWED, COMMAND(topics_trim), false, apply_trim},
                 {CMD_LOG_CARRY, LEVEL_OWED, COMMAND(log_carry), false, apply_carry}},
    .numbers = "4",
    .load = load,
    .digest = digest,
};
