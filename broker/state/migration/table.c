/*
 * table.c - the record of a migration: its phase, epoch and progress.
 *
 * A change that is already in effect succeeds, so that mqmigrate can repeat a request whose response was lost.
 */
#include <inttypes.h>
#include <sys/param.h>

#include "broker/state/migration/private.h"
#include "common/base/log.h"

#define NOTE_KEY     "note"
#define RECORD_BYTES (2 + 12 * 8 + MIGRATION_SOURCE_MAX)

/* ---- the checkpoint ---- */

static size_t encode(const struct migration_state *m, uint8_t fields[RECORD_BYTES])
{
    const uint64_t numbers[] = {m->epoch,         m->first_position, m->position,     m->source_end,
                                m->position_base, m->version_floor,  m->messages,     m->bytes,
                                m->began_ms,      m->updated_ms,     m->committed_ms, m->replay_from};
    struct wr w = wr_of(fields, RECORD_BYTES);
    wr_u8(&w, (uint8_t)m->phase);
    wr_u8(&w, (uint8_t)m->wanted);
    for (size_t i = 0; i < sizeof numbers / sizeof numbers[0]; i++)
        wr_le64(&w, numbers[i]);
    wr_bytes(&w, buf_str(m->source).p, buf_str(m->source).len);
    ENSURE(!w.full);
    return (size_t)(w.p - fields);
}

static void save(struct state *s)
{
    uint8_t fields[RECORD_BYTES];
    struct key key = key_named(migration_table.letter, STR(""));
    delta_put(&s->delta, &key, fields, encode(&s->migration, fields));
}

static void set_text(struct buf **to, struct str text)
{
    buf_unref(*to);
    *to = text.len > 0 ? buf_copy(text.p, text.len) : NULL;
}

static int load(struct state *s, struct rd *key, struct rd *value)
{
    struct migration_state *m = &s->migration;
    if (rd_left(key) > 0) {
        set_text(&m->note, rd_str(value, rd_left(value)));
        return m->phase != MIGRATION_NONE && str_is(rd_str(key, rd_left(key)), NOTE_KEY) ? 0 : ERR_DAMAGED;
    }
    uint64_t *numbers[] = {&m->epoch,         &m->first_position, &m->position,     &m->source_end,
                           &m->position_base, &m->version_floor,  &m->messages,     &m->bytes,
                           &m->began_ms,      &m->updated_ms,     &m->committed_ms, &m->replay_from};
    m->phase = rd_u8(value);
    m->wanted = rd_u8(value);
    for (size_t i = 0; i < sizeof numbers / sizeof numbers[0]; i++)
        *numbers[i] = rd_le64(value);
    if (value->bad || rd_left(value) > MIGRATION_SOURCE_MAX || m->phase > MIGRATION_ABORTED ||
        m->wanted > MIGRATION_WANTS_ABORT || s->level < LEVEL_MIGRATION)
        return ERR_DAMAGED;
    set_text(&m->source, rd_str(value, rd_left(value)));
    positions_open(s);
    return 0;
}

static uint64_t digest(const struct state *s)
{
    uint8_t fields[RECORD_BYTES];
    struct str note = buf_str(s->migration.note);
    return digest_bytes(digest_bytes(DIGEST_SEED, fields, encode(&s->migration, fields)), note.p, note.len);
}

static void release(struct state *s)
{
    buf_unref(s->migration.source);
    buf_unref(s->migration.note);
}

/* ---- conditions, which refuse the entry if they return false ---- */

static bool is_running(uint32_t phase)
{
    return phase >= MIGRATION_COPYING && phase <= MIGRATION_FENCED;
}

static bool require_phase(struct state *s, bool is_allowed, const char *action)
{
    if (!is_allowed)
        refuse(s, RC_ILLEGAL_OPERATION, "cannot %s: the migration's phase is %s", action,
               migration_phase_name(s->migration.phase));
    return is_allowed;
}

static bool require_epoch(struct state *s, uint64_t epoch)
{
    if (s->migration.phase == MIGRATION_NONE)
        refuse(s, RC_ILLEGAL_OPERATION, "no migration has begun in this group");
    else if (epoch != s->migration.epoch)
        refuse(s, RC_ILLEGAL_OPERATION,
               "another mqmigrate has claimed the migration: its epoch is %" PRIu64 ", not %" PRIu64,
               s->migration.epoch, epoch);
    return s->result.code == 0;
}

