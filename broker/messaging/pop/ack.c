/*
 * ack.c - see ack.h.
 *
 * A consumer has only handles of applied entries, and a handle never becomes valid again. So a handle that the lease
 * table refuses is refused at once, and only the others need an entry.
 */
#include "broker/messaging/pop/ack.h"

#include <sys/param.h>

#include "broker/messaging/consume/failures.h"
#include "broker/messaging/consume/pop_progress.h"
#include "broker/messaging/groups/policy.h"
#include "broker/messaging/pop/dead_letter.h"
#include "broker/messaging/pop/retries.h"
#include "broker/pipeline/clients/clients.h"
#include "broker/pipeline/request/gate.h"
#include "broker/state/migration/migration.h"
#include "common/base/clock.h"
#include "common/base/mem.h"
#include "common/protocol/codes.h"

enum handle_verdict {
    HANDLE_ACCEPTED,
    HANDLE_STALE,
    HANDLE_OTHER_BROKER,
    HANDLE_NO_TOPIC,
    HANDLE_NO_QUEUE,
    HANDLE_NEVER_GIVEN, /* The group has not got so far in the queue. */
};

/* Consecutive offsets of one pop, which are one step. */
struct run {
    struct ack *ack;
    uint32_t queue_id, count;
    uint32_t home_uid;             /* See struct lookup. */
    struct dispatcher *lingers_in; /* It counts these acks until their commit. It may be NULL. */
};

/* One handle of a request. */
struct ack_result {
    /* It is used if a run begins with this handle. It comes first, so the run finds its handles. */
    struct run run;
    uint64_t offset;
    enum handle_verdict verdict;
};

/* One request that acknowledges messages. Only one of its two functions is set. */
struct ack {
    struct pending *request;
    struct pops *pops;
    ack_fn done;
    ack_batch_fn batch_done;
    uint32_t count, undecided_runs;
    bool may_linger, starts_over, is_refused;
    struct ack_result results[];
};

struct lease_change {
    struct pending *request;
    struct pops *pops;
    struct pop_handle handle;
    uint32_t queue_id, home_uid; /* See struct lookup. */
    ack_fn done;
    struct dispatcher *renews_in; /* It is NULL unless the handle is kept. */
};

/* The queue of the last handle, so that a batch looks it up once. */
struct lookup {
    const struct pop_batch_ack *of;
    /* These have the lease. For a message from the group's retry topic, they are not the ones that its handle names. */
    const struct topic *topic;
    uint32_t queue_id;
    uint32_t home_uid; /* In that case it is the topic whose pops have delivered it, and otherwise 0. */
    const struct lease_queue *leases;
    uint64_t cursor;
};

static bool is_same_queue(const struct pop_batch_ack *a, const struct pop_batch_ack *b)
{
    return a->handle.queue_id == b->handle.queue_id && str_eq(a->topic, b->topic) &&
           str_eq(a->group, b->group);
}

static struct lookup locate(const struct front *f, const struct pop_batch_ack *message)
{
    const struct topic *named = state_topic(f->state, message->topic);
    uint32_t id = message->handle.queue_id;
    const struct topic *retries =
        named && id >= RETRY_QUEUE_BASE ? retries_topic(f->state, message->group) : NULL;
    if (!retries)
        return (struct lookup){.of = message, .topic = named, .queue_id = id};
    return (struct lookup){
        .of = message, .topic = retries, .queue_id = id - RETRY_QUEUE_BASE, .home_uid = named->uid};
}

static void wake_pops(struct pops *pops, const struct steps_result *result, uint32_t home_uid)
{
    dispatcher_wake(dispatcher_find(pops, result->group, result->topic_uid));
    if (home_uid != 0)
        retries_wake(dispatcher_find(pops, result->group, home_uid));
}

