/*
 * pipeline.c - gathers operations into batches, and keeps several MIGRATION_APPEND requests in flight.
 *
 * The group applies a batch only at its own position. After any failure that position tells which batches it has, and
 * the others are sent again unchanged. A batch that does not move the position leaves no such trace, so nothing is sent
 * after it until it has been answered.
 */
#include "tools/mqmigrate/target/pipeline.h"

#include <stdio.h>

#define RESPONSE_TIMEOUT_MS   10000u
#define SETTLEMENTS_OF_RECORD 2u
#define TURN_MS               50u
#define REFUSALS_MAX          3u /* Limits the attempts at a batch that is refused for no transient cause. */

static struct batch *batch_at(struct pipeline *p, uint32_t index)
{
    return &p->sent[(p->first + index) % PIPELINE_DEPTH];
}

static void retire_oldest(struct pipeline *p)
{
    struct batch *b = batch_at(p, 0);
    p->committed = b->to;
    buf_unref(b->body);
    p->first = (p->first + 1) % PIPELINE_DEPTH;
    p->count--;
}

void pipeline_reset(struct target *t, uint64_t position)
{
    struct pipeline *p = &t->pipeline;
    if (p->count > 0)
        asker_close(t->session.site.asker, p->address);
    while (p->count > 0)
        retire_oldest(p);
    bld_drop(&p->open);
    *p = (struct pipeline){.open = bld_of(REMOTING_FRAME_MAX_BYTES),
                           .open_from = position,
                           .open_to = position,
                           .committed = position,
                           .source_end = position};
}

static void on_response(void *arg, int rc, const struct remoting_cmd *response)
{
    struct batch *b = arg;
    if (rc != 0) {
        b->state = BATCH_INTERRUPTED;
        err_set(&b->failure, rc, "the group did not answer a batch: %s", err_text(rc));
    } else if (response->code != RC_SUCCESS) {
        b->state = connection_is_transient(response->code) ? BATCH_INTERRUPTED : BATCH_REFUSED;
        connection_refusal(response->code, response->remark, &b->failure);
    } else {
        b->state = BATCH_COMMITTED;
    }
}

static void transmit(struct target *t, uint32_t index)
{
    struct pipeline *p = &t->pipeline;
    struct batch *b = batch_at(p, index);
    struct caller *caller =
        asker_caller(t->session.site.asker, index == 0 ? t->replicas.at[t->current] : p->address, NULL);
    ENSURE(caller);
    snprintf(p->address, sizeof p->address, "%s", caller_address(caller));
    struct remoting_out request;
    remoting_request(&request, REMOTING_JSON, MIGRATION_APPEND, 0, false);
    remoting_put_i64(&request, "epoch", (int64_t)t->epoch);
    remoting_put_i64(&request, "from", (int64_t)b->from);
    remoting_put_i64(&request, "to", (int64_t)b->to);
    remoting_put_i64(&request, "sourceEnd", (int64_t)p->source_end);
    remoting_put_i64(&request, "replayFrom", (int64_t)b->replay_from);
    b->state = BATCH_SENT;
    caller_send(caller, &request, b->body->data, b->body->len, RESPONSE_TIMEOUT_MS, on_response, b);
    loop_turn(t->session.loop, 0);
}

/* Drops the batches that the group turns out to have. Closing the connection ends all outstanding callbacks. */
static int reconcile(struct target *t, struct err *err)
{
    struct pipeline *p = &t->pipeline;
    asker_close(t->session.site.asker, p->address);
    struct target_status status;
    int rc = target_status(t, &status, err);
    rc = rc != 0 ? rc : connection_check_epoch(t, &status, err);
    while (rc == 0 && p->count > 0 && batch_at(p, 0)->from < status.position &&
           batch_at(p, 0)->to <= status.position)
        retire_oldest(p);
    return rc;
}

/* Returns when at least the oldest batch has been committed. */
static int await_oldest(struct target *t, struct err *err)
{
    struct pipeline *p = &t->pipeline;
    struct batch *b = batch_at(p, 0);
    struct retry retry = {0};
    for (uint32_t count = p->count, refusals = 0; p->count == count;) {
        while (b->state == BATCH_SENT)
            loop_turn(t->session.loop, TURN_MS);
        if (b->state == BATCH_COMMITTED) {
            retire_oldest(p);
            break;
        }
        int rc = reconcile(t, err);
        if (rc == 0 && p->count == count) {
            *err = b->failure;
            refusals += b->state == BATCH_REFUSED;
            rc = refusals == REFUSALS_MAX ? err->code : connection_back_off(t, &retry, err);
        }
        if (rc != 0)
            return rc;
        for (uint32_t i = 0; i < p->count; i++)
            transmit(t, i);
    }
    return 0;
}

static int drain(struct target *t, uint32_t batches_left, struct err *err)
{
    struct pipeline *p = &t->pipeline;
    int rc = 0;
    while (rc == 0 && p->count > 0 && (p->count > batches_left || batch_at(p, 0)->state != BATCH_SENT))
        rc = await_oldest(t, err);
    return rc;
}

static int send_open_batch(struct target *t, struct err *err)
{
    struct pipeline *p = &t->pipeline;
    bool moves = p->open_to > p->open_from;
    if (p->open_ops == 0 && !moves)
        return 0;
    /* Oversized batches go two at a time, which bounds the memory on both sides. */
    int rc = drain(t, buf_str(p->open.b).len > MIGRATION_BATCH_BYTES ? 1 : PIPELINE_DEPTH - 1, err);
    if (rc != 0)
        return rc;
    *batch_at(p, p->count) = (struct batch){
        .body = bld_take(&p->open), .from = p->open_from, .to = p->open_to, .replay_from = p->replay_from};
    p->open_from = p->open_to;
    p->open_ops = 0;
    transmit(t, p->count++);
    return moves ? 0 : drain(t, 0, err);
}

int target_append(struct target *t, const struct migration_op *op, struct err *err)
{
    struct pipeline *p = &t->pipeline;
    /* A record leaves room for the settlements that it causes, so that the group applies them together. */
    size_t spare_ops = op->record.len > 0 ? SETTLEMENTS_OF_RECORD : 0;
    size_t spare_bytes = spare_ops * migration_op_size(&(struct migration_op){.kind = MIGRATION_SETTLE});
    if (p->open_ops + spare_ops >= MIGRATION_BATCH_OPS ||
        buf_str(p->open.b).len + migration_op_size(op) + spare_bytes > MIGRATION_BATCH_BYTES) {
        int rc = send_open_batch(t, err);
        if (rc != 0)
            return rc;
    }
    if (!p->open.b)
        p->open.b = buf_new(MIGRATION_BATCH_BYTES);
    migration_op_put(&p->open, op);
    p->open_ops++;
    if (p->open.full)
        return err_set(err, ERR_TOO_LARGE, "a record of %zu bytes does not fit into a request",
                       op->record.len);
    return 0;
}

void target_advance(struct target *t, uint64_t position, uint64_t source_end, uint64_t replay_from)
{
    ENSURE(position >= t->pipeline.open_to);
    t->pipeline.open_to = position;
    t->pipeline.replay_from = replay_from;
    t->pipeline.source_end = source_end > position ? source_end : position;
}

int target_flush(struct target *t, struct err *err)
{
    int rc = send_open_batch(t, err);
    return rc != 0 ? rc : drain(t, 0, err);
}

uint64_t target_position(const struct target *t)
{
    return t->pipeline.committed;
}
