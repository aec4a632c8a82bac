/*
 * pop.c - a pop of lite topics.
 *
 *   ready hints --> one LITE_POP entry --> applied: read the granted messages --> response
 *        ^   '--- none: held ---.                 |
 *        '----------------------'--- none granted-'
 *
 * A message that has used up its attempts is moved to the dead letters instead, and the pop looks again.
 */
#include <stdio.h>
#include <sys/param.h>

#include "broker/messaging/consume/failures.h"
#include "broker/messaging/lite/private.h"
#include "broker/messaging/lite/read.h"
#include "broker/messaging/pop/pop.h"
#include "broker/messaging/stats/flows.h"
#include "broker/pipeline/admission/admission.h"
#include "broker/pipeline/clients/client_id.h"
#include "broker/pipeline/request/gate.h"
#include "broker/state/base/attempt_id.h"
#include "broker/storage/retention/reader_tracker.h"
#include "common/base/clock.h"
#include "common/base/mem.h"
#include "common/protocol/codes.h"
#include "common/protocol/pop.h"

/* A pop's memory while it is not held. */
struct round {
    struct claim claims[LITE_POP_MAX];
    uint32_t claim_count, message_count;
    uint64_t bytes, pop_ms;
    Ledgermq__Command__LiteAck burial;
    struct light_read read;
};

struct pop {
    struct held held; /* first: hold.c gives it back */
    const struct front *f;
    struct lite *lite;
    struct pending *request;
    void (*done)(struct pending *p, const struct pop_result *result);
    uint32_t topic_uid, count_max, invisible_ms;
    int64_t attempts_max; /* 0: as the group says */
    uint64_t attempt_id;  /* See attempt_id.h. It is 0 if there is nothing to repeat. */
    bool is_one_per_key;  /* A response has at most one message of each lite topic. */
    bool has_waited;
    struct round *round;
    char group[GROUP_NAME_MAX + 1], topic[TOPIC_NAME_MAX + 1], client[CLIENT_ID_MAX + 1];
};

static void run(struct pop *p);

static void pop_free(struct pop *p)
{
    hold_forget_member(&p->held);
    free(p->round);
    free(p);
}

static void end(struct pop *p)
{
    gate_end(p->request);
    pop_free(p);
}

/* ---- claims ---- */

static struct claim *claim(struct pop *p, const struct binding *b, const struct light_queue *q)
{
    if (!p->round)
        p->round = mem_new(1, sizeof *p->round);
    struct claim *c = &p->round->claims[p->round->claim_count], *other;
    c->key = (struct claim_key){q->id, (uintptr_t)b->group};
    HASH_FIND(hh, p->lite->claims, &c->key, sizeof c->key, other);
    if (other)
        return NULL;
    HASH_ADD(hh, p->lite->claims, key, sizeof c->key, c);
    ENSURE(str_copy(light_name_of(q).name, c->name, sizeof c->name));
    p->round->claim_count++;
    return c;
}

static struct light_name name_of(const struct pop *p, const struct claim *c)
{
    return (struct light_name){p->topic_uid, str_of(c->name)};
}

/* Gives the group's readers their hints back. EVENT_RESUME or the hold's next tick wakes their pops. */
static void release_claims(struct pop *p)
{
    struct lite *l = p->lite;
    for (uint32_t i = 0; i < p->round->claim_count; i++) {
        struct claim *c = &p->round->claims[i];
        ENSURE(l->claims);
        HASH_DEL(l->claims, c);
        readers_on_change(l->readers, name_of(p, c), str_of(p->group));
    }
    p->round->claim_count = 0;
}

/* ---- the response ---- */

static void respond(const struct pop *p, enum pop_status status, struct buf *body)
{
    p->done(p->request, &(struct pop_result){.status = status,
                                             .fifo = true,
                                             .invisible_ms = p->invisible_ms,
                                             .pop_time_ms = body ? p->round->pop_ms : clock_wall_ms(),
                                             .messages = body});
}

static void note_failure(const struct pop *p, int err, uint64_t offset, const char *why)
{
    if (err == ERR_DAMAGED || err == ERR_IO || err == ERR_TOO_LARGE)
        failures_note(p->lite->group_progress,
                      (struct group_queue){str_of(p->group), p->topic_uid, FAILURES_LITE_QUEUE}, offset, why);
}

