/*
 * fetch.c - see fetch.h.
 *
 *   size (4 bytes) --> whole message --> row of its queue --> done
 *
 * Each step may have to wait for a disk. What the log does not have may be in the archive.
 */
#include "broker/pipeline/message/fetch.h"

#include "broker/state/archive/source.h"
#include "broker/state/base/compact.h"
#include "broker/state/migration/migration.h"
#include "common/base/mem.h"

struct fetch {
    struct state *state;
    struct dl_store *store;
    uint64_t position;            /* It is a table position. */
    dl_pos_t indexed_at, lies_at; /* They differ if the message was moved. */
    uint32_t size;                /* by a row of an index; 0: not known */
    struct buf *bytes;
    void (*next)(struct fetch *f); /* when `bytes` are there */
    fetch_fn done;
    void *arg;
};

static void begin(struct fetch *f, dl_pos_t lies_at);

static void end(struct fetch *f, int err, const struct message *m)
{
    f->done(f->arg, err, err ? NULL : f->bytes, err ? NULL : m);
    buf_unref(f->bytes);
    free(f);
}

/* Gives f->bytes RocketMQ's form. If that fails they are empty, and cannot be decoded. */
static void expand_bytes(struct fetch *f)
{
    struct buf *stored = f->bytes;
    struct message m;
    if (stored->len < COMPACT_FIXED_BYTES || stored->len > COMPACT_MAX_BYTES || !compact_is(stored->data))
        return;
    f->bytes = buf_new(stored->len + COMPACT_GROWTH_MAX);
    if (compact_expand(stored->data, stored->len, f->bytes->data, &m) == 0)
        f->bytes->len = m.total_size;
    buf_unref(stored);
}

static void on_archived(void *arg, int err, const struct archived_message *found)
{
    struct fetch *f = arg;
    struct message m;
    if (err == 0) {
        buf_unref(f->bytes);
        f->bytes = buf_copy(found->bytes.p, found->bytes.len);
        expand_bytes(f);
        err = message_decode(f->bytes->data, f->bytes->len, true, &m) != 0 ? ERR_DAMAGED : 0;
    }
    if (err == 0) {
        m.queue_offset = found->offset;
        m.position = state_client_position_of(f->state, f->bytes->data, found->position);
        message_patch(f->bytes->data, m.queue_offset, m.position);
    }
    end(f, err, &m);
}

static void finish(struct fetch *f, int err, const struct message *m)
{
    /* It was moved, and the log has forgotten the old place. */
    dl_pos_t moved_to = err == ERR_NOT_FOUND ? state_lies_at(f->state, f->position) : f->position;
    if (moved_to != f->position && moved_to > f->lies_at) {
        begin(f, moved_to);
        return;
    }
    if (err == ERR_NOT_FOUND && (err = state_fetch_archived(f->state, f->position, on_archived, f)) == 0)
        return;
    end(f, err, m);
}

static void on_bytes(void *arg, int err)
{
    struct fetch *f = arg;
    if (err)
        finish(f, err, NULL);
    else
        f->next(f);
}

/* Read `len` bytes at the position, then go on with `next`. */
static void read_bytes(struct fetch *f, uint32_t len, void (*next)(struct fetch *f))
{
    buf_unref(f->bytes);
    f->bytes = buf_new(len);
    f->bytes->len = len;
    f->next = next;
    struct dl_range range = {f->lies_at, len, f->bytes->data};
    bool from_file; /* prove() checks the message in any case */
    int rc = dl_store_read(f->store, range.pos, range.len, range.dst, &from_file);
    if (rc == ERR_AGAIN)
        rc = dl_store_read_async(f->store, &range, 1, on_bytes, f);
    else if (rc == 0)
        next(f);
    if (rc)
        finish(f, rc, NULL);
}

/* Clients may name any position. Only where a message must lie is that a sign of damage. */
static void no_message(struct fetch *f)
{
    if (f->size > 0 || state_half(f->state, f->position))
        dl_store_suspect(f->store, f->lies_at);
    finish(f, f->size > 0 ? ERR_DAMAGED : ERR_NOT_FOUND, NULL);
}

static void prove(struct fetch *f);

static void on_row_loaded(void *arg, int err)
{
    struct fetch *f = arg;
    if (err)
        finish(f, err, NULL);
    else
        prove(f);
}

