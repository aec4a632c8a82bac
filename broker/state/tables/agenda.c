/*
 * agenda.c - messages that are to be delivered later: delayed ones, timers, and those that a consumer wants again.
 *
 *   MESSAGE_LATER   the message is stored, in the queue of a topic that nobody consumes, with a row here: when
 *   MESSAGES_DUE    the leader has read it, and stores it again for the queue to which it was sent. The row goes with
 *                   the same entry, so the message is delivered once, whoever leads when it is due
 *   MESSAGE_RECALL  the row goes, and nothing is delivered. A second one is answered like the first (recalls.c)
 *   MESSAGES_MOVE   the log is to forget where the messages lie: the leader has stored them once more (needed.c)
 *
 * Who proposes these, and when: broker/messaging/delay/deliver.c and move.c. All rows are in memory (timeline.h); the
 * limit is the level's.
 *
 * The rows do not name their topics, but an ordered topic's keys must not move while one of its messages waits
 * (resizes.h). So from LEVEL_OWED on, a second table has the time at which each topic's last message is due. That time
 * only rises: it may be too late after a recall, but is never too early. From that level on, a row also has a hash of
 * its topic's name, so that a listing of one topic need not read the messages of all.
 */
#include "broker/state/internal.h"
#include "broker/state/tables/resizes.h"

/* Messages of one queue of TOPIC_DELAYED have one delay level. */
static uint8_t level_of(const struct message *m)
{
    bool has_level = str_is(m->topic, TOPIC_DELAYED) && (uint32_t)m->queue_id < PARKING_LEVELS_MAX;
    return has_level ? (uint8_t)(m->queue_id + 1) : 0;
}

uint16_t state_topic_hint(struct str topic)
{
    return (uint16_t)((uint32_t)message_tag_hash(topic) % UINT16_MAX + 1);
}

static uint16_t hint_of(const struct state *s, const struct message *m)
{
    return s->level >= LEVEL_OWED ? state_topic_hint(message_property(m->properties, PROP_REAL_TOPIC)) : 0;
}

static void row_put(struct state *s, const struct due *d)
{
    uint8_t fields[7];
    struct wr w = wr_of(fields, sizeof fields);
    wr_le32(&w, d->size);
    wr_u8(&w, d->level);
    if (d->topic_hint != 0)
        wr_le16(&w, d->topic_hint);
    struct key key = key_of_due(agenda_table.letter, d->due_ms, d->position);
    delta_put(&s->delta, &key, fields, (size_t)(w.p - fields));
}

/* False: the row is gone already, or is one of a transaction, which only halves.c takes. */
static bool row_take(struct state *s, const Ledgermq__Command__DueRef *row)
{
    const struct due *found = row ? timeline_find(&s->agenda, row->due_ms, row->position) : NULL;
    struct due d;
    if (!found || found->half || !timeline_take(&s->agenda, row->due_ms, row->position, &d))
        return false;
    struct key key = key_of_due(agenda_table.letter, d.due_ms, d.position);
    delta_delete(&s->delta, &key);
    needed_drop(s, d.position);
    s->waiting[d.level]--;
    return true;
}

/* The one message of the entry and its topic; false: refused. */
static bool find_message(struct state *s, const struct entry *e, struct message *m, struct topic_rec **t)
{
    bool good = message_decode((const uint8_t *)e->messages.p, e->messages.len, false, m) == 0 &&
                m->total_size == e->messages.len;
    *t = good ? topics_find(s, m->topic) : NULL;
    if (!good)
        refuse(s, RC_MESSAGE_ILLEGAL, "one well-formed message belongs here, not this");
    else if (!*t || (uint32_t)m->queue_id >= topic_queues(&(*t)->t))
        refuse(s, RC_TOPIC_NOT_EXIST, "no queue %d of topic %.*s", m->queue_id, (int)m->topic.len,
               m->topic.p);
    else if (static_is_sealed(&(*t)->t, (uint32_t)m->queue_id))
        refuse(s, RC_SYSTEM_BUSY, STATIC_SEALED, (*t)->t.name);
    else
        return true;
    return false;
}

/* The result says where the message will be. */
static void place(struct state *s, const struct entry *e, const struct message *m, const struct topic_rec *t)
{
    s->result.queue_id = (uint32_t)m->queue_id;
    s->result.queue_offset = t->queues[m->queue_id].max;
    s->result.position = e->messages_pos;
}

