/*
 * propose.c - see propose.h.
 *
 * All proposals may take equally long, so the list in order of proposing is in order of deadline too. What the node
 * refuses at once is still reported from the next turn of the loop: its caller is not prepared for less.
 *
 *   a send ---> held --- the window has room ---> log
 *                '-- a later entry must not pass it, or it has waited for HELD_MAX_MS --.
 *   another entry ------------------------------------------------------------------> due --- room ---> log
 *
 * No queued send enters the log after an earlier one has failed: when one fails, all that are queued fail with it.
 */
#include "broker/pipeline/request/propose.h"

#include <sys/param.h>

#include "broker/pipeline/context/context.h"
#include "broker/pipeline/request/entry_order.h"
#include "broker/pipeline/request/send_window.h"
#include "broker/pipeline/request/shared_walk.h"
#include "broker/pipeline/request/stamp.h"
#include "common/base/clock.h"
#include "common/base/mem.h"
#include "common/runtime/loop.h"

#define PROPOSALS_CHECK_MS 200u
/* Limits on a follower's lag count entries, so shared entries stay small. Otherwise a hand-over could begin far behind,
 * and stall sends. */
#define SHARED_MAX_BYTES (8u * 1024)
/* The window applies for so long after a lease was proposed. Without such a consumer it could only cost throughput. */
#define WINDOW_MS 60000U
/* This limits a send's wait for the window, so that half of its time is left for the commit. */
#define HELD_MAX_MS (PROPOSAL_TIMEOUT_MS / 2)

TAILQ_HEAD(proposal_list, proposal);
STAILQ_HEAD(proposal_queue, proposal);

struct proposals {
    struct loop *loop;
    struct dl_node *node;
    const struct state *state;
    struct stamp stamp;
    struct proposal_list waiting, refused; /* The waiting ones are in the log or in a queue. */
    struct proposal_queue held, due;
    uint64_t queued_bytes, due_bytes; /* These sum up the entries of both queues, and of the second. */
    struct send_window window;
    uint64_t window_until_ms;
    struct timer check, report;
    struct proposal *open;      /* The first in the entry that a message may be able to join, or NULL. */
    struct proposal *open_last; /* The last in it. */
    uint32_t shared_bytes;      /* The next shared entry will probably be as long as the last one. */
};

static void tell_shared(struct proposal *p, const struct dl_entry *e, const struct state_result *r)
{
    struct shared_walk walk = shared_walk_of(e, r);
    for (struct proposal *next; shared_walk_next(&walk); p = next) {
        next = p->next;
        p->done(p->ctx, 0, &walk.entry, &walk.result);
    }
}

static void tell_failure(struct proposal *p, int err)
{
    struct str rest = {(const char *)p->entry->data + DL_RECORD_HEAD, p->entry->len - DL_RECORD_HEAD};
    for (struct proposal *next; p; p = next) {
        next = p->next;
        p->body = (struct str){rest.p, next ? get_be32(rest.p) : rest.len};
        rest = (struct str){rest.p + p->body.len, rest.len - p->body.len};
        p->done(p->ctx, err, NULL, NULL);
    }
}

/* Tells all that share the entry of `p`, in their order. Each may be freed by its `done`. */
static void finish(struct proposal *p, int err, const struct dl_entry *e, const struct state_result *r)
{
    struct buf *entry = p->entry;
    if (p->of->open == p)
        p->of->open = NULL;
    if (p->place == PROPOSAL_IN_LOG)
        send_window_leave(&p->of->window, p->weight);
    if (err)
        tell_failure(p, err);
    else if (p->next)
        tell_shared(p, e, r);
    else
        p->done(p->ctx, 0, e, r);
    buf_unref(entry);
}

/* ---- the queues before the log ---- */

static struct proposal_queue *queue_at(struct proposals *ps, enum proposal_place place)
{
    return place == PROPOSAL_HELD ? &ps->held : &ps->due;
}

static void enqueue(struct proposals *ps, struct proposal *p, enum proposal_place place)
{
    p->place = place;
    STAILQ_INSERT_TAIL(queue_at(ps, place), p, queue_link);
    ps->queued_bytes += p->entry->len;
    ps->due_bytes += place == PROPOSAL_DUE ? p->entry->len : 0;
}

static struct proposal *dequeue(struct proposals *ps, enum proposal_place place)
{
    struct proposal *p = STAILQ_FIRST(queue_at(ps, place));
    STAILQ_REMOVE_HEAD(queue_at(ps, place), queue_link);
    ps->queued_bytes -= p->entry->len;
    ps->due_bytes -= place == PROPOSAL_DUE ? p->entry->len : 0;
    p->place = PROPOSAL_OUTSIDE;
    return p;
}