/* One that was moved has no row there; the state says itself that it is where it is. */
static int find_offset(const struct fetch *f, const struct message *m, uint64_t *offset)
{
    if (f->lies_at == f->indexed_at)
        return state_find_position(f->state, m->topic, (uint32_t)m->queue_id, f->indexed_at, offset);
    const struct half *h = state_half(f->state, f->position);
    *offset = h ? h->queue_offset : 0;
    bool waits = state_lies_at(f->state, f->position) != f->position;
    return waits ? 0 : ERR_NOT_FOUND; /* decided or delivered just now */
}

static void prove(struct fetch *f)
{
    struct message m;
    uint64_t offset;
    if (message_decode(f->bytes->data, f->bytes->len, true, &m) != 0 || m.queue_id < 0) {
        no_message(f);
        return;
    }
    int rc = find_offset(f, &m, &offset);
    if (rc == ERR_AGAIN) {
        rc = state_load_rows(f->state, m.topic, (uint32_t)m.queue_id, offset, on_row_loaded, f);
        if (rc == 0)
            return;
    }
    if (rc == 0) {
        m.queue_offset = offset;
        m.position = f->lies_at == f->indexed_at
                         ? state_client_position_of(f->state, f->bytes->data, f->lies_at)
                         : state_client_position(f->state, f->position);
        message_patch(f->bytes->data, offset, m.position);
    }
    finish(f, rc, &m);
}

static void expand(struct fetch *f)
{
    expand_bytes(f);
    prove(f);
}

static void read_whole(struct fetch *f)
{
    uint32_t size = get_be32(f->bytes->data);
    if (size < COMPACT_FIXED_BYTES || size > DL_RECORD_MAX)
        no_message(f);
    else
        read_bytes(f, size, expand);
}

static void begin(struct fetch *f, dl_pos_t lies_at)
{
    f->lies_at = lies_at;
    if (f->size > 0 && f->lies_at == f->indexed_at)
        read_bytes(f, f->size, expand);
    else
        read_bytes(f, 4, read_whole);
}

static void find_imported(void *arg, int err)
{
    struct fetch *f = arg;
    struct index_row row;
    int rc = err ? err : state_find_imported(f->state, f->position, &row, find_imported, f);
    if (rc == 0) {
        f->indexed_at = row.position;
        f->size = row.size;
        begin(f, row.position);
    } else if (err || rc != ERR_AGAIN) {
        finish(f, rc, NULL);
    }
}

void fetch_row(struct state *state, struct dl_store *store, const struct index_row *row, fetch_fn done,
               void *arg)
{
    struct fetch *f = mem_new(1, sizeof *f);
    *f = (struct fetch){.state = state,
                        .store = store,
                        .position = row->position,
                        .indexed_at = row->position,
                        .size = row->size,
                        .done = done,
                        .arg = arg};
    if (state_half(state, f->position))
        begin(f, state_lies_at(state, f->position));
    else if (state_is_imported(state, f->position))
        find_imported(f, 0);
    else
        begin(f, f->position);
}

void fetch_message(struct state *state, struct dl_store *store, dl_pos_t position, fetch_fn done, void *arg)
{
    fetch_row(state, store, &(struct index_row){.position = position}, done, arg);
}

void fetch_for_client(struct state *state, struct dl_store *store, uint64_t position, fetch_fn done,
                      void *arg)
{
    fetch_message(state, store, state_table_position(state, position), done, arg);
}

void fetch_ranges(struct dl_store *store, const struct dl_range *ranges, uint32_t count,
                  void (*done)(void *arg, int err), void *arg)
{
    struct dl_range missing[FETCH_RANGES_MAX];
    uint32_t cold = 0;
    bool from_file; /* the messages have checksums */
    ENSURE(count <= FETCH_RANGES_MAX);
    for (uint32_t i = 0; i < count; i++)
        if (ranges[i].len > 0 &&
            dl_store_read(store, ranges[i].pos, ranges[i].len, ranges[i].dst, &from_file) != 0)
            missing[cold++] = ranges[i];
    int rc = cold > 0 ? dl_store_read_async(store, missing, cold, done, arg) : 0;
    if (cold == 0 || rc != 0)
        done(arg, rc);
}