static void store(struct state *s, const struct entry *e, const struct message *m, struct topic_rec *t)
{
    append_message(s, e, 0, m, t);
    tell_arrival(s, t, (uint32_t)m->queue_id);
}

static void raise_last_due(struct state *s, struct topic_rec *t, uint64_t due_ms)
{
    if (s->level < LEVEL_OWED || due_ms <= t->last_due_ms)
        return;
    t->last_due_ms = due_ms;
    uint8_t fields[sizeof due_ms];
    put_le64(fields, due_ms);
    struct key key = key_of_topic(last_due_table.letter, t->t.uid);
    delta_put(&s->delta, &key, fields, sizeof fields);
}

bool agenda_park(struct state *s, const struct entry *e, struct due *d)
{
    struct message m;
    struct topic_rec *t;
    if (!find_message(s, e, &m, &t))
        return false;
    if (s->agenda.count >= s->limits->agenda) {
        refuse(s, RC_SYSTEM_BUSY, "%u messages wait for their time already", s->agenda.count);
        return false;
    }
    struct str sent_to = message_property(m.properties, PROP_REAL_TOPIC);
    struct topic_rec *real = topics_find(s, sent_to);
    if (real) {
        catalogue_note_send(s, e, real, m.store_ms);
    } else if (s->catalogue && e->kind != CMD_HALF_END) { /* It was proposed just behind a deletion. */
        refuse(s, RC_TOPIC_NOT_EXIST, "topic %.*s does not exist", (int)sent_to.len,
               sent_to.p ? sent_to.p : "");
        return false;
    }
    place(s, e, &m, t);
    if (repeat_found(s, e, &m, NULL, real ? real : t, d->half))
        return false;
    d->position = e->messages_pos;
    d->size = m.total_size;
    d->level = level_of(&m);
    d->topic_hint = d->half ? 0 : hint_of(s, &m);
    s->waiting[d->level] += d->half ? 0 : 1;
    store(s, e, &m, t);
    bool fresh = timeline_add(&s->agenda, d);
    ENSURE(fresh); /* no other message has this position */
    needed_add(s, d->position);
    if (real && !d->half)
        raise_last_due(s, real, d->due_ms);
    return true;
}

/* A message that waited can name light queues only if it was imported, because the front refuses such a send. */
static void dispatch_imported(struct state *s, const struct topic_rec *t, const struct message *m,
                              uint64_t position)
{
    if (s->level >= LEVEL_READERS && s->migration.phase == MIGRATION_COMMITTED)
        tables_dispatch(s, &t->t, m, position);
}

bool agenda_deliver(struct state *s, const struct entry *e, uint64_t due_ms)
{
    struct due d = {.due_ms = due_ms};
    struct message m;
    struct topic_rec *t;
    if (due_ms > 0) {
        if (!agenda_park(s, e, &d))
            return false;
        row_put(s, &d);
        return true;
    }
    if (!find_message(s, e, &m, &t))
        return false;
    place(s, e, &m, t);
    store(s, e, &m, t);
    catalogue_note_send(s, e, t, m.store_ms);
    if ((m.sys_flag & SYS_TRANSACTION) == SYS_COMMIT)
        dispatch_imported(s, t, &m, e->messages_pos);
    return true;
}

static void apply_later(struct state *s, const struct entry *e, const ProtobufCMessage *msg)
{
    struct due d = {.due_ms = ((const Ledgermq__Command__MessageLater *)msg)->due_ms};
    if (agenda_park(s, e, &d))
        row_put(s, &d);
}

/* A row goes, and its message is delivered. If its topic is gone, so is the message. If the queue has gone or was
 * sealed a moment ago, the row stays: the leader looks at it again, and chooses another. */
static void deliver(struct state *s, const struct entry *e, uint32_t at, const struct message *m,
                    const Ledgermq__Command__DueRef *row)
{
    struct topic_rec *t = topics_find(s, m->topic);
    uint32_t queue_id = (uint32_t)m->queue_id;
    if ((t && (queue_id >= topic_queues(&t->t) || static_is_sealed(&t->t, queue_id))) || !row_take(s, row) ||
        !t)
        return;
    append_message(s, e, at, m, t);
    dispatch_imported(s, t, m, e->messages_pos + at);
    tell_arrival(s, t, (uint32_t)m->queue_id);
}

