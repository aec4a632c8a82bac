/* delivery.c - see delivery.h. */
#include "broker/messaging/pop/delivery.h"

#include "broker/messaging/consume/failures.h"
#include "broker/messaging/consume/pop_progress.h"
#include "broker/messaging/consume/steps.h"
#include "broker/messaging/pop/retries.h"
#include "broker/messaging/stats/flows.h"
#include "broker/messaging/stats/recent.h"
#include "broker/pipeline/admission/admission.h"
#include "broker/pipeline/clients/clients.h"
#include "broker/pipeline/context/counters.h"
#include "broker/pipeline/request/gate.h"
#include "common/base/clock.h"
#include "common/protocol/codes.h"

/* A pop gets so many rounds without a message even after its poll time, for example to pass what its filter drops. */
#define EMPTY_ROUNDS_MIN 8u
#define TABLE_FULL       "the table of leases or of consumer offsets is full"

static uint64_t buffer_bytes(const struct round *r)
{
    uint64_t bytes = 0;
    for (uint32_t i = 0; i < r->buffer_count; i++)
        bytes += r->buffers[i]->cap;
    return bytes;
}

/* Usually one read has filled the round, and its buffer becomes the response without a copy. */
static struct buf *join_messages(const struct round *r)
{
    if (r->buffer_count == 1 && r->buffers[0]->len == r->message_bytes)
        return buf_ref(r->buffers[0]);
    struct buf *body = buf_new(r->message_bytes);
    for (uint32_t i = 0; i < r->message_count; i++) {
        memcpy(body->data + body->len, r->messages[i].data, r->messages[i].size);
        body->len += r->messages[i].size;
    }
    return body;
}

/* Returns how many messages from `first` on have the same queue and consecutive offsets, and sums up their sizes. */
static uint32_t run_length(const struct round *r, uint32_t first, uint32_t *bytes)
{
    const struct round_message *m = &r->messages[first];
    uint32_t count = 0;
    *bytes = 0;
    for (; first + count < r->message_count && m[count].queue_id == m->queue_id &&
           m[count].offset == m->offset + count;
         count++)
        *bytes += m[count].size;
    return count;
}

/* Records the delivery for rates, diagnoses and the life of a message. */
static void record(const struct round *r, const struct buf *body)
{
    const struct dispatcher *d = r->pop->dispatcher;
    const struct front *f = d->pops->f;
    char client[CLIENT_ID_MAX + 1];
    clients_name(f->clients, r->pop->request, client);
    metric_add(&f->counters->pull_messages, r->message_count);
    metric_add(&f->counters->pull_bytes, body->len);
    flows_on_get(d->pops->flows, d->topic_uid, d->group, (struct amount){r->message_count, body->len, 1});
    uint64_t now_ms = clock_wall_ms();
    uint32_t holder = pop_progress_holder_id(client);
    const struct topic *t = dispatcher_topic(d);
    for (uint32_t i = 0; i < r->message_count; i++) /* They have left the CPU's cache during the commit. */
        __builtin_prefetch(r->messages[i].data);
    for (uint32_t i = 0, at = 0, count, bytes; i < r->message_count; i += count, at += bytes) {
        const struct round_message *m = &r->messages[i];
        struct group_queue queue = {d->group, d->topic_uid, m->queue_id};
        count = run_length(r, i, &bytes);
        const struct lease_queue *leases = t ? state_lease_queue(f->state, d->group, t, m->queue_id) : NULL;
        for (uint32_t k = 0; k < count; k++)
            state_lease_note_holder(leases, m->offset + k, holder);
        pulls_on_pull(d->pops->pulls, queue, client, m->offset + count, loop_now_ms(f->loop));
        recent_on_pull(d->pops->recent, queue, client, m->offset, m->offset + count,
                       (struct str){(const char *)body->data + at, bytes}, false, now_ms);
    }
}

static void on_released(void *arg, const struct steps_result *result)
{
    dispatcher_wake(dispatcher_find(arg, result->group, result->topic_uid));
}

/* Nobody gets the messages, so they become visible at once, and the attempt does not count. After a slow commit
 * they may be due already. The new handle voids what has been planned meanwhile with the higher count. */
static void release(const struct round *r)
{
    const struct dispatcher *d = r->pop->dispatcher;
    struct lease_step steps[POP_BULK_MAX];
    for (uint32_t i = 0; i < r->message_count; i++)
        steps[i] = (struct lease_step){.kind = LEASE_RELEASE,
                                       .queue_id = r->messages[i].queue_id,
                                       .offset = r->messages[i].offset,
                                       .count = 1,
                                       .pop_ms = r->pop_time_ms,
                                       .new_pop_ms = r->pop_time_ms + 1};
    steps_add(d->pops->steps, d->group, d->topic_uid, steps, r->message_count, on_released, d->pops);
}