static void on_read(void *arg, int err, struct buf *body)
{
    struct pop *p = arg;
    const struct light_read *read = &p->round->read;
    if (read->passed < read->count)
        note_failure(p, read->err, read->items[read->passed].offset, "the log cannot be read");
    if (body) {
        flows_on_get(p->lite->flows, p->topic_uid, str_of(p->group),
                     (struct amount){p->round->read.found, body->len, 1});
        respond(p, POP_FOUND, body);
    } else if (err == 0) {
        respond(p, POP_NOTHING, NULL);
    } else if (err != ERR_NO_PERMISSION) {
        reply_code(&p->request->reply, err == ERR_BUSY ? RC_SYSTEM_BUSY : RC_SYSTEM_ERROR,
                   "the log cannot be read: %s", err_text(err));
    }
    end(p);
}

static void add_granted(struct pop *p, const struct claim *c)
{
    struct light_read *read = &p->round->read;
    const struct light_queue *q = light_find(p->f->state, name_of(p, c));
    struct lite_lease *lease = light_progress(p->f->state, q, str_of(p->group)).lease;
    for (uint64_t offset = c->take.first; offset < c->take.first + c->take.count; offset++) {
        const struct lite_delivery *d = lite_delivery_at(lease, offset);
        if (d->acked)
            continue;
        p->round->pop_ms = d->pop_ms;
        read->items[read->count++] = (struct light_item){light_row_at(q, offset), offset, d->attempts - 1};
    }
}

/* The entry, a pop or a dead letter's acknowledgement, has just been applied, or has come to nothing. */
static void on_applied(void *arg, int err, const struct dl_entry *e, const struct state_result *r)
{
    struct pop *p = arg;
    struct light_read *read = &p->round->read;
    (void)e;
    for (uint32_t i = 0; err == 0 && i < p->round->claim_count; i++)
        if (r->mask[0] >> i & 1)
            add_granted(p, &p->round->claims[i]);
    release_claims(p);
    if (p->round->burial.name)
        note_failure(p, err, p->round->burial.offset, "it cannot be moved to the dead-letter queue");
    /* A stale acknowledgement means that the message has found a consumer after all. */
    if (read->count == 0 && target_end_if_failed(p->request, err, r && r->code == RC_NO_MESSAGE ? NULL : r)) {
        pop_free(p);
    } else if (read->count == 0) {
        run(p);
    } else {
        read->f = p->f;
        read->request = p->request;
        read->wanted = read->count;
        read->done = on_read;
        read->arg = p;
        light_read_start(read);
    }
}

/* ---- choosing ---- */

/* Returns true if the message was delivered before, and has at most `left` attempts left. */
static bool is_running_out(const struct pop *p, const struct binding *b, const struct lite_delivery *d,
                           int64_t left)
{
    int64_t attempts_max =
        p->attempts_max > 0 ? p->attempts_max : (int64_t)MAX(b->group->retry_max_times, 0) + 1;
    return d && !d->acked && !d->suspended && d->attempts + left >= attempts_max;
}

static void bury(struct pop *p, struct claim *c, const struct light_queue *q,
                 const struct light_progress *progress)
{
    if (!lite_has_dead_letter_topic(p->f, p->request, p->group)) {
        release_claims(p);
        pop_free(p);
        return;
    }
    Ledgermq__Command__LiteAck *ack = &p->round->burial;
    ledgermq__command__lite_ack__init(ack);
    ack->group = p->group;
    ack->topic_uid = p->topic_uid;
    ack->name = c->name;
    ack->offset = progress->offset;
    ack->pop_ms = lite_delivery_at(progress->lease, progress->offset)->pop_ms;
    lite_propose_dead_letter(p->f, ack, light_row_at(q, progress->offset), on_applied, p);
}

static void begin_take(struct claim *c, const struct light_queue *q, const struct light_progress *progress)
{
    ledgermq__command__lite_take__init(&c->take);
    c->take.name = c->name;
    c->take.queue_id = q->id;
    c->take.version = progress->version;
    c->take.first = progress->offset;
}

/* A message that comes again brings along only those that came with it before, so nothing newer passes it. */
static bool is_newer(const struct lite_delivery *first, const struct lite_delivery *later)
{
    return first &&
           (!later || (!later->acked && later->suspended && later->attempts == 1 && !first->suspended));
}

