/* gate_propose.c - what this replica, the leader, puts into its log for a request, and what comes of it. */
#include "broker/pipeline/request/gate_private.h"
#include "common/base/mem.h"
#include "common/protocol/codes.h"

/* Too much waits for commit already (proposalsMaxBytes). Then the request waits as well, as the oldest of all, and is
 * handled anew when something was applied. If it were refused, the next of its connection could find room, and would
 * be stored before it. True when its entry of `len` bytes can be proposed. */
static bool finds_room(struct pending *p, uint32_t kind, size_t len, pending_fn done)
{
    struct gate *g = p->gate;
    if (proposals_have_room(g->opts.proposals, kind, len))
        return true;
    if (gate_is_full_for(g, p->flags, p->frame_len)) {
        done(p, ERR_BUSY, NULL, NULL);
        gate_refused(p);
        return false;
    }
    g->crowded |= command_is_send(kind) ? ROW_SEND : ROW_WRITE;
    gate_wait(p);
    TAILQ_REMOVE(&g->waiting, p, link);
    TAILQ_INSERT_HEAD(&g->waiting, p, link);
    return false;
}

void gate_on_applied(struct gate *g)
{
    if (g->crowded)
        gate_try_soon(g);
}

static void on_proposed(void *ctx, int err, const struct dl_entry *e, const struct state_result *r)
{
    struct pending *p = ctx;
    if (p->early != EARLY_NO && gate_async_settle(p, err))
        return;
    bool not_stored = err == ERR_NOT_LEADER || err == ERR_LOST;
    if (not_stored && loop_now_ms(p->gate->opts.loop) < p->deadline_ms) {
        gate_come_back(p);
        return;
    }
    p->done(p, err, e, r);
    if (err && err != ERR_TOO_LARGE) /* nobody asks for that again */
        gate_refused(p);
    gate_end(p);
}

static void begin_proposal(struct pending *p, pending_fn done)
{
    struct gate *g = p->gate;
    gate_set_state(p, PENDING_PROPOSED);
    p->done = done;
    turns_leave(&p->turn, g->way);
    if (p->early == EARLY_WANTED)
        TAILQ_INSERT_TAIL(&g->early, p, link);
}

/* Returns false if there is no room. `buf` is taken over in any case. */
static bool try_to_propose(struct pending *p, uint32_t kind, struct buf *buf, pending_fn done)
{
    if (!finds_room(p, kind, buf->len, done)) {
        buf_unref(buf);
        return false;
    }
    begin_proposal(p, done);
    propose(p->gate->opts.proposals, &p->proposal, kind, buf, on_proposed, p);
    return true;
}

void gate_propose(const struct request *req, uint32_t kind, struct buf *buf, pending_fn done)
{
    gate_propose_remakable(req, kind, buf, done, NULL);
}

void gate_propose_kept(struct pending *p, uint32_t kind, struct buf *buf, pending_fn done)
{
    ENSURE(p->state == PENDING_KEPT);
    if (!connection_is_next(p, p->gate->way)) { /* the leader has changed meanwhile, and others came back */
        buf_unref(buf);
        gate_come_back(p);
    } else if (!try_to_propose(p, kind, buf, done) && p->state == PENDING_KEPT) {
        gate_end(p); /* It was refused, and no handler returns that would end it. */
    }
}

void gate_propose_remakable(const struct request *req, uint32_t kind, struct buf *buf, pending_fn done,
                            pending_remake_fn remake)
{
    struct pending *p = req->kept;
    ENSURE(p->state == PENDING_HANDLED);
    if (try_to_propose(p, kind, buf, done) && !p->frame)
        p->remake = remake;
}

void gate_propose_message(const struct request *req, uint32_t kind, const struct new_message *message,
                          pending_fn done, pending_remake_fn remake)
{
    struct pending *p = req->kept;
    ENSURE(p->state == PENDING_HANDLED && p->early == EARLY_NO);
    if (!finds_room(p, kind, DL_RECORD_HEAD + message->size, done))
        return;
    if (!p->frame)
        p->remake = remake;
    begin_proposal(p, done);
    propose_message(p->gate->opts.proposals, &p->proposal, kind, message, on_proposed, p);
}

void gate_reply_failed(const struct reply_to *to, int err)
{
    switch (err) {
    case ERR_BUSY:
        reply_code(to, RC_SYSTEM_BUSY, "too much waits for commit (proposalsMaxBytes), not stored");
        break;
    case ERR_TIMEOUT:
        reply_code(to, RC_SERVICE_NOT_AVAILABLE, "not committed within %u ms, the outcome is unknown",
                   PROPOSAL_TIMEOUT_MS);
        break;
    case ERR_LOST:
    case ERR_NOT_LEADER:
        reply_code(to, RC_SERVICE_NOT_AVAILABLE, "leadership changed, not stored");
        break;
    default:
        reply_code(to, err_rmq_code(err), "%s", err_text(err));
    }
}

bool gate_reply_if_failed(const struct reply_to *to, int err, const struct state_result *r)
{
    if (err)
        gate_reply_failed(to, err);
    else if (r && r->code != 0)
        reply_code(to, r->code, "%s", r->remark);
    return err != 0 || (r && r->code != 0);
}

void gate_reply_result(struct pending *p, int err, const struct dl_entry *e, const struct state_result *r)
{
    (void)e;
    if (!gate_reply_if_failed(&p->reply, err, r))
        reply_ok(&p->reply);
}

void gate_propose_command(const struct request *req, uint32_t kind, ProtobufCMessage *m)
{
    struct pending *p = req->kept;
    gate_propose(req, kind, propose_pack(p->gate->opts.proposals, m), gate_reply_result);
}

struct paused_proposal {
    struct gate *gate;
    proposed_fn done;
    void *ctx;
};

static void end_pause(void *ctx, int err, const struct dl_entry *e, const struct state_result *r)
{
    struct paused_proposal *p = ctx;
    gate_pause(p->gate, false);
    p->done(p->ctx, err, e, r);
    free(p);
}

void gate_propose_paused(struct gate *g, uint32_t kind, ProtobufCMessage *m, proposed_fn done, void *ctx)
{
    struct paused_proposal p = {g, done, ctx};
    gate_pause(g, true);
    propose_command(g->opts.proposals, kind, m, end_pause, mem_copy(&p, sizeof p));
}