/* Has `done` called in the next turn. */
static void refuse(struct proposals *ps, struct proposal *p, int err)
{
    p->refused = err;
    TAILQ_REMOVE(&ps->waiting, p, link);
    if (TAILQ_EMPTY(&ps->refused))
        timer_start(&ps->report, 0);
    TAILQ_INSERT_TAIL(&ps->refused, p, link);
}

static void submit(struct proposals *ps, struct proposal *p)
{
    int rc = dl_node_propose(ps->node, p->next ? p->kind | CMD_SHARED_BIT : p->kind, buf_ref(p->entry),
                             &p->waiter);
    if (rc) {
        refuse(ps, p, rc);
        return;
    }
    p->place = PROPOSAL_IN_LOG;
    send_window_enter(&ps->window, p->weight);
}

static bool window_applies(const struct proposals *ps)
{
    return ps->window_until_ms > 0 && loop_now_ms(ps->loop) < ps->window_until_ms;
}

static bool window_has_room(const struct proposals *ps)
{
    return !window_applies(ps) || send_window_has_room(&ps->window);
}

/* Submits what fits. No send passes an entry that is due. */
static void submit_queued(struct proposals *ps)
{
    while (ps->queued_bytes > 0) {
        enum proposal_place place = STAILQ_EMPTY(&ps->due) ? PROPOSAL_HELD : PROPOSAL_DUE;
        if ((place == PROPOSAL_HELD && !window_has_room(ps)) ||
            !dl_node_has_room(ps->node, STAILQ_FIRST(queue_at(ps, place))->entry->len))
            return;
        submit(ps, dequeue(ps, place));
    }
}

/* The held sends with a deadline up to this one go on, whatever the window. */
static void release_held(struct proposals *ps, uint64_t deadline_ms)
{
    while (!STAILQ_EMPTY(&ps->held) && STAILQ_FIRST(&ps->held)->deadline_ms <= deadline_ms)
        enqueue(ps, dequeue(ps, PROPOSAL_HELD), PROPOSAL_DUE);
    submit_queued(ps);
}

/* Their owners hear of it at once, before a later send of the same connection can be handled. */
static void fail_queued(struct proposals *ps, int err)
{
    struct proposal_list failed = TAILQ_HEAD_INITIALIZER(failed);
    struct proposal *p;
    while (ps->queued_bytes > 0) {
        p = dequeue(ps, STAILQ_EMPTY(&ps->due) ? PROPOSAL_HELD : PROPOSAL_DUE);
        TAILQ_REMOVE(&ps->waiting, p, link);
        TAILQ_INSERT_TAIL(&failed, p, link);
    }
    while ((p = TAILQ_FIRST(&failed))) {
        TAILQ_REMOVE(&failed, p, link);
        finish(p, err, NULL, NULL);
    }
}

/* Sends beyond proposalsMaxBytes may be refused, so the window lets all go when they take half of the room. */
static void yield_if_crowded(struct proposals *ps)
{
    if (ps->queued_bytes > 0 && !proposals_have_room(ps, CMD_MESSAGES, ps->queued_bytes))
        release_held(ps, UINT64_MAX);
}

static void on_resume(void *self, const struct front_event *)
{
    struct proposals *ps = self;
    if (window_applies(ps))
        send_window_end_round(&ps->window, clock_mono_us());
    yield_if_crowded(ps);
    submit_queued(ps);
}

void proposals_on_turn_end(struct proposals *ps)
{
    if (window_applies(ps))
        send_window_begin_round(&ps->window, clock_mono_us());
}

/* The node of a former leader refuses the held sends, and they start over at the next one. */
static void on_role(void *self, const struct front_event *e)
{
    if (!e->role.is->serving)
        release_held(self, UINT64_MAX);
}

/* ---- outcomes ---- */

static void on_done(struct dl_waiter *w, int err, const struct dl_entry *e, const void *result)
{
    struct proposal *p = (struct proposal *)w;
    struct proposals *ps = p->of;
    TAILQ_REMOVE(&ps->waiting, p, link);
    finish(p, err, e, result);
    if (err)
        fail_queued(ps, ERR_NOT_LEADER);
}

static void on_check(void *arg)
{
    struct proposals *ps = arg;
    uint64_t now_ms = loop_now_ms(ps->loop);
    release_held(ps, now_ms + PROPOSAL_TIMEOUT_MS - HELD_MAX_MS);
    struct proposal *p;
    while ((p = TAILQ_FIRST(&ps->waiting)) && now_ms >= p->deadline_ms) {
        if (p->place != PROPOSAL_IN_LOG) {
            fail_queued(ps, ERR_BUSY);
            continue;
        }
        TAILQ_REMOVE(&ps->waiting, p, link);
        dl_node_forget(ps->node, &p->waiter);
        finish(p, ERR_TIMEOUT, NULL, NULL);
    }
    if (!TAILQ_EMPTY(&ps->waiting))
        timer_start(&ps->check, PROPOSALS_CHECK_MS);
}