/* Takes as many of the queue's next messages as fit. Returns false if the response is full. */
static bool plan_take(struct pop *p, const struct binding *b, struct claim *c, const struct light_queue *q,
                      const struct light_progress *progress)
{
    struct round *round = p->round;
    const struct lite_delivery *first = lite_delivery_at(progress->lease, progress->offset);
    begin_take(c, q, progress);
    for (uint64_t offset = progress->offset; offset < light_end(q) && c->take.count < LITE_POP_MAX;
         offset++) {
        const struct lite_delivery *d = lite_delivery_at(progress->lease, offset);
        bool is_acked = d && d->acked;
        uint32_t size = is_acked ? 0 : light_row_at(q, offset).size;
        /* A message's last attempt is not spent behind another message, at which the consumer may fail again. */
        if (is_running_out(p, b, d, c->take.count > 0 ? 1 : 0) || is_newer(first, d))
            break;
        if (round->message_count > 0 && round->bytes + size > (uint64_t)p->f->settings->pull_bytes_max)
            return false;
        c->take.count++;
        round->bytes += size;
        round->message_count += is_acked ? 0 : 1;
        if (round->message_count >= p->count_max)
            return false;
        if (p->is_one_per_key && !is_acked)
            break;
    }
    return round->claim_count < LITE_POP_MAX;
}

static void propose_takes(struct pop *p)
{
    Ledgermq__Command__LiteTake *takes[LITE_POP_MAX];
    Ledgermq__Command__LitePop pop = LEDGERMQ__COMMAND__LITE_POP__INIT;
    pop.group = p->group;
    pop.topic_uid = p->topic_uid;
    pop.invisible_ms = p->invisible_ms;
    pop.attempt_id = p->attempt_id;
    pop.takes = takes;
    for (; pop.n_takes < p->round->claim_count; pop.n_takes++)
        takes[pop.n_takes] = &p->round->claims[pop.n_takes].take;
    propose_command(p->f->proposals, CMD_LITE_POP, &pop.base, on_applied, p);
}

/* Takes the messages of a lost response again, whatever the pop asks for now. Returns false if the response is full. */
static bool plan_repetition(struct pop *p, struct claim *c, const struct light_queue *q,
                            const struct light_progress *progress)
{
    struct round *round = p->round;
    begin_take(c, q, progress);
    uint32_t lost = lite_lost_count(progress, p->attempt_id);
    for (; c->take.count < lost && round->message_count < LITE_POP_MAX; c->take.count++)
        round->message_count += !lite_delivery_at(progress->lease, progress->offset + c->take.count)->acked;
    return round->message_count < LITE_POP_MAX && round->claim_count < LITE_POP_MAX;
}

/* Returns the next lite topic to take from, or NULL. A repeated response gets no additional lite topics. */
static const struct light_queue *next_queue(const struct pop *p, struct reader *reader, bool *is_lost,
                                            struct light_progress *progress)
{
    const struct light_queue *q = *is_lost ? reader_next_lost(reader, p->attempt_id, progress) : NULL;
    if (q || (*is_lost && p->round && p->round->claim_count > 0))
        return q;
    *is_lost = false;
    return reader_next(reader, progress);
}

/* Returns false if the reader has nothing. Otherwise the pop has been passed on, and may be gone. */
static bool take_ready(struct pop *p, const struct binding *b, struct reader *reader)
{
    struct light_progress progress;
    bool is_lost = p->attempt_id != 0 && !p->has_waited, has_room = true;
    for (const struct light_queue *q; has_room && (q = next_queue(p, reader, &is_lost, &progress));) {
        const struct lite_delivery *first = lite_delivery_at(progress.lease, progress.offset);
        /* A last attempt gets a pop of its own, so that it does not fail because of another lite topic's message. */
        bool is_alone = !is_lost && is_running_out(p, b, first, 1);
        if (is_alone && p->round && p->round->claim_count > 0) {
            reader_put_back(reader, q);
            break;
        }
        /* A renewal that is applied first cancels a delivery, but not a dead letter. */
        if (!is_lost && is_running_out(p, b, first, 0) &&
            lite_is_being_renewed(p->lite, (struct claim_key){q->id, (uintptr_t)b->group}))
            continue;
        struct claim *c = claim(p, b, q);
        if (!c)
            continue;
        if (is_lost && attempt_id_may_repeat(progress.lease->attempt_id)) {
            has_room = plan_repetition(p, c, q, &progress);
        } else if (p->round->claim_count == 1 && is_running_out(p, b, first, 0)) {
            bury(p, c, q, &progress);
            return true;
        } else {
            has_room = plan_take(p, b, c, q, &progress) && !is_alone;
        }
    }
    if (!p->round || p->round->claim_count == 0)
        return false;
    propose_takes(p);
    return true;
}