static void look_up(const struct front *f, const struct pop_batch_ack *message, struct lookup *queue)
{
    *queue = locate(f, message);
    uint32_t id = queue->queue_id;
    if (!queue->topic || id >= queue->topic->queue_count || !group_name_ok(message->group))
        return;
    queue->leases = state_lease_queue(f->state, message->group, queue->topic, id);
    if (queue->leases)
        queue->cursor = queue->leases->cursor;
    else if (!state_lease_cursor(f->state, message->group, queue->topic, id, &queue->cursor))
        queue->cursor = 0;
}

/* Sets *lease if the handle names an open lease. An accepted handle without one was acknowledged before. */
static enum handle_verdict judge(const struct front *f, const struct pop_batch_ack *message,
                                 struct lookup *queue, const struct lease **lease)
{
    const struct pop_handle *handle = &message->handle;
    *lease = NULL;
    if (handle->broker.len > 0 && !str_is(handle->broker, f->settings->broker_name))
        return HANDLE_OTHER_BROKER;
    /* RocketMQ gave it out for a copy in its retry topic. Here that offset belongs to another message. */
    if (handle->of_retry_topic && !str_starts(message->topic, RETRY_PREFIX) &&
        state_migration(f->state)->phase != MIGRATION_NONE)
        return HANDLE_NEVER_GIVEN;
    if (!queue->of || !is_same_queue(queue->of, message))
        look_up(f, message, queue);
    if (!queue->topic)
        return HANDLE_NO_TOPIC;
    if (queue->queue_id >= queue->topic->queue_count)
        return HANDLE_NO_QUEUE;
    /* Deferred FIFO messages have the pop time 0, and nobody has a handle for them. */
    if (handle->offset >= queue->cursor || handle->pop_time_ms == 0)
        return HANDLE_NEVER_GIVEN;
    const struct lease *open = state_lease(queue->leases, handle->offset);
    if (open && open->pop_ms != handle->pop_time_ms)
        return HANDLE_STALE;
    *lease = open;
    return HANDLE_ACCEPTED;
}

static void refuse(const struct reply_to *to, enum handle_verdict verdict)
{
    static const struct {
        int32_t code;
        const char *text;
    } refusals[] = {
        [HANDLE_STALE] = {RC_NO_MESSAGE,
                          "the receipt handle is stale: its message was delivered again, changed or "
                          "acknowledged"},
        [HANDLE_OTHER_BROKER] = {RC_MESSAGE_ILLEGAL,
                                 "the receipt handle is foreign: it names another broker"},
        [HANDLE_NO_TOPIC] = {RC_TOPIC_NOT_EXIST, "the receipt handle's topic does not exist"},
        [HANDLE_NO_QUEUE] = {RC_MESSAGE_ILLEGAL,
                             "the receipt handle is foreign: the topic has no such queue"},
        [HANDLE_NEVER_GIVEN] = {RC_MESSAGE_ILLEGAL,
                                "the receipt handle is foreign: the group was not given this "
                                "message, or its offset was reset"},
    };
    reply_code(to, refusals[verdict].code, "%s", refusals[verdict].text);
}

/* Returns false if the request was refused. */
static bool may_begin(const struct request *req, size_t bytes)
{
    const struct front *f = req->context;
    if (!gate_is_full(f->gate, req->frame.len + bytes))
        return true;
    gate_refuse_full(req->kept);
    return false;
}

/* The entry was surely not stored, and the request may be repeated. */
static bool is_lost(const struct pending *p, int err)
{
    const struct front *f = p->context;
    return (err == ERR_NOT_LEADER || err == ERR_LOST) && loop_now_ms(f->loop) < p->deadline_ms;
}

/* ---- acks ---- */

static size_t ack_bytes(uint32_t count)
{
    return sizeof(struct ack) + count * sizeof(struct ack_result);
}

static struct ack *ack_new(struct pops *pops, const struct request *req, uint32_t count)
{
    struct ack *ack =
        count == 1 ? pool_take(&pops->single_acks, ack_bytes(1)) : mem_resize(NULL, 1, ack_bytes(count));
    /* The caller holds one run until it has queued all others. */
    *ack = (struct ack){.request = gate_keep(req), .pops = pops, .count = count, .undecided_runs = 1};
    return ack;
}