static bool require_source(struct state *s, struct str source)
{
    struct str known = buf_str(s->migration.source);
    if (!str_eq(source, known))
        refuse(s, RC_ILLEGAL_OPERATION, "this group is filled from another source: %.*s", (int)known.len,
               known.p);
    return s->result.code == 0;
}

/* ---- changes ---- */

static struct str text_of(const Ledgermq__Command__MigrationChange *change)
{
    return (struct str){(const char *)change->text.data, change->text.len};
}

static void enter(struct state *s, enum migration_phase phase)
{
    struct migration_state *m = &s->migration;
    if (m->phase == phase)
        return;
    LOG_INFO("the migration enters a phase", "phase=%s position=%" PRIu64 " messages=%" PRIu64,
             migration_phase_name(phase), m->position, m->messages);
    m->phase = phase;
    s->changes.migration = true;
    if (!is_running(phase)) {
        m->wanted = MIGRATION_WANTS_NOTHING;
        timeline_release(&s->imported_delays);
    }
}

static void begin(struct state *s, const Ledgermq__Command__MigrationChange *change)
{
    struct migration_state *m = &s->migration;
    if (m->phase != MIGRATION_NONE) {
        bool is_repeated = m->phase == MIGRATION_COPYING && m->epoch == 1 &&
                           m->first_position == change->position && m->position_base == change->position_base;
        if (require_source(s, text_of(change)))
            require_phase(s, is_repeated, "begin again");
    } else if (change->text.len == 0 || change->text.len > MIGRATION_SOURCE_MAX) {
        refuse(s, RC_INVALID_PARAMETER, "source has %zu bytes, and must have 1 to %u", change->text.len,
               MIGRATION_SOURCE_MAX);
    } else if (change->position_base <= change->position || change->position_base > POSITION_IMPORTED) {
        refuse(s, RC_INVALID_PARAMETER,
               "positionBase is %" PRIu64 ", and must be above position %" PRIu64 " and at most 2^52",
               change->position_base, change->position);
    } else if (!state_is_empty(s)) {
        refuse(s, RC_ILLEGAL_OPERATION,
               "this group has stored messages: a migration needs a new, empty group");
    } else {
        m->epoch = 1;
        m->first_position = m->position = m->source_end = m->replay_from = change->position;
        m->position_base = change->position_base;
        m->began_ms = change->now_ms;
        set_text(&m->source, text_of(change));
        positions_open(s);
        enter(s, MIGRATION_COPYING);
    }
}

static void claim(struct state *s, const Ledgermq__Command__MigrationChange *change)
{
    if (require_phase(s, s->migration.phase != MIGRATION_NONE, "claim") && require_source(s, text_of(change)))
        s->migration.epoch++;
}

static void set_phase(struct state *s, const Ledgermq__Command__MigrationChange *change)
{
    if (!is_running(change->phase))
        refuse(s, RC_INVALID_PARAMETER, "phase must be copying, switching or fenced");
    else if (require_epoch(s, change->epoch) &&
             require_phase(s, is_running(s->migration.phase), "change the phase"))
        enter(s, change->phase);
}

static void set_note(struct state *s, const Ledgermq__Command__MigrationChange *change)
{
    if (change->text.len > MIGRATION_NOTE_MAX) {
        refuse(s, RC_INVALID_PARAMETER, "the note has %zu bytes, and may have %u", change->text.len,
               MIGRATION_NOTE_MAX);
    } else if (require_epoch(s, change->epoch)) {
        set_text(&s->migration.note, text_of(change));
        struct key key = key_named(migration_table.letter, STR(NOTE_KEY));
        delta_put(&s->delta, &key, buf_str(s->migration.note).p, change->text.len);
    }
}

static void want(struct state *s, const Ledgermq__Command__MigrationChange *change)
{
    struct migration_state *m = &s->migration;
    if (change->wanted > MIGRATION_WANTS_ABORT)
        refuse(s, RC_INVALID_PARAMETER, "wanted must be switch, abort or none");
    else if (is_running(m->phase))
        m->wanted = change->wanted;
    else if (change->wanted == MIGRATION_WANTS_SWITCH)
        require_phase(s, m->phase == MIGRATION_COMMITTED, "switch");
    else if (change->wanted == MIGRATION_WANTS_ABORT)
        require_phase(s, m->phase == MIGRATION_ABORTED, "abort");
    else
        require_phase(s, m->phase != MIGRATION_NONE, "withdraw a request");
}