/* ---- waiting ---- */

static void wait_for_messages(struct pop *p, const struct reader *reader)
{
    free(p->round);
    p->round = NULL;
    p->has_waited = true;
    int rc = loop_now_ms(p->f->loop) < p->held.until_ms ? reader_hold(reader, &p->held) : ERR_TIMEOUT;
    if (rc == ERR_TIMEOUT)
        respond(p, POP_NOTHING, NULL);
    else if (rc == ERR_BUSY)
        respond(p, POP_TOO_MANY_WAIT, NULL);
    if (rc)
        end(p);
}

static void run(struct pop *p)
{
    const struct front *f = p->f;
    const struct reply_to *to = &p->request->reply;
    struct binding b;
    free(p->round);
    p->round = NULL;
    if (f->stopped || !gate_can_read(f->gate) || !gate_can_write(f->gate)) {
        gate_again(p->request);
        pop_free(p);
        return;
    }
    if (!target_find_binding(f, to, str_of(p->group), str_of(p->topic), &b) ||
        !target_may_consume(f, to, &b) || !admission_allows_still(f->admission, p->request)) {
        end(p);
        return;
    }
    if (p->held.has_left) {
        respond(p, POP_NOTHING, NULL);
        end(p);
        return;
    }
    p->topic_uid = b.topic->uid;
    struct reader *reader = readers_get(p->lite->readers, &b, str_of(p->client));
    if (!reader) {
        respond(p, POP_TOO_MANY_LITE_CONSUMERS, NULL);
        end(p);
    } else if (!take_ready(p, &b, reader)) {
        wait_for_messages(p, reader);
    }
}

static void on_wake(struct held *w, enum hold_end why)
{
    struct pop *p = (struct pop *)w;
    if (why == HOLD_NEWS) {
        run(p);
        return;
    }
    if (why == HOLD_TIME_IS_UP)
        respond(p, POP_NOTHING, NULL);
    end(p);
}

/* Returns false if the request was refused. */
static bool read_pop(const struct request *req, const struct pop_request *request, struct pop *p)
{
    int64_t count = request->count_max, invisible_ms = request->invisible_ms;
    p->count_max = (uint32_t)count;
    p->invisible_ms = (uint32_t)invisible_ms;
    p->attempts_max = request->max_attempts;
    p->is_one_per_key = request->is_one_per_key;
    p->attempt_id = attempt_id_of(request->attempt_id);
    p->done = request->done;
    if (count < 1 || count > LITE_POP_MAX)
        reply_code(&req->reply, RC_INVALID_PARAMETER, "maxMsgNum must be 1 to %u", LITE_POP_MAX);
    else if (invisible_ms < 1 || invisible_ms > POP_INVISIBLE_MAX_MS)
        reply_code(&req->reply, RC_INVALID_PARAMETER, "invisibleTime must be 1 to %u ms",
                   POP_INVISIBLE_MAX_MS);
    else if (!str_copy(request->group, p->group, sizeof p->group) ||
             !str_copy(request->topic, p->topic, sizeof p->topic) ||
             !client_id_shorten(request->client_id, p->client))
        reply_code(&req->reply, RC_INVALID_PARAMETER,
                   "consumerGroup, topic or clientId is missing or too long");
    else
        return true;
    return false;
}

void lite_pop_start(struct lite *lite, struct request *req, const struct pop_request *request)
{
    const struct front *f = lite->f;
    struct pop *p = mem_new(1, sizeof *p);
    if (!read_pop(req, request, p)) {
        free(p);
        return;
    }
    reader_tracker_on_topic(lite->reader_tracker, str_of(p->group), state_topic(f->state, str_of(p->topic)),
                            STR(""));
    p->f = f;
    p->lite = lite;
    p->request = gate_keep(req);
    /* The poll time counts from the request's arrival, also if it has started over since. */
    int64_t poll_ms = request->poll_ms;
    p->held = (struct held){
        .wake = on_wake,
        .until_ms = poll_ms > 0 ? p->request->began_us / 1000 + MIN((uint64_t)poll_ms, HOLD_LONGEST_MS) : 0,
        .handle = p->request->handle,
        .bytes = sizeof *p + req->frame.len};
    hold_note_member(lite->hold, &p->held, (struct hold_member){str_of(p->group), str_of(p->client), 0});
    run(p);
}