static void answer(const struct ack *ack)
{
    uint32_t refused = 0;
    for (uint32_t i = 0; i < ack->count; i++)
        refused += ack->results[i].verdict != HANDLE_ACCEPTED;
    if (ack->batch_done)
        ack->batch_done(ack->request, refused);
    else if (refused > 0)
        refuse(&ack->request->reply, ack->results[0].verdict);
    else
        ack->done(ack->request, NULL);
}

static void end_run(struct ack *ack)
{
    if (--ack->undecided_runs > 0)
        return;
    if (ack->starts_over && !ack->is_refused) {
        gate_again(ack->request);
    } else {
        if (!ack->is_refused)
            answer(ack);
        gate_end(ack->request);
    }
    if (ack->count == 1)
        pool_give(&ack->pops->single_acks, ack, ack_bytes(1));
    else
        free(ack);
}

/* A step has one outcome for all its messages. If it failed in part, those that still have a lease were refused. */
static void judge_run(struct run *run, const struct steps_result *result)
{
    const struct front *f = run->ack->request->context;
    struct ack_result *results = (struct ack_result *)run;
    wake_pops(run->ack->pops, result, run->home_uid);
    if (result->outcomes[0] == LEASE_DONE || result->outcomes[0] == LEASE_GONE)
        return;
    const struct topic *t = state_topic_by_uid(f->state, result->topic_uid);
    uint64_t cursor = 0;
    bool has_cursor = t && state_lease_cursor(f->state, result->group, t, run->queue_id, &cursor);
    const struct lease_queue *leases =
        t ? state_lease_queue(f->state, result->group, t, run->queue_id) : NULL;
    for (uint32_t i = 0; i < run->count; i++)
        if (!has_cursor || results[i].offset >= cursor || state_lease(leases, results[i].offset))
            results[i].verdict = HANDLE_STALE;
}

static void on_run_decided(void *arg, const struct steps_result *result)
{
    struct run *run = arg;
    struct ack *ack = run->ack;
    if (run->lingers_in) {
        run->lingers_in->lingering_acks -= run->count;
        run->lingers_in->users--;
    }
    if (result->outcomes)
        judge_run(run, result);
    else if (is_lost(ack->request, result->err))
        ack->starts_over = true;
    else if (!ack->is_refused)
        ack->is_refused = gate_reply_if_failed(&ack->request->reply, result->err, result->apply);
    end_run(ack);
}

static struct run *run_new(struct ack *ack, const struct lookup *queue, uint32_t first, uint32_t count)
{
    ack->undecided_runs++;
    ack->results[first].run = (struct run){ack, queue->queue_id, count, queue->home_uid, NULL};
    return &ack->results[first].run;
}

/* Queues the step for the `count` messages before `end`, if there are any. They lie in `queue`. */
static void queue_run(struct ack *ack, const struct pop_batch_ack *acks, const struct lookup *queue,
                      uint32_t end, uint32_t count)
{
    if (count == 0)
        return;
    const struct pop_batch_ack *first = &acks[end - count];
    struct lease_step step = {.kind = LEASE_ACK,
                              .queue_id = queue->queue_id,
                              .offset = first->handle.offset,
                              .count = count,
                              .pop_ms = first->handle.pop_time_ms};
    uint32_t topic_uid = queue->topic->uid;
    struct run *run = run_new(ack, queue, end - count, count);
    if (!ack->may_linger) {
        steps_add(ack->pops->steps, first->group, topic_uid, &step, 1, on_run_decided, run);
        return;
    }
    run->lingers_in = dispatcher_get(ack->pops, first->group, queue->topic);
    run->lingers_in->lingering_acks += count;
    run->lingers_in->users++;
    steps_add_lingering(ack->pops->steps, first->group, topic_uid, &step, on_run_decided, run);
}

static bool follows(const struct pop_batch_ack *a, const struct pop_batch_ack *b)
{
    return b->handle.offset == a->handle.offset + 1 && b->handle.pop_time_ms == a->handle.pop_time_ms &&
           is_same_queue(a, b);
}

