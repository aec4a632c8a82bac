/* parked_scan.c - chooses the rows of a scan, and reads their messages in batches; see parked_scan.h. */
#include "broker/messaging/delay/parked_scan.h"

#include "broker/pipeline/message/fetch.h"
#include "broker/state/tables/given_up.h"

#define BATCH_BYTES    (1u << 20) /* A batch ends with the message that reaches this size. */
#define ROWS_AT_ONCE   HALVES_AT_ONCE
#define ROUNDS_AT_ONCE 32u /* One piece looks at so many times ROWS_AT_ONCE rows in memory. */

static void pass(struct parked_scan *s, const struct due *row)
{
    s->next = (struct due){.due_ms = row->due_ms, .position = row->position + 1};
}

static void end_read(struct parked_scan *s, int err)
{
    s->is_reading = false;
    s->err = err;
    s->is_over |= err != 0;
    if (!s->is_in_piece)
        pieces_start(s->f->pieces, &s->work);
}

/* ---- timers and undecided transactions ---- */

static uint32_t next_rows(const struct parked_scan *s, struct due rows[ROWS_AT_ONCE])
{
    if (s->kind != PARKED_UNDECIDED)
        return state_agenda_from(s->f->state, &s->next, rows, ROWS_AT_ONCE);
    const struct half *halves[HALVES_AT_ONCE];
    uint32_t count = state_halves(s->f->state, s->next.position, halves, HALVES_AT_ONCE);
    for (uint32_t i = 0; i < count; i++)
        rows[i] = (struct due){.position = halves[i]->position, .size = halves[i]->size, .half = true};
    return count;
}

static bool may_match(const struct parked_scan *s, const struct due *row)
{
    return !(row->half && s->kind == PARKED_TIMERS) &&
           (s->only_position == 0 || row->position == s->only_position) &&
           (s->topic_hint == 0 || row->topic_hint == 0 || row->topic_hint == s->topic_hint);
}

/* Fills `rows`, and returns the size of their messages. */
static size_t choose_batch(struct parked_scan *s)
{
    size_t bytes = 0;
    s->count = 0;
    for (uint32_t round = 0; round < ROUNDS_AT_ONCE && !s->is_at_end; round++) {
        struct due rows[ROWS_AT_ONCE];
        uint32_t found = next_rows(s, rows), i = 0;
        for (; i < found && (s->until_ms == 0 || rows[i].due_ms <= s->until_ms); i++) {
            if (may_match(s, &rows[i])) {
                if (s->count == PARKED_SCAN_BATCH || bytes >= BATCH_BYTES)
                    return bytes;
                s->rows[s->count++] = rows[i];
                bytes += rows[i].size;
            }
            pass(s, &rows[i]);
        }
        s->is_at_end = i < ROWS_AT_ONCE;
    }
    return bytes;
}

static void on_batch(void *arg, int err)
{
    struct parked_scan *s = arg;
    for (uint32_t i = 0; i < s->count && err == 0 && !s->is_over; i++) {
        struct message m;
        if (message_decode(s->ranges[i].dst, s->ranges[i].len, false, &m) != 0) {
            dl_store_suspect(s->f->store, s->ranges[i].pos);
            err = ERR_DAMAGED;
        } else if (!s->visit(s, &s->rows[i], &m)) {
            s->is_over = true;
            s->is_at_end &= i + 1 == s->count;
            pass(s, &s->rows[i]);
        }
    }
    buf_unref(s->bytes);
    s->bytes = NULL;
    end_read(s, err);
}

static void read_batch(struct parked_scan *s)
{
    size_t bytes = choose_batch(s), at = 0;
    if (s->count == 0)
        return;
    s->bytes = buf_new(bytes);
    for (uint32_t i = 0; i < s->count; at += s->rows[i++].size)
        s->ranges[i] = (struct dl_range){state_lies_at(s->f->state, s->rows[i].position), s->rows[i].size,
                                         s->bytes->data + at};
    s->is_reading = true;
    fetch_ranges(s->f->store, s->ranges, s->count, on_batch, s);
}

/* ---- copies of given-up transactions, which may be carried or archived ---- */

static void on_copy(void *arg, int err, struct buf *, const struct message *m)
{
    struct parked_scan *s = arg;
    struct due row = s->next;
    if (err == 0)
        s->is_over = !s->visit(s, &row, m);
    pass(s, &row);
    end_read(s, err == ERR_NOT_FOUND ? 0 : err);
}

static void on_row_loaded(void *arg, int err)
{
    end_read(arg, err);
}

static void read_copy(struct parked_scan *s)
{
    struct state *state = s->f->state;
    uint64_t *offset = &s->next.position;
    s->is_at_end =
        !(s->kind == PARKED_GIVEN_UP ? given_up_next(state, offset) : given_up_next_resumable(state, offset));
    if (s->is_at_end)
        return;
    struct index_row row;
    uint32_t count;
    int rc = state_rows(state, STR(TOPIC_GIVEN_UP), 0, *offset, 1, &row, &count);
    s->is_reading = true;
    if (rc == 0 && row.size > 0)
        fetch_row(state, s->f->store, &row, on_copy, s);
    else if (rc != ERR_AGAIN)
        on_copy(s, rc == 0 ? ERR_NOT_FOUND : rc, NULL, NULL);
    else if ((rc = state_load_rows(state, STR(TOPIC_GIVEN_UP), 0, *offset, on_row_loaded, s)) != 0)
        end_read(s, rc);
}

/* ---- pieces ---- */

static bool do_piece(void *arg)
{
    struct parked_scan *s = arg;
    bool is_late = s->deadline_ms > 0 && loop_now_ms(s->f->loop) >= s->deadline_ms;
    if (s->is_over || s->is_at_end || is_late) {
        s->done(s, s->err);
        return false;
    }
    s->is_in_piece = true;
    if (s->kind == PARKED_GIVEN_UP || s->kind == PARKED_RESUMABLE)
        read_copy(s);
    else
        read_batch(s);
    s->is_in_piece = false;
    return !s->is_reading;
}

static void drop(void *arg)
{
    struct parked_scan *s = arg;
    s->done(s, ERR_CLOSED);
}

void parked_scan_start(struct parked_scan *s, uint64_t client)
{
    ENSURE(s->visit && s->done);
    s->work = (struct piecework){.next = do_piece, .drop = drop, .arg = s, .client = client};
    pieces_start(s->f->pieces, &s->work);
}
