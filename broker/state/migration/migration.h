/*
 * migration.h - what the front may read of a migration from RocketMQ; common/protocol/migration.h has the rules.
 *
 * A message has up to three positions:
 *
 *                      imported message                      any other message
 *   log position       where its bytes were first stored     the same
 *   table position     POSITION_IMPORTED + source position   its log position
 *   client position    its source position                   its log position + position_base
 *
 * Indexes have log positions. The tables of delayed and half messages have table positions, and state_lies_at finds
 * the bytes. Ids and requests have client positions. In a group that never migrated the three are equal.
 *
 * Loop thread.
 */
#ifndef BROKER_STATE_MIGRATION_MIGRATION_H
#define BROKER_STATE_MIGRATION_MIGRATION_H

#include "broker/state/state.h"
#include "common/protocol/migration.h"

/* It is above all log positions and source positions, and keeps sums of both exact in JavaScript. */
#define POSITION_IMPORTED (UINT64_C(1) << 52)

/* The numbers of both enums are stored in the log. */
enum migration_action {
    MIGRATION_DO_BEGIN,
    MIGRATION_DO_CLAIM,
    MIGRATION_DO_PHASE,
    MIGRATION_DO_NOTE,
    MIGRATION_DO_WANT,
    MIGRATION_DO_COMMIT,
    MIGRATION_DO_ABORT,
};
enum migration_wanted { MIGRATION_WANTS_NOTHING, MIGRATION_WANTS_SWITCH, MIGRATION_WANTS_ABORT };

/* All members are zero in a group that never migrated. */
struct migration_state {
    enum migration_phase phase;
    enum migration_wanted wanted;
    uint64_t epoch;
    uint64_t first_position, position, source_end; /* These are source positions. */
    uint64_t replay_from;                          /* A restarted mqmigrate reads from here. */
    uint64_t position_base, version_floor;
    uint64_t messages, bytes; /* The totals imported so far. */
    uint64_t began_ms, updated_ms, committed_ms;
    struct buf *source, *note; /* Either may be NULL. */
};

/* Returns true from `begin` until `commit`, and for ever after `abort`. */
static inline bool migration_is_uncommitted(const struct migration_state *m)
{
    return m->phase != MIGRATION_NONE && m->phase != MIGRATION_COMMITTED;
}

/* Never returns NULL. The result is lent until the next state_apply. */
const struct migration_state *state_migration(const struct state *s);
/* Returns true if the group has never stored a message. */
bool state_is_empty(const struct state *s);

/* Returns the client position for a table position. */
uint64_t state_client_position(const struct state *s, uint64_t table_position);
/* Returns the client position of the record that was read at this log position and is not patched yet. */
uint64_t state_client_position_of(const struct state *s, const uint8_t *record, dl_pos_t log_position);
/* Returns the table position for any number that a client gives. No two messages share one. */
uint64_t state_table_position(const struct state *s, uint64_t client_position);
/* Returns true if the table position can only be that of an imported message. */
bool state_is_imported(const struct state *s, uint64_t table_position);

/* Sets the log position and size of the imported message with this table position. Fails with ERR_NOT_FOUND, also
 * after retention, and with ERR_BUSY or ERR_CLOSED. After ERR_AGAIN an index block is being read: `loaded` is called
 * once, and the caller asks again. */
int state_find_imported(struct state *s, uint64_t table_position, struct index_row *row,
                        void (*loaded)(void *arg, int err), void *arg) MUSTCHECK;

#endif