static struct ack_result result_of(const struct pop_handle *handle, enum handle_verdict verdict)
{
    return (struct ack_result){.offset = handle->offset, .verdict = verdict};
}

static void acknowledge(struct ack *ack, const struct pop_batch_ack *acks)
{
    const struct front *f = ack->request->context;
    uint32_t count = ack->count;
    struct lookup queue = {0}, run_queue = {0};
    uint32_t run_count = 0;
    for (uint32_t i = 0; i < count; i++) {
        const struct lease *lease;
        ack->results[i] = result_of(&acks[i].handle, judge(f, &acks[i], &queue, &lease));
        if (run_count > 0 && (!lease || !follows(&acks[i - 1], &acks[i]))) {
            queue_run(ack, acks, &run_queue, i, run_count);
            run_count = 0;
        }
        if (lease && run_count == 0)
            run_queue = queue;
        run_count += lease != NULL;
        ack->may_linger &= !lease || lease->key == 0; /* The next message of a FIFO key waits for the ack. */
    }
    queue_run(ack, acks, &run_queue, count, run_count);
    end_run(ack);
}

void ack_batch(struct pops *pops, struct request *req, const struct pop_batch_ack *acks, uint32_t count,
               ack_batch_fn done)
{
    ENSURE(done);
    if (!may_begin(req, count * sizeof(struct ack_result)))
        return;
    struct ack *ack = ack_new(pops, req, count);
    ack->batch_done = done;
    acknowledge(ack, acks);
}

static void move_to_dead_letters(struct ack *ack, const struct pop_batch_ack *message)
{
    struct lookup queue = {0};
    const struct lease *lease;
    ack->results[0] = result_of(&message->handle, judge(ack->request->context, message, &queue, &lease));
    if (lease) {
        struct dispatcher *d = dispatcher_get(ack->pops, message->group, queue.topic);
        if (dead_letter_start(d, queue.queue_id, lease, on_run_decided, run_new(ack, &queue, 0, 1)) != 0) {
            reply_code(&ack->request->reply, RC_SYSTEM_BUSY,
                       "%u messages are being moved to dead-letter queues already", DEAD_LETTERS_MAX);
            ack->is_refused = true;
            ack->undecided_runs--;
        }
    }
    end_run(ack);
}

/* ---- changes ---- */

static void on_changed(void *arg, const struct steps_result *result)
{
    struct lease_change *change = arg;
    struct pending *p = change->request;
    if (change->renews_in) {
        claims_remove_renewal(&change->renews_in->claims, change->queue_id, change->handle.offset);
        change->renews_in->users--;
    }
    if (is_lost(p, result->err)) {
        gate_again(p);
    } else {
        bool has_failed = gate_reply_if_failed(&p->reply, result->err, result->apply);
        if (!has_failed && result->outcomes[0] == LEASE_DONE)
            change->done(p, &change->handle);
        else if (!has_failed)
            refuse(&p->reply, HANDLE_STALE);
        wake_pops(change->pops, result, change->home_uid);
        gate_end(p);
    }
    free(change);
}