static void commit(struct state *s, const Ledgermq__Command__MigrationChange *change)
{
    struct migration_state *m = &s->migration;
    if (!require_epoch(s, change->epoch) ||
        !require_phase(s, m->phase != MIGRATION_SWITCHING && m->phase != MIGRATION_ABORTED, "commit"))
        return;
    if (change->position > m->position) {
        refuse(s, RC_ILLEGAL_OPERATION,
               "cannot commit at position %" PRIu64 ": the group has reached only %" PRIu64, change->position,
               m->position);
    } else if (change->version_floor > INT64_MAX / 2) {
        refuse(s, RC_INVALID_PARAMETER, "versionFloor is %" PRIu64 ", and must be below 2^62",
               change->version_floor);
    } else if (m->phase != MIGRATION_COMMITTED) {
        m->version_floor = change->version_floor;
        m->committed_ms = change->now_ms;
        peer_groups_exempt_topics(s);
        tables_adopt_offsets(s);
        enter(s, MIGRATION_COMMITTED);
    }
}

static void abort_copying(struct state *s, const Ledgermq__Command__MigrationChange *change)
{
    enum migration_phase phase = s->migration.phase;
    if (require_epoch(s, change->epoch) &&
        require_phase(s, phase == MIGRATION_COPYING || phase == MIGRATION_ABORTED, "abort"))
        enter(s, MIGRATION_ABORTED);
}

static void apply_change(struct state *s, const struct entry *e, const ProtobufCMessage *msg)
{
    static void (*const actions[])(struct state *, const Ledgermq__Command__MigrationChange *) = {
        [MIGRATION_DO_BEGIN] = begin,        [MIGRATION_DO_CLAIM] = claim, [MIGRATION_DO_PHASE] = set_phase,
        [MIGRATION_DO_NOTE] = set_note,      [MIGRATION_DO_WANT] = want,   [MIGRATION_DO_COMMIT] = commit,
        [MIGRATION_DO_ABORT] = abort_copying};
    const Ledgermq__Command__MigrationChange *change = (const Ledgermq__Command__MigrationChange *)msg;
    bool was_fenced = s->migration.phase == MIGRATION_FENCED;
    if (change->action > MIGRATION_DO_ABORT)
        refuse(s, RC_INVALID_PARAMETER, "a migration has no action %u", change->action);
    else
        actions[change->action](s, change);
    if (s->result.code != 0)
        return;
    if (was_fenced && change->action == MIGRATION_DO_COMMIT)
        tables_end_live_migration(s, e->body_pos, change->now_ms);
    if (change->action != MIGRATION_DO_WANT) /* An operator's request is no sign that mqmigrate is running. */
        s->migration.updated_ms = change->now_ms;
    save(s);
}

static void apply_append(struct state *s, const struct entry *e, const ProtobufCMessage *msg)
{
    const Ledgermq__Command__MigrationAppend *append = (const Ledgermq__Command__MigrationAppend *)msg;
    struct migration_state *m = &s->migration;
    if (!require_epoch(s, append->epoch) || !require_phase(s, is_running(m->phase), "append"))
        return;
    uint64_t limit = MIN(m->position_base, m->first_position + INDEX_TIME_END);
    if (append->from != m->position) {
        refuse(s, RC_ILLEGAL_OPERATION, "cannot append from position %" PRIu64 ": the group is at %" PRIu64,
               append->from, m->position);
    } else if (append->to < append->from || append->to > limit) {
        refuse(s, RC_INVALID_PARAMETER, "to is %" PRIu64 ", and must be from %" PRIu64 " to %" PRIu64,
               append->to, append->from, limit);
    } else if (operations_apply(s, e, append)) {
        m->position = append->to;
        m->source_end = MAX(append->source_end, append->to);
        m->replay_from = append->replay_from;
        m->updated_ms = append->now_ms;
        save(s);
    }
}

const struct table migration_table = {
    .letter = 'M',
    .name = "migration",
    /* NOLINTNEXTLINE(bugprone-invalid-enum-default-initialization): kind 0 marks an unused row. */
    .commands = {{CMD_MIGRATION_CHANGE, LEVEL_MIGRATION, COMMAND(migration_change), false, apply_change},
                 {CMD_MIGRATION_APPEND, LEVEL_MIGRATION, COMMAND(migration_append), true, apply_append}},
    .load = load,
    .digest = digest,
    .release = release,
};

/* ---- reading ---- */

const struct migration_state *state_migration(const struct state *s)
{
    return &s->migration;
}

/* The first message leaves a mark of the log's age, and retention never removes the last mark. */
bool state_is_empty(const struct state *s)
{
    return s->age.marks.count == 0 && s->migration.messages == 0;
}