static void on_report(void *arg)
{
    struct proposals *ps = arg;
    struct proposal_list now = TAILQ_HEAD_INITIALIZER(now);
    struct proposal *p;
    /* Who proposes again from within done waits for the next report. */
    TAILQ_CONCAT(&now, &ps->refused, link);
    while ((p = TAILQ_FIRST(&now))) {
        TAILQ_REMOVE(&now, p, link);
        finish(p, p->refused, NULL, NULL);
    }
}

/* ---- proposing ---- */

static void seal(uint32_t kind, struct buf *buf)
{
    bool plain = command_is_messages(kind);
    if (!plain && !state_command_carries(kind))
        return;
    if (kind == CMD_MIGRATION_APPEND) /* Its handler has sealed the records as imported ones. */
        return;
    uint32_t at = DL_RECORD_HEAD + (plain ? 0 : CARRYING_HEAD + get_le32(buf->data + DL_RECORD_HEAD));
    /* A compact message has its seal. */
    for (uint32_t size; buf->len - at >= COMPACT_FIXED_BYTES; at += size) {
        size = MIN(MAX(get_be32(buf->data + at), COMPACT_FIXED_BYTES), buf->len - at);
        if (!compact_is(buf->data + at))
            messages_seal(buf->data + at, size);
    }
}

bool proposals_have_room(const struct proposals *ps, uint32_t kind, size_t len)
{
    uint64_t needed =
        len + (command_is_send(kind) ? ps->queued_bytes + PROPOSALS_RESERVE_BYTES : ps->due_bytes);
    return needed <= UINT32_MAX && dl_node_has_room(ps->node, (uint32_t)needed);
}

uint64_t proposals_queued_bytes(const struct proposals *ps)
{
    return ps->queued_bytes;
}

static void propose_send(struct proposals *ps, struct proposal *p)
{
    p->weight = p->entry->len + SEND_WINDOW_REQUEST_WEIGHT;
    if (ps->queued_bytes == 0 && window_has_room(ps))
        submit(ps, p);
    else if (proposals_have_room(ps, p->kind, p->entry->len))
        enqueue(ps, p, PROPOSAL_HELD);
    else
        refuse(ps, p, ERR_BUSY);
    yield_if_crowded(ps);
}

static void propose_other(struct proposals *ps, struct proposal *p)
{
    if (entry_order_is_lease(p->kind))
        ps->window_until_ms = loop_now_ms(ps->loop) + WINDOW_MS;
    if (!entry_order_passes_sends(p->kind)) {
        if (!proposals_have_room(ps, p->kind, p->entry->len)) {
            refuse(ps, p, ERR_BUSY);
            return;
        }
        release_held(ps, UINT64_MAX);
    }
    if (STAILQ_EMPTY(&ps->due) && dl_node_has_room(ps->node, p->entry->len))
        submit(ps, p);
    else
        enqueue(ps, p, PROPOSAL_DUE);
}

void propose(struct proposals *ps, struct proposal *p, uint32_t kind, struct buf *buf, proposed_fn done,
             void *ctx)
{
    *p = (struct proposal){.waiter.done = on_done,
                           .of = ps,
                           .entry = buf,
                           .kind = kind,
                           .done = done,
                           .ctx = ctx,
                           .deadline_ms = loop_now_ms(ps->loop) + PROPOSAL_TIMEOUT_MS};
    seal(kind, buf);
    bool was_idle = TAILQ_EMPTY(&ps->waiting);
    TAILQ_INSERT_TAIL(&ps->waiting, p, link);
    if (command_is_send(kind))
        propose_send(ps, p);
    else
        propose_other(ps, p);
    if (was_idle && !p->refused)
        timer_start(&ps->check, PROPOSALS_CHECK_MS);
}

/* ---- messages ---- */

static bool can_join(const struct proposals *ps, uint32_t kind, size_t size)
{
    const struct proposal *first = ps->open;
    if (!first || first->kind != kind || first->entry->len + size > SHARED_MAX_BYTES)
        return false;
    if (ps->queued_bytes == 0)
        return dl_node_can_amend(ps->node, &first->waiter);
    return first->place == PROPOSAL_HELD && !STAILQ_NEXT(first, queue_link);
}