static void change_invisible(struct pops *pops, struct request *req, const struct ack_request *request)
{
    const struct front *f = req->context;
    const struct pop_batch_ack *message = &request->message;
    if (!request->backs_off && (request->invisible_ms < 0 || request->invisible_ms > POP_INVISIBLE_MAX_MS)) {
        reply_code(&req->reply, RC_INVALID_PARAMETER, "invisibleTime is %lld, and must be from 0 to %u ms",
                   (long long)request->invisible_ms, POP_INVISIBLE_MAX_MS);
        return;
    }
    if (!may_begin(req, 0))
        return;
    struct lookup queue = {0};
    const struct lease *lease;
    enum handle_verdict verdict = judge(f, message, &queue, &lease);
    if (!lease) {
        refuse(&req->reply, verdict == HANDLE_ACCEPTED ? HANDLE_STALE : verdict);
        return;
    }
    struct lease_step step = {
        .kind = request->suspends ? LEASE_RELEASE : LEASE_CHANGE,
        .queue_id = queue.queue_id,
        .offset = lease->offset,
        .count = 1,
        .pop_ms = lease->pop_ms,
        .new_pop_ms = request->keeps_handle ? 0 : MAX(clock_wall_ms(), lease->pop_ms + 1),
        .invisible_ms = request->backs_off
                            ? policy_retry_delay_ms(state_group(f->state, message->group), lease->attempt)
                            : (uint32_t)request->invisible_ms};
    struct lease_change *change = mem_new(1, sizeof *change);
    *change = (struct lease_change){.request = gate_keep(req),
                                    .pops = pops,
                                    .handle = message->handle,
                                    .queue_id = queue.queue_id,
                                    .home_uid = queue.home_uid,
                                    .done = request->done};
    if (lease->holder == 0) { /* An earlier leader has delivered it. */
        char client[CLIENT_ID_MAX + 1];
        clients_name(f->clients, change->request, client);
        /* A connection without a heartbeat has only an address, which names no member. */
        const struct client_group *members = clients_group(f->clients, CLIENT_CONSUMER, message->group);
        if (members && clients_member(members, str_of(client)))
            state_lease_note_holder(queue.leases, lease->offset, pop_progress_holder_id(client));
    }
    if (request->keeps_handle) {
        change->renews_in = dispatcher_get(pops, message->group, queue.topic);
        change->renews_in->users++;
        claims_add_renewal(&change->renews_in->claims, step.queue_id, step.offset);
    }
    change->handle.broker = STR("");
    change->handle.pop_time_ms = MAX(step.pop_ms, step.new_pop_ms);
    change->handle.invisible_ms = step.invisible_ms;
    step.invisible_ms += step.invisible_ms > 0 ? STEPS_GRACE_MS : 0;
    steps_add(pops->steps, message->group, queue.topic->uid, &step, 1, on_changed, change);
}

/* ---- requests ---- */

/* The replica that serves a gRPC client may be a follower, or belong to another broker group, so it reports here. */
void ack_note_failure(const struct group_progress *progress, const struct request *req,
                      const struct ack_request *request)
{
    static const char *const causes[POP_FAILURES] = {
        [POP_BODY_CORRUPT] = "the body is flagged as compressed, and cannot be inflated",
        [POP_BODY_TOO_LARGE] = "the body is too large for a gRPC response",
        [POP_OUT_OF_MEMORY] = "the response exceeds the memory limit of its gRPC connection",
    };
    if (request->failure == POP_NO_FAILURE || req->repeated)
        return;
    ENSURE(request->failure < POP_FAILURES);
    ((struct pending *)req->kept)->repeated = true; /* It is not counted again if it starts over. */
    const struct front *f = req->context;
    const struct pop_batch_ack *message = &request->message;
    struct lookup queue = locate(f, message);
    const struct topic *t = queue.topic;
    const struct group *group = state_group(f->state, message->group);
    uint32_t queue_id = request->lite_topic.len > 0 ? FAILURES_LITE_QUEUE : queue.queue_id;
    if (t && group)
        failures_note(progress, (struct group_queue){str_of(group->name), t->uid, queue_id},
                      message->handle.offset, causes[request->failure]);
}

void ack_start(struct pops *pops, struct request *req, const struct ack_request *request)
{
    ENSURE(request->lite_topic.len == 0);
    ack_note_failure(pops->group_progress, req, request);
    if (request->action == ACK_CHANGE) {
        change_invisible(pops, req, request);
        return;
    }
    if (!may_begin(req, sizeof(struct ack_result)))
        return;
    struct ack *ack = ack_new(pops, req, 1);
    ack->done = request->done;
    ack->may_linger = request->may_linger;
    if (request->action == ACK_DEAD_LETTER)
        move_to_dead_letters(ack, &request->message);
    else
        acknowledge(ack, &request->message);
}
