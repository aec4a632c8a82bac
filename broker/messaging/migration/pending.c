/*
 * pending.c - MIGRATION_PENDING: a page of the messages that wait, read one at a time between other work.
 *
 * Half messages come first, by position, because a check-back changes their time and a commit can turn one into a
 * delayed message. The delayed ones follow by time. So a message that waits throughout is listed exactly once.
 */
#include <inttypes.h>
#include <stdio.h>

#include "broker/messaging/migration/handlers.h"
#include "broker/pipeline/message/fetch.h"
#include "broker/pipeline/request/gate.h"
#include "common/base/cut.h"
#include "common/base/mem.h"
#include "common/protocol/codes.h"
#include "common/protocol/migration.h"
#include "common/runtime/pieces.h"

#define OP_HEAD_MAX 16u   /* The most bytes that an operation adds to its record. */
#define PAGE_MS     1000u /* A page from a slow disk ends early, so that its client does not time out. */

struct listing {
    struct piecework work;
    struct pending *request;
    struct due cursor; /* The next message is this one or a later one. `half` says which list it is in. */
    struct bld body;
    uint32_t count;
    uint64_t until_ms;
    int err;
};

static void finish(struct listing *l, void (*then)(struct pending *p))
{
    then(l->request);
    bld_drop(&l->body);
    free(l);
}

static void drop(void *arg)
{
    finish(arg, gate_end);
}

static void reply_page(struct listing *l, bool has_more)
{
    char cursor[64];
    snprintf(cursor, sizeof cursor, "%s-%" PRIu64 "-%" PRIu64, l->cursor.half ? "half" : "delayed",
             l->cursor.due_ms, l->cursor.position);
    struct remoting_out out;
    reply_begin(&l->request->reply, &out, RC_SUCCESS, (struct str){0});
    if (has_more)
        remoting_put_str(&out, "cursor", str_of(cursor));
    reply_out(&l->request->reply, &out, bld_take(&l->body));
    finish(l, gate_end);
}

static bool parse_cursor(struct str text, struct due *cursor)
{
    struct str list = str_cut(&text, '-');
    int64_t due_ms, position;
    if (!str_to_i64(str_cut(&text, '-'), &due_ms) || !str_to_i64(text, &position) || position < 0)
        return false;
    *cursor = (struct due){
        .due_ms = (uint64_t)due_ms, .position = (uint64_t)position, .half = str_is(list, "half")};
    return cursor->half || str_is(list, "delayed");
}

static bool still_waits(const struct state *state, const struct due *row)
{
    struct due found;
    if (row->half)
        return state_half(state, row->position) != NULL;
    return state_agenda_from(state, row, &found, 1) == 1 && found.position == row->position;
}

static void on_fetched(void *arg, int err, struct buf *bytes, const struct message *m)
{
    struct listing *l = arg;
    const struct front *f = l->request->context;
    (void)m;
    bool waits = still_waits(f->state, &l->cursor);
    if (waits && err == 0) {
        const struct half *half = state_half(f->state, l->cursor.position);
        struct migration_op op = {.kind = half ? MIGRATION_HALF : MIGRATION_DELAYED,
                                  .record = buf_str(bytes),
                                  .count = half ? half->checks : 0,
                                  .time_ms = l->cursor.due_ms};
        migration_op_put(&l->body, &op);
        l->count++;
    }
    l->err = waits ? err : 0;
    l->cursor.position++;
    pieces_start(f->pieces, &l->work);
}

/* Moves the cursor to the next message. ERR_AGAIN: it has moved without finding one. ERR_NOT_FOUND: there is none. */
static int advance(const struct state *state, struct due *cursor)
{
    if (cursor->half) {
        const struct half *half;
        bool found = state_halves(state, cursor->position, &half, 1) == 1;
        *cursor = found ? (struct due){.position = half->position, .size = half->size, .half = true}
                        : (struct due){0};
        return found ? 0 : ERR_AGAIN;
    }
    struct due row;
    if (state_agenda_from(state, cursor, &row, 1) == 0)
        return ERR_NOT_FOUND;
    *cursor = (struct due){.due_ms = row.due_ms, .position = row.position + row.half, .size = row.size};
    return row.half ? ERR_AGAIN : 0;
}

static bool is_full(const struct front *f, const struct listing *l)
{
    return l->count > 0 && (l->count == MIGRATION_BATCH_OPS || loop_now_ms(f->loop) >= l->until_ms ||
                            l->body.b->len + OP_HEAD_MAX + l->cursor.size > MIGRATION_BATCH_BYTES);
}

static bool step(void *arg)
{
    struct listing *l = arg;
    const struct front *f = l->request->context;
    if (!gate_can_read(f->gate)) {
        finish(l, gate_again);
        return false;
    }
    if (l->err != 0) {
        reply_code(&l->request->reply, l->err == ERR_BUSY ? RC_SYSTEM_BUSY : RC_SYSTEM_ERROR,
                   "a waiting message cannot be read: %s", err_text(l->err));
        finish(l, gate_end);
        return false;
    }
    int rc = advance(f->state, &l->cursor);
    if (rc == ERR_AGAIN)
        return true;
    if (rc != 0 || is_full(f, l))
        reply_page(l, rc == 0);
    else
        fetch_row(f->state, f->store,
                  &(struct index_row){.position = l->cursor.position, .size = l->cursor.size}, on_fetched, l);
    return false;
}

void migration_handle_pending(struct request *req)
{
    if (remoting_bool_or(req->cmd, "light", false)) {
        migration_list_light_queues(req);
        return;
    }
    const struct front *f = req->context;
    struct str text = remoting_str(req->cmd, "cursor");
    struct due cursor = {.half = true};
    if (text.len > 0 && !parse_cursor(text, &cursor)) {
        reply_code(&req->reply, RC_INVALID_PARAMETER, "cursor is not one that an earlier page has given");
        return;
    }
    struct listing *l = mem_new(1, sizeof *l);
    l->request = gate_keep(req);
    l->work = (struct piecework){.next = step, .drop = drop, .arg = l, .client = pending_client(l->request)};
    l->cursor = cursor;
    l->body = bld_of(DL_RECORD_MAX);
    l->until_ms = loop_now_ms(f->loop) + PAGE_MS;
    pieces_start(f->pieces, &l->work);
}