/* Returns room for `size` more bytes in the open entry. */
static uint8_t *extend(struct proposals *ps, uint32_t size)
{
    struct proposal *first = ps->open;
    struct buf *entry = first->entry;
    if (entry->len + size > entry->cap) {
        uint32_t cap = MAX(ps->shared_bytes, entry->len + entry->len / 2 + size);
        first->entry = buf_new(MIN(cap, SHARED_MAX_BYTES));
        first->entry->len = entry->len;
        memcpy(first->entry->data, entry->data, entry->len);
        buf_unref(entry);
        entry = first->entry;
    }
    entry->len += size;
    ps->shared_bytes = entry->len;
    first->weight += size + SEND_WINDOW_REQUEST_WEIGHT;
    if (first->place == PROPOSAL_HELD) {
        ps->queued_bytes += size;
    } else {
        send_window_enter(&ps->window, size + SEND_WINDOW_REQUEST_WEIGHT);
        dl_node_amend(ps->node, &first->waiter, first->kind | CMD_SHARED_BIT, entry);
    }
    return entry->data + entry->len - size;
}

void propose_message(struct proposals *ps, struct proposal *p, uint32_t kind,
                     const struct new_message *message, proposed_fn done, void *ctx)
{
    if (can_join(ps, kind, message->size)) {
        new_message_encode(message, true, extend(ps, (uint32_t)message->size));
        /* Only the first of an entry uses the other members. */
        p->done = done;
        p->ctx = ctx;
        p->kind = kind;
        p->next = NULL;
        ps->open_last->next = p;
        ps->open_last = p;
        return;
    }
    propose(ps, p, kind, new_message_entry(message), done, ctx);
    ps->open = ps->open_last = p;
}

/* ---- commands ---- */

struct command {
    struct proposal proposal;
    proposed_fn done;
    void *ctx;
};

static void on_command(void *ctx, int err, const struct dl_entry *e, const struct state_result *r)
{
    struct command *c = ctx;
    if (c->done)
        c->done(c->ctx, err, e, r);
    free(c);
}

static void put_time(struct proposals *ps, ProtobufCMessage *m)
{
    uint64_t *time_ms = command_time(m);
    if (time_ms)
        *time_ms = stamp_next(&ps->stamp, clock_wall_ms(), clock_mono_ms(), state_clock_ms(ps->state));
}

struct buf *propose_pack_carrying(struct proposals *ps, ProtobufCMessage *m, size_t len, uint8_t **messages)
{
    put_time(ps, m);
    return command_pack_carrying(m, DL_RECORD_HEAD, len, messages);
}

struct buf *propose_pack(struct proposals *ps, ProtobufCMessage *m)
{
    put_time(ps, m);
    return command_pack(m, DL_RECORD_HEAD);
}

void propose_buf(struct proposals *ps, uint32_t kind, struct buf *buf, proposed_fn done, void *ctx)
{
    struct command *c = mem_new(1, sizeof *c);
    c->done = done;
    c->ctx = ctx;
    propose(ps, &c->proposal, kind, buf, on_command, c);
}

void propose_command(struct proposals *ps, uint32_t kind, ProtobufCMessage *m, proposed_fn done, void *ctx)
{
    propose_buf(ps, kind, propose_pack(ps, m), done, ctx);
}

void propose_carrying(struct proposals *ps, uint32_t kind, ProtobufCMessage *m, struct str messages,
                      proposed_fn done, void *ctx)
{
    uint8_t *room;
    struct buf *buf = propose_pack_carrying(ps, m, messages.len, &room);
    memcpy(room, messages.p, messages.len);
    propose_buf(ps, kind, buf, done, ctx);
}

/* ---- life ---- */

struct proposals *proposals_new(struct loop *loop, struct dl_node *node, const struct state *state)
{
    struct proposals *ps = mem_new(1, sizeof *ps);
    ps->loop = loop;
    ps->node = node;
    ps->state = state;
    TAILQ_INIT(&ps->waiting);
    TAILQ_INIT(&ps->refused);
    STAILQ_INIT(&ps->held);
    STAILQ_INIT(&ps->due);
    timer_init(&ps->check, loop, on_check, ps);
    timer_init(&ps->report, loop, on_report, ps);
    return ps;
}

/* The node is gone, and has called back for every waiting proposal. */
static void proposals_free(void *self, const struct front_event *)
{
    struct proposals *ps = self;
    fail_queued(ps, ERR_NOT_LEADER);
    on_report(ps);
    ENSURE(TAILQ_EMPTY(&ps->waiting) && TAILQ_EMPTY(&ps->refused));
    timer_release(&ps->check);
    timer_release(&ps->report);
    free(ps);
}

const struct module proposals_module = {{
    [EVENT_ROLE] = on_role,
    [EVENT_RESUME] = on_resume,
    [EVENT_CANCEL] = proposals_free,
}};