bool rows_have_messages(struct state *s, const struct entry *e, size_t rows)
{
    struct message m;
    uint32_t at = 0;
    size_t i = 0;
    for (; i < rows; i++, at += m.total_size)
        if (message_decode((const uint8_t *)e->messages.p + at, e->messages.len - at, false, &m) != 0)
            break;
    if (i == rows && at == e->messages.len)
        return true;
    refuse(s, RC_MESSAGE_ILLEGAL, "there are %zu rows, and not one well-formed message for each", rows);
    return false;
}

static void apply_due(struct state *s, const struct entry *e, const ProtobufCMessage *msg)
{
    const Ledgermq__Command__MessagesDue *cmd = (const Ledgermq__Command__MessagesDue *)msg;
    if (!rows_have_messages(s, e, cmd->n_rows))
        return;
    uint32_t at = 0;
    for (size_t i = 0; i < cmd->n_rows; i++) {
        struct message m;
        int rc = message_decode((const uint8_t *)e->messages.p + at, e->messages.len - at, false, &m);
        ENSURE(rc == 0);
        deliver(s, e, at, &m, cmd->rows[i]);
        at += m.total_size;
    }
}

/* A transaction that was asked for just before has another row by now; it is moved the next time. */
static void apply_move(struct state *s, const struct entry *e, const ProtobufCMessage *msg)
{
    const Ledgermq__Command__MessagesMove *cmd = (const Ledgermq__Command__MessagesMove *)msg;
    if (!rows_have_messages(s, e, cmd->n_rows))
        return;
    uint32_t at = 0;
    for (size_t i = 0; i < cmd->n_rows; i++) {
        uint32_t size = get_be32((const uint8_t *)e->messages.p + at);
        const struct due *d = timeline_find(&s->agenda, cmd->rows[i]->due_ms, cmd->rows[i]->position);
        if (d && d->size == size && state_lies_at(s, d->position) < cmd->before)
            needed_move(s, d->position, e->messages_pos + at);
        at += size;
    }
}

bool agenda_recall(struct state *s, const Ledgermq__Command__DueRef *row)
{
    if (!row_take(s, row))
        return false;
    recall_add(s, row->position);
    return true;
}

static void apply_recall(struct state *s, const struct entry *e, const ProtobufCMessage *msg)
{
    const Ledgermq__Command__DueRef *row = ((const Ledgermq__Command__MessageRecall *)msg)->row;
    (void)e;
    if (!agenda_recall(s, row) && (!row || !state_recalled(s, row->position)))
        refuse(s, RC_ILLEGAL_OPERATION, "the message was delivered%s",
               recalls_forgotten(s) ? ", or recalled long ago" : "");
}

/* Adds a loaded or imported row in memory. Returns false if it exists. */
static bool row_restore(struct state *s, const struct due *d)
{
    s->waiting[d->level]++;
    needed_add(s, d->position);
    if (migration_is_uncommitted(&s->migration))
        (void)timeline_add(&s->imported_delays, &(struct due){.due_ms = d->position, .position = d->due_ms});
    return timeline_add(&s->agenda, d);
}

void agenda_import(struct state *s, const struct message *m, uint64_t position, uint64_t due_ms)
{
    struct due d = {.due_ms = due_ms, .position = position, .size = m->total_size, .level = level_of(m)};
    d.topic_hint = hint_of(s, m);
    ENSURE(row_restore(s, &d));
    row_put(s, &d);
}

void agenda_settle(struct state *s, uint64_t position)
{
    struct due found;
    if (timeline_from(&s->imported_delays, position, 0, &found, 1) == 0 || found.due_ms != position)
        return;
    (void)row_take(s, &(Ledgermq__Command__DueRef){.due_ms = found.position, .position = position});
    (void)timeline_take(&s->imported_delays, position, found.position, &found);
}