static void deliver(const struct round *r)
{
    struct pop *pop = r->pop;
    const struct client_handle *client = &pop->request->handle;
    if ((client->id != 0 && !client_handle_is_open(client)) ||
        !admission_allows_still(pop->dispatcher->pops->f->admission, pop->request)) {
        if (pop->kind == POP_TAKE)
            release(r);
        dispatcher_end(pop);
        return;
    }
    if (pop->held.has_left) {
        release(r);
        dispatcher_answer(pop, (struct pop_result){.status = POP_NOTHING});
        return;
    }
    struct buf *body = join_messages(r);
    if (pop->kind == POP_TAKE)
        record(r, body);
    if (pop->home)
        body = retries_present(pop, body);
    if (pop->kind == POP_TAKE && r->remaining > 0) /* The consumer is behind. */
        client_handle_prioritize(client);
    dispatcher_answer(pop, (struct pop_result){.status = POP_FOUND,
                                               .pop_time_ms = r->pop_time_ms,
                                               .remaining = r->remaining,
                                               .messages = body});
}

static void keep_leased_messages(struct round *r, const uint8_t *outcomes)
{
    uint32_t kept = 0;
    for (uint32_t i = 0; i < r->message_count; i++) {
        if (outcomes[r->messages[i].step] == LEASE_DONE)
            r->messages[kept++] = r->messages[i];
        else
            r->message_bytes -= r->messages[i].size;
    }
    r->message_count = kept;
}

static void try_again(struct pop *pop, bool is_table_full)
{
    const struct front *f = pop->dispatcher->pops->f;
    pop->dispatcher->skip_due_ms = loop_now_ms(f->loop) + POP_RECHECK_MS;
    if (is_table_full && pop->home) {
        dispatcher_leave_retries(pop, true);
    } else if (is_table_full) {
        reply_code(&pop->request->reply, RC_SYSTEM_BUSY, TABLE_FULL);
        dispatcher_end(pop);
    } else if (++pop->empty_rounds >= EMPTY_ROUNDS_MIN && loop_now_ms(f->loop) >= pop->held.until_ms) {
        dispatcher_answer(pop, (struct pop_result){.status = POP_NOTHING});
    } else {
        dispatcher_enqueue(pop);
    }
}

/* Removes the round's claims. Returns true if a step has failed because a table is full. */
static bool settle_claims(const struct round *r, const uint8_t *outcomes)
{
    struct dispatcher *d = r->pop->dispatcher;
    bool is_table_full = false;
    for (uint32_t i = 0; i < r->step_count; i++) {
        uint8_t outcome = outcomes ? outcomes[i] : LEASE_INVALID;
        claims_remove(&d->claims, &r->steps[i], outcome == LEASE_DONE);
        if (outcome == LEASE_FULL && !is_table_full)
            failures_note(d->pops->group_progress,
                          (struct group_queue){d->group, d->topic_uid, r->steps[i].queue_id},
                          r->steps[i].offset, TABLE_FULL);
        is_table_full |= outcome == LEASE_FULL;
        if (outcome != LEASE_DONE && outcome != LEASE_GONE)
            dispatcher_pause(d);
    }
    return is_table_full;
}

static void on_committed(void *arg, const struct steps_result *result)
{
    struct round *r = arg;
    struct pop *pop = r->pop;
    pop->dispatcher->pops->round_bytes -= buffer_bytes(r);
    bool is_table_full = settle_claims(r, result->outcomes);
    dispatcher_wake(pop->dispatcher);
    if (result->outcomes)
        keep_leased_messages(r, result->outcomes);
    if (result->err == ERR_NOT_LEADER || result->err == ERR_LOST)
        dispatcher_give_back(pop);
    else if (gate_reply_if_failed(&pop->request->reply, result->err, result->apply))
        dispatcher_end(pop);
    else if (r->message_count > 0)
        deliver(r);
    else
        try_again(pop, is_table_full);
    round_free(r);
}

void delivery_start(struct round *r)
{
    struct pop *pop = r->pop;
    struct dispatcher *d = pop->dispatcher;
    if (r->step_count > 0) {
        d->pops->round_bytes += buffer_bytes(r);
        steps_add(d->pops->steps, d->group, d->topic_uid, r->steps, r->step_count, on_committed, r);
        return;
    }
    if (!gate_role(d->pops->f->gate)->serving) {
        dispatcher_give_back(pop);
    } else if (r->message_count > 0) {
        deliver(r);
    } else if (pop->home) { /* A retry that cannot be read must not hold up the topic. */
        dispatcher_leave_retries(pop, r->err != 0);
    } else if (r->err == ERR_BUSY && loop_now_ms(d->pops->f->loop) < pop->held.until_ms) {
        dispatcher_pause(d); /* Its end wakes the pop. After an error, a Java consumer would pause for 3 s. */
        dispatcher_park(pop);
    } else if (r->err != 0) {
        reply_code(&pop->request->reply, r->err == ERR_BUSY ? RC_SYSTEM_BUSY : RC_SYSTEM_ERROR, "%s: %s",
                   r->what, err_text(r->err));
        dispatcher_end(pop);
    } else {
        dispatcher_park(pop);
    }
    round_free(r);
}
