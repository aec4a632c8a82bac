/*
 * propose.c - see propose.h.
 *
 * All proposals may take equally long, so the list in order of proposing is in order of deadline too. What the node
 * refuses at once is still reported from the next turn of the loop: its caller is not prepared for less.
 */
#include "broker/request/propose.h"

#include "broker/request/stamp.h"
#include "broker/state/base/levels.h"
#include "common/base/clock.h"
#include "common/base/mem.h"
#include "common/protocol/message.h"
#include "common/runtime/loop.h"

#define PROPOSALS_CHECK_MS 200u

TAILQ_HEAD(proposal_list, proposal);

struct proposals {
    struct loop *loop;
    struct dl_node *node;
    const struct state *state;
    struct stamp stamp;
    struct proposal_list waiting, refused;
    struct timer check, report;
};

static void on_done(struct dl_waiter *w, int err, const struct dl_entry *e, const void *result)
{
    struct proposal *p = (struct proposal *)w;
    TAILQ_REMOVE(&p->of->waiting, p, link);
    p->done(p->ctx, err, e, result);
}

static void on_check(void *arg)
{
    struct proposals *ps = arg;
    uint64_t now_ms = loop_now_ms(ps->loop);
    struct proposal *p;
    while ((p = TAILQ_FIRST(&ps->waiting)) && now_ms >= p->deadline_ms) {
        TAILQ_REMOVE(&ps->waiting, p, link);
        dl_node_forget(ps->node, &p->waiter);
        p->done(p->ctx, ERR_TIMEOUT, NULL, NULL);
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
        p->done(p->ctx, p->refused, NULL, NULL);
    }
}

/* Not before all programs know seals: an older one would change a delayed message and leave its seal as it was. */
static void seal(const struct proposals *ps, uint32_t kind, struct buf *buf)
{
    bool plain = command_is_messages(kind);
    if (state_level(ps->state) < LEVEL_MEMBERS || (!plain && !state_command_carries(kind)))
        return;
    if (kind == CMD_MIGRATION_APPEND) /* Its handler has sealed the records as imported ones. */
        return;
    uint32_t at = DL_RECORD_HEAD + (plain ? 0 : CARRYING_HEAD + get_le32(buf->data + DL_RECORD_HEAD));
    messages_seal(buf->data + at, buf->len - at);
}

void propose(struct proposals *ps, struct proposal *p, uint32_t kind, struct buf *buf, proposed_fn done,
             void *ctx)
{
    *p = (struct proposal){.waiter.done = on_done,
                           .of = ps,
                           .done = done,
                           .ctx = ctx,
                           .deadline_ms = loop_now_ms(ps->loop) + PROPOSAL_TIMEOUT_MS};
    seal(ps, kind, buf);
    p->refused = dl_node_propose(ps->node, kind, buf, &p->waiter);
    if (p->refused) {
        if (TAILQ_EMPTY(&ps->refused))
            timer_start(&ps->report, 0);
        TAILQ_INSERT_TAIL(&ps->refused, p, link);
        return;
    }
    if (TAILQ_EMPTY(&ps->waiting))
        timer_start(&ps->check, PROPOSALS_CHECK_MS);
    TAILQ_INSERT_TAIL(&ps->waiting, p, link);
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
    timer_init(&ps->check, loop, on_check, ps);
    timer_init(&ps->report, loop, on_report, ps);
    return ps;
}

void proposals_free(struct proposals *ps)
{
    on_report(ps);
    ENSURE(TAILQ_EMPTY(&ps->waiting) && TAILQ_EMPTY(&ps->refused));
    timer_release(&ps->check);
    timer_release(&ps->report);
    free(ps);
}
