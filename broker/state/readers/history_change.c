/* history_change.c - applies HISTORY_CHANGE, and stores its outcome in the checkpoint; see history_change.h. */
#include <sys/param.h>

#include "broker/state/internal.h"
#include "dledger/core/epoch.h"

struct history_row {
    struct history_reader reader;
    UT_hash_handle hh;
};

static struct history_row *find_row(const struct state *s, uint64_t key)
{
    struct history_row *row;
    HASH_FIND(hh, s->history.readers, &key, sizeof key, row);
    return row;
}

static struct history_row *add_row(struct state *s, uint64_t key)
{
    struct history_row *row = mem_new(1, sizeof *row);
    row->reader.key = key;
    HASH_ADD(hh, s->history.readers, reader.key, sizeof key, row);
    return row;
}

static void release(struct state *s)
{
    HASH_FREE_ALL(s->history.readers);
}

static void put_reader(struct state *s, const Ledgermq__Command__HistoryReader *m)
{
    struct history_row *row = find_row(s, m->key);
    if (!row && HASH_COUNT(s->history.readers) >= HISTORY_READERS_MAX)
        return;
    (row ? row : add_row(s, m->key))->reader =
        (struct history_reader){m->key, m->stale_offset, m->confirmed_offset};
    uint8_t fields[16];
    put_le64(fields, m->stale_offset);
    put_le64(fields + 8, m->confirmed_offset);
    struct key key = key_of_position(history_change_table.letter, m->key);
    delta_put(&s->delta, &key, fields, sizeof fields);
}

static void delete_readers(struct state *s)
{
    for (const struct history_row *row = s->history.readers; row; row = row->hh.next) {
        struct key key = key_of_position(history_change_table.letter, row->reader.key);
        delta_delete(&s->delta, &key);
    }
    release(s);
}

/* All readers are unknown again afterwards. */
static void put_change(struct state *s, struct history_change change)
{
    delete_readers(s);
    s->history.recorded = change;
    s->history.unrecorded_position = 0;
    uint8_t fields[24];
    put_le64(fields, change.epoch);
    put_le64(fields + 8, change.position);
    put_le64(fields + 16, change.since_ms);
    struct key key = key_named(history_change_table.letter, STR(""));
    delta_put(&s->delta, &key, fields, sizeof fields);
}

static void apply_change(struct state *s, const struct entry *e, const ProtobufCMessage *msg)
{
    const Ledgermq__Command__HistoryChange *m = (const Ledgermq__Command__HistoryChange *)msg;
    if (m->epoch != dl_epoch_of(e->term)) {
        refuse(s, RC_INVALID_PARAMETER, "history change: the entry is of another epoch");
        return;
    }
    if (m->epoch > s->history.recorded.epoch)
        put_change(s, (struct history_change){m->epoch, m->position, MAX(m->now_ms, 1)});
    for (size_t i = 0; i < m->n_readers; i++)
        put_reader(s, m->readers[i]);
    if (m->expires)
        put_change(s, (struct history_change){.epoch = m->epoch});
    tombstones_expire(s, m->tombstones_before_ms);
    /* With daily deletions some tombstone always remains, so clear a full table too. Live readers are saved again. */
    bool needs_room = m->tombstones_before_ms != 0 && HASH_COUNT(s->history.readers) >= HISTORY_READERS_MAX;
    if (s->history.recorded.since_ms == 0 && (needs_room || !state_oldest_tombstone(s)))
        delete_readers(s);
}

static int load(struct state *s, struct rd *key, struct rd *value)
{
    if (rd_left(key) == 0) {
        s->history.recorded.epoch = rd_le64(value);
        s->history.recorded.position = rd_le64(value);
        s->history.recorded.since_ms = rd_le64(value);
    } else {
        struct history_reader *r = &add_row(s, rd_be64(key))->reader;
        r->stale_offset = rd_le64(value);
        r->confirmed_offset = rd_le64(value);
    }
    return key->bad || value->bad || rd_left(key) > 0 || rd_left(value) > 0 ? ERR_DAMAGED : 0;
}

static uint64_t digest(const struct state *s)
{
    const struct history_change *c = &s->history.recorded;
    if (c->epoch == 0 && !s->history.readers)
        return 0;
    uint64_t sum = digest_u64(digest_u64(digest_u64(DIGEST_SEED, c->epoch), c->position), c->since_ms);
    for (const struct history_row *row = s->history.readers; row; row = row->hh.next)
        sum += digest_bytes(DIGEST_SEED, &row->reader, sizeof row->reader);
    return sum;
}

const struct table history_change_table = {
    .letter = 'H',
    .name = "change of history",
    /* NOLINTNEXTLINE(bugprone-invalid-enum-default-initialization): kind 0 marks an unused row. */
    .commands = {{CMD_HISTORY_CHANGE, LEVEL_READERS, COMMAND(history_change), false, apply_change}},
    .load = load,
    .digest = digest,
    .release = release,
};

void history_change_on_term(struct state *s, dl_term_t term)
{
    uint64_t recorded = s->history.recorded.epoch;
    if (dl_epoch_of(s->place.term) == recorded && dl_epoch_of(term) > recorded)
        s->history.unrecorded_position = s->place.end;
}

bool state_history_change(const struct state *s, struct history_change *out)
{
    const struct history_table *t = &s->history;
    uint64_t epoch = dl_epoch_of(s->place.term);
    *out = t->recorded;
    if (epoch <= t->recorded.epoch)
        return t->recorded.since_ms != 0;
    /* Readers may not have followed the previous change yet. */
    dl_pos_t earlier = t->recorded.since_ms != 0 ? t->recorded.position : UINT64_MAX;
    *out = (struct history_change){epoch, MIN(t->unrecorded_position, earlier), 0};
    return true;
}

const struct history_reader *state_history_reader(const struct state *s, uint64_t key)
{
    const struct history_row *row = find_row(s, key);
    return row && s->history.recorded.epoch == dl_epoch_of(s->place.term) ? &row->reader : NULL;
}