static int load(struct state *s, struct rd *key, struct rd *value)
{
    struct due d = {.due_ms = rd_be64(key)};
    d.position = rd_be64(key);
    d.size = rd_le32(value);
    d.level = rd_u8(value);
    d.topic_hint = rd_left(value) > 0 ? rd_le16(value) : 0;
    if (key->bad || rd_left(key) > 0 || value->bad || rd_left(value) > 0 || d.level > PARKING_LEVELS_MAX)
        return ERR_DAMAGED;
    return row_restore(s, &d) ? 0 : ERR_DAMAGED;
}

static uint64_t digest(const struct state *s)
{
    uint64_t sum = s->agenda.count;
    uint32_t block = 0, at = 0;
    for (const struct due *d; (d = timeline_next(&s->agenda, &block, &at));)
        sum += digest_u64(digest_u64(digest_u64(DIGEST_SEED, d->due_ms), d->position),
                          (uint64_t)d->topic_hint << 40 | (uint64_t)d->level << 32 | d->size);
    return sum;
}

static void release(struct state *s)
{
    timeline_release(&s->agenda);
    timeline_release(&s->imported_delays);
}

const struct table agenda_table = {
    .letter = 'a',
    .name = "agenda",
    .commands = {{CMD_MESSAGE_LATER, LEVEL_AGENDA, COMMAND(message_later), true, apply_later},
                 {CMD_MESSAGES_DUE, LEVEL_AGENDA, COMMAND(messages_due), true, apply_due},
                 {CMD_MESSAGE_RECALL, LEVEL_AGENDA, COMMAND(message_recall), false, apply_recall},
                 {CMD_MESSAGES_MOVE, LEVEL_REPEATS, COMMAND(messages_move), true, apply_move}},
    .load = load,
    .digest = digest,
    .release = release,
};

/* ---- reading ---- */

uint32_t state_agenda(const struct state *s, struct due *items, uint32_t max)
{
    return timeline_first(&s->agenda, items, max);
}

uint32_t state_agenda_from(const struct state *s, const struct due *from, struct due *items, uint32_t max)
{
    return timeline_from(&s->agenda, from->due_ms, from->position, items, max);
}

uint32_t state_agenda_count(const struct state *s)
{
    return s->agenda.count;
}

uint32_t state_waiting(const struct state *s, uint32_t level)
{
    return level <= PARKING_LEVELS_MAX ? s->waiting[level] : 0;
}

/* ---- each topic's last due time ---- */

/* A row from an earlier level or an import may be any topic's. */
static void adopt_rows(struct state *s)
{
    uint64_t last_ms = 0;
    uint32_t block = 0, at = 0;
    for (const struct due *row; (row = timeline_next(&s->agenda, &block, &at));)
        last_ms = row->half ? last_ms : row->due_ms;
    for (struct topic_rec *t = s->topics_by_uid; t; t = t->by_uid.next)
        raise_last_due(s, t, last_ms);
}

static void drop_last_due(struct state *s, struct topic_rec *t)
{
    struct key key = key_of_topic(last_due_table.letter, t->t.uid);
    if (t->last_due_ms > 0)
        delta_delete(&s->delta, &key);
}

static int load_last_due(struct state *s, struct rd *key, struct rd *value)
{
    struct topic_rec *t = topics_find_uid(s, rd_be32(key));
    if (!t || key->bad || rd_left(key) > 0 || rd_left(value) != sizeof t->last_due_ms)
        return ERR_DAMAGED;
    t->last_due_ms = rd_le64(value);
    return 0;
}

static uint64_t digest_last_due(const struct state *s)
{
    uint64_t sum = 0;
    for (const struct topic_rec *t = s->topics_by_uid; t; t = t->by_uid.next)
        if (t->last_due_ms > 0)
            sum += digest_u64(digest_u64(DIGEST_SEED, t->t.uid), t->last_due_ms);
    return sum;
}

/* NOLINTNEXTLINE(bugprone-invalid-enum-default-initialization): it has no commands. */
const struct table last_due_table = {
    .letter = 'W',
    .name = "last due times",
    .load = load_last_due,
    .digest = digest_last_due,
    .drop_topic = drop_last_due,
    .adopt_offsets = adopt_rows,
};

bool state_may_have_timers(const struct state *s, const struct topic *t)
{
    uint64_t last_due_ms = ((const struct topic_rec *)t)->last_due_ms;
    struct due first;
    return last_due_ms > 0 && timeline_first(&s->agenda, &first, 1) > 0 && first.due_ms <= last_due_ms;
}
