/*
 * process_queue.c - one queue from the day it is ours to the day it is not. The drawing is in consuming.h. Locks and
 * offsets are asked for in files of their own, which report back to on_event.
 *
 * One pull is under way at a time. Its messages go to the queue's tray at once, where the program takes them, and
 * stay in `pending` until they are consumed; so the offset that may be committed is that of the first one pending.
 * How far the program may be ahead of a message that does not get finished is limited (consumeConcurrentlyMaxSpan,
 * consumeByKeyMaxSpan): after a crash all from that one on come again.
 *
 * A queue that is given up leaves in steps, each of which waits for the one before: the program has nothing of it in
 * its hands (orderly), its callback has returned, it has finished what it has or its time is up (a hand-over), the
 * broker has what was given back, the last offset is committed. [loop]
 */
#include <stdio.h>
#include <stdlib.h>

#include "client/consumer/consuming.h"
#include "client/consumer/once.h"
#include "client/consumer/shared.h"
#include "client/message/message.h"
#include "client/route/directory.h"
#include "client/route/groups.h"
#include "client/route/logical.h"
#include "client/state/soon.h"
#include "common/base/mem.h"
#include "common/protocol/codes.h"

#define PULL_SPARE_MS  5000u
#define REST_FAILED_MS 1000u
#define REST_EMPTY_MS  50u
#define ROUTE_MS       1000u /* Pulls that another group has served ask for the route this often. */

static void after_collect(struct process_queue *pq);
static void leave_on(struct process_queue *pq);

static const struct lmq_options *options_of(const struct process_queue *pq)
{
    return &pq->consumer->client->options;
}

/* ---- messages ---- */

/* Nearly always behind all others. But a topic that was deleted and made again begins at 0. */
static void insert_pending(struct process_queue *pq, struct item *i)
{
    struct item *before = TAILQ_LAST(&pq->pending, item_list);
    while (before && before->offset > i->offset)
        before = TAILQ_PREV(before, item_list, link);
    if (before)
        TAILQ_INSERT_AFTER(&pq->pending, before, i, link);
    else
        TAILQ_INSERT_HEAD(&pq->pending, i, link);
}

/* RocketMQ's brokers do not name the group, but a message has the address of the broker that stored it. */
static struct group *group_that_stores(const struct process_queue *pq, const struct lmq_message *m,
                                       const struct remoting_cmd *answer)
{
    struct lmq_client *c = pq->consumer->client;
    struct str name = remoting_str(answer, FIELD_STORED_BY);
    char address[ADDRESS_MAX];
    uint64_t position;
    if (name.len == 0 && offset_id_parse(str_of(m->offset_id), address, sizeof address, &position) != 0)
        return NULL;
    for (uint32_t i = 0; i < c->group_count; i++)
        if (name.len > 0 ? str_is(name, c->groups[i]->name)
                         : route_has_address(&c->groups[i]->told, str_of(address)))
            return c->groups[i];
    return NULL;
}

static void add_item(struct process_queue *pq, struct lmq_message *m, const struct remoting_cmd *answer,
                     struct item_list *fresh)
{
    struct item *i = mem_new(1, sizeof *i);
    i->skipped = pq->skipped;
    i->stored_by = pq_is_logical(pq) ? group_that_stores(pq, m, answer) : pq->group;
    i->tray = &pq->tray;
    i->message = m;
    i->offset = lmq_message_queue_offset(m);
    insert_pending(pq, i);
    TAILQ_INSERT_TAIL(fresh, i, place);
    pq->item_count++;
    pq->item_bytes += message_bytes(m);
}

/* False: a part of the answer is no message. What stands before it is taken, and the next pull begins with it: to pass
 * over it would lose a message. But one whose body alone is damaged is for the program to judge (lmq_message_is_raw):
 * the broker has it so, and would hold up the queue for ever. */
static bool take_messages(struct process_queue *pq, const struct remoting_cmd *answer)
{
    struct buf *bytes = buf_copy(answer->body.p, answer->body.len);
    struct rd left = rd_of(bytes->data, bytes->len);
    struct item_list fresh = TAILQ_HEAD_INITIALIZER(fresh);
    struct stored s;
    struct err err;
    int rc = 0;
    while (rd_left(&left) > 0 && (rc = stored_next(&left, &s, &err)) == 0) {
        if (pq_is_logical(pq)) {
            s.queue_id = (int32_t)pq->id;
            s.queue_offset =
                wire_logical_offset(s.queue_offset, remoting_i64_or(answer, FIELD_OFFSET_DELTA, 0));
        }
        if (s.damaged)
            client_trouble(pq->consumer->client, LMQ_IO,
                           "damaged body in queue %u of %.60s at %.60s: offset %lld", pq->id,
                           pq->subscription->topic, pq->group->name, (long long)s.queue_offset);
        pq->pulled_end = s.queue_offset + 1;
        if (s.queue_offset >= pq->next)
            pq->next = s.queue_offset + 1;
        if (pq_passes_over(pq, s.queue_offset, s.physical_offset))
            continue;
        /* The broker compares hashes of tags only. */
        if (pq->subscription->all ||
            tags_match(pq->subscription->expression, message_property(s.properties, "TAGS")))
            add_item(pq, message_from_stored(bytes, &s, pq->broker), answer, &fresh);
    }
    if (rc != 0)
        client_trouble(pq->consumer->client, LMQ_IO,
                       "damaged answer for queue %u of %.60s at %.60s: offset %lld: %s", pq->id,
                       pq->subscription->topic, pq->group->name, (long long)pq->next, err.text);
    buf_unref(bytes);
    if (pq->consumer->once)
        once_check(pq, &fresh);
    else
        tray_put(&pq->tray, &fresh);
    consumer_tick_soon(pq->consumer);
    return rc == 0;
}

/* ---- pulling ---- */

/* One message that fails for long must not let the queue run on without end. */
static int64_t span_max(const struct process_queue *pq)
{
    switch (pq->tray.order) {
    case TRAY_CONCURRENT:
        return options_of(pq)->span_max;
    case TRAY_BY_KEY:
        return options_of(pq)->key_span_max;
    default: /* it waits for its first message anyway */
        return INT64_MAX;
    }
}

/* As much waits for the program as may; or half of it, with half = 2. */
static bool is_full(const struct process_queue *pq, uint32_t half)
{
    const struct lmq_options *o = options_of(pq);
    const struct item *first = TAILQ_FIRST(&pq->pending);
    bool too_far = first && pq->next - first->offset - (pq->skipped - first->skipped) >= span_max(pq);
    return too_far || pq->item_count * half >= o->queue_messages_max ||
           pq->item_bytes * half >= o->queue_bytes_max;
}

static void turn_back(struct process_queue *pq, int64_t to)
{
    struct item *i;
    pq->turns_back++;
    pq_forget_finished(pq);
    TAILQ_FOREACH(i, &pq->pending, link)
        i->is_superseded |= i->offset >= to;
}

/* A pull of a logical queue reads one piece. A gap lies before each, and each is in another group's log. */
static void note_piece(struct process_queue *pq, const struct remoting_cmd *answer)
{
    int64_t piece = remoting_i64_or(answer, FIELD_OFFSET_DELTA, -1);
    struct str stored_by = remoting_str(answer, FIELD_STORED_BY);
    if (piece < 0)
        return;
    if (stored_by.len > 0 && !str_is(stored_by, pq->group->name))
        directory_ask_if_older(pq->consumer->client, pq->subscription->topic, ROUTE_MS);
    if (pq->piece >= 0 && piece != pq->piece) {
        pq_forget_finished(pq);
        pq->last_position = 0;
    }
    if (piece >= pq->next && piece > pq->piece) {
        pq->skipped += TAILQ_EMPTY(&pq->pending) || pq->pulled_end > piece ? 0 : piece - pq->pulled_end;
        pq->next = pq->pulled_end = piece;
    }
    pq->piece = piece;
}

static void on_pulled(struct call *call, int err, const struct remoting_cmd *answer)
{
    struct process_queue *pq = (struct process_queue *)call;
    int64_t before = pq->next;
    pq->calling = false;
    pq->suggested = err == 0 ? remoting_i64_or(answer, "suggestWhichBrokerId", 0) : 0;
    if (err != 0 || !wire_is_pulled(answer->code)) {
        pq_complain(pq, call, "pull", err, answer);
        return;
    }
    pq->is_ordinary |= !pq_is_logical(pq);
    pq->stale_answers = 0;
    int64_t next = remoting_i64_or(answer, "nextBeginOffset", pq->next);
    pq->end = remoting_i64_or(answer, "maxOffset", pq->end);
    bool moved = answer->code == RC_PULL_OFFSET_MOVED && next >= 0;
    /* An operator has reset the offset, and the broker's request 220 has not reached us. */
    if (moved && str_is(answer->remark, "OFFSET_RESET")) {
        pq->sent_away = true;
        pq_seek(pq, next);
        return;
    }
    if (moved)
        client_trouble(pq->consumer->client, LMQ_NOT_FOUND,
                       "offset out of range in queue %u of %.60s at %.60s: %lld, goes on at %lld", pq->id,
                       pq->subscription->topic, pq->group->name, (long long)before, (long long)next);
    note_piece(pq, answer);
    if (remoting_i64_or(answer, FIELD_HISTORY, 0) != pq->finished_history)
        pq_forget_finished(pq);
    bool whole = answer->code != RC_SUCCESS || take_messages(pq, answer);
    if (moved && next < before)
        turn_back(pq, next);
    if (whole && (next > pq->next || moved))
        pq->next = next;
    if (!whole)
        pq_rest(pq, REST_FAILED_MS);
    else if (pq->next == before && pq_now_ms(pq) - pq->pulled_ms < REST_EMPTY_MS)
        /* No messages, and the broker answered at once instead of waiting for some. */
        pq_rest(pq, REST_EMPTY_MS);
    else
        pq_go_on(pq);
}

static void pull(struct process_queue *pq)
{
    const struct lmq_options *o = options_of(pq);
    const struct subscription *s = pq->subscription;
    pq->full = is_full(pq, 1);
    if (pq->full || pq->paused)
        return;
    if (pq->sent_away) { /* or a broker that always answers so would be asked without pause */
        pq->sent_away = false;
        pq_rest(pq, REST_EMPTY_MS);
        return;
    }
    /* Who is far behind need not wait for messages, and so notices soon when the follower is silent. */
    uint32_t wait_ms = pq->suggested > 0 ? 0 : o->suspend_ms;
    struct pull_fields f = {.group = pq->consumer->group,
                            .topic = s->topic,
                            .expression = s->expression,
                            .sql = s->sql,
                            .queue_id = pq->id,
                            .max = o->pull_batch,
                            .wait_ms = wait_ms,
                            .offset = pq->next,
                            .version = s->version};
    struct remoting_out out;
    wire_pull(&out, &f);
    if (pq_is_logical(pq))
        remoting_put_bool(&out, FIELD_LOGICAL, true);
    pq->pulled_ms = pq_now_ms(pq);
    pq_send(pq, &out, o->suspend_ms + PULL_SPARE_MS, wait_ms + o->answer_ms, on_pulled);
}

void pq_go_on(struct process_queue *pq)
{
    pq->rest_until_ms = 0;
    if (pq->calling || pq->anew)
        return;
    if (pq->state == PQ_LOCKING)
        pq_lock(pq);
    else if (pq->state == PQ_FINDING)
        pq_find_offset(pq);
    else if (pq->state == PQ_PULLING)
        pull(pq);
}

void pq_tick(struct process_queue *pq, uint64_t now_ms)
{
    if (pq->rest_until_ms != 0 && now_ms >= pq->rest_until_ms)
        pq_go_on(pq);
}

/* ---- beginning anew ---- */

static void forget_items(struct process_queue *pq)
{
    struct item *i;
    tray_take_back(&pq->tray, true);
    while ((i = TAILQ_FIRST(&pq->pending))) {
        retry_forget(i);
        once_forget(i);
        item_free(i);
    }
}

void pq_begin_anew(struct process_queue *pq, int64_t start)
{
    pq->start = start;
    if (start >= 0) /* else it may be on its way already, and what was consumed here counts */
        pq->floor = -1;
    if (pq->state != PQ_PULLING)
        return; /* it has not found an offset yet, or is about to leave */
    if (pq->calling)
        line_cancel(pq->group->line, &pq->call);
    pq->calling = false;
    pq->anew = true;
    tray_take_back(&pq->tray, false);
    after_collect(pq);
}

void pq_seek(struct process_queue *pq, int64_t offset)
{
    pq->turns_back++;
    pq_begin_anew(pq, offset);
}

void pq_drop_skipped(struct process_queue *pq, int64_t position, int64_t store_ms)
{
    struct item *i = pq->state == PQ_PULLING ? TAILQ_FIRST(&pq->pending) : NULL;
    while (i && (i->message->physical_offset != position || i->message->store_ms != store_ms))
        i = TAILQ_NEXT(i, link);
    if (!i)
        return;
    tray_pass_over(i);
    retry_forget(i);
    once_forget(i);
    item_free(i);
    after_collect(pq);
}

static void take_outcome(struct item *i)
{
    i->tray->queue->consumed_ms = pq_now_ms(i->tray->queue);
    if (i->outcome == LMQ_CONSUMED && i->ticket)
        once_consumed(i);
    else if (i->outcome == LMQ_CONSUMED)
        item_free(i);
    else if (pq_is_giving(i->tray->queue))
        retry_item(i, i->delay_ms);
}

static void after_collect(struct process_queue *pq)
{
    /* An orderly queue waits for what is out, because nobody else may work on it meanwhile, and goes on behind it. */
    if (pq->anew && (!pq->consumer->orderly || tray_unsettled(&pq->tray) == 0)) {
        pq->anew = false;
        pq->full = false;
        pq->floor = pq->start < 0 ? pq_committable(pq) : -1; /* with what was out until now */
        forget_items(pq);
        pq->state = PQ_FINDING;
        pq_go_on(pq);
    } else if (pq->full && !is_full(pq, 2)) {
        pq_go_on(pq);
    }
}

/* ---- the program's callback ---- */

/* It may wait for a database, so it runs on the consumer's worker. */
struct telling {
    struct job job; /* first */
    struct process_queue *pq;
    lmq_queue queue;
    bool ours;
};

static void run_telling(struct job *job)
{
    struct telling *t = (struct telling *)job;
    const struct lmq_consumer *c = t->pq->consumer;
    consumer_inside = c;
    c->on_queue(c->on_queue_arg, &t->queue, t->ours);
    consumer_inside = NULL;
}

static void begin_finding(struct process_queue *pq)
{
    pq->state = pq_needs_lock(pq) ? PQ_LOCKING : PQ_FINDING;
    pq_go_on(pq);
}

static void on_told(struct job *job)
{
    struct process_queue *pq = ((struct telling *)job)->pq;
    free(job);
    pq->telling = false;
    if (pq->state == PQ_LEAVING)
        /* What the callback has finished counts; then the queue goes on leaving. */
        queues_collect(pq->consumer);
    else
        begin_finding(pq);
}

static void tell(struct process_queue *pq, bool ours)
{
    struct telling *t = mem_new(1, sizeof *t);
    t->job = (struct job){run_telling, on_told, NULL};
    t->pq = pq;
    t->ours = ours;
    pq_name(pq, &t->queue);
    pq->told = ours;
    pq->telling = worker_submit(pq->consumer->worker, &t->job) == 0;
    if (!pq->telling)
        free(t);
}

/* ---- news from queue_lock.c and queue_offsets.c ---- */

static void on_event(struct process_queue *pq, enum queue_event event)
{
    switch (event) {
    case QUEUE_LOCKED:
        pq->state = PQ_FINDING;
        pq_go_on(pq);
        break;
    case QUEUE_LAPSED:
        queues_collect(pq->consumer);
        /* The other member went on from the group's offset. When the program has gone back, that is not ours. */
        pq_begin_anew(pq, pq_turns_back(pq) ? pq_committable(pq) : -1);
        break;
    case QUEUE_REFUSED: /* another member has the queue by now */
        pq_drop(pq);
        break;
    case QUEUE_FOUND:
        pq->state = PQ_PULLING;
        pq_go_on(pq);
        break;
    case QUEUE_COMMITTED:
        if (pq->state == PQ_LEAVING)
            leave_on(pq);
        else
            wishes_look(&pq->consumer->wishes);
        break;
    case QUEUE_ANSWERED:
        if (pq->state == PQ_LEAVING)
            leave_on(pq);
        else
            after_collect(pq); /* there may be room now */
        break;
    }
}

/* ---- life ---- */

static enum tray_order order_of(const struct lmq_consumer *c)
{
    if (!c->orderly)
        return TRAY_CONCURRENT;
    return strcmp(c->client->options.order, "KEY") == 0 ? TRAY_BY_KEY : TRAY_BY_QUEUE;
}

void pq_new(struct lmq_consumer *c, struct subscription *s, struct group *g, uint32_t id,
            const char *logical_broker)
{
    struct process_queue *pq = mem_new(1, sizeof *pq);
    pq->on_event = on_event;
    pq->consumer = c;
    pq->subscription = s;
    pq->group = g;
    pq->id = id;
    snprintf(pq->logical_broker, sizeof pq->logical_broker, "%s", logical_broker);
    snprintf(pq->broker, sizeof pq->broker, "%s", pq_is_logical(pq) ? logical_broker : g->name);
    pq->stored = pq->sent = pq->start = pq->floor = pq->end = pq->piece = -1;
    pq->consumed_ms = pq_now_ms(pq);
    pq->paused = c->paused;
    TAILQ_INIT(&pq->pending);
    TAILQ_INIT(&pq->unchecked);
    tray_init(&pq->tray, c->handout, pq, order_of(c));
    tray_pause(&pq->tray, pq->paused);
    if (!pq_needs_lock(pq))
        tray_open(&pq->tray, UINT64_MAX);
    TAILQ_INSERT_TAIL(&c->queues, pq, link);
    if (c->on_queue && !pq_is_retry(pq))
        tell(pq, true);
    if (!pq->telling)
        begin_finding(pq);
}

/* A queue that was never shown to be ordinary may come from an older release's route cache, which has the physical
 * queues of a static topic. Its offsets mean nothing, so it is given up. */
void pq_follow_route(struct process_queue *pq, const struct route *r)
{
    bool becomes_logical = !pq_is_logical(pq);
    if (logical_count(r) == 0 || (becomes_logical && !pq->is_ordinary))
        return;
    const struct route_broker *owner = logical_owner(r, pq->id);
    struct group *g = owner ? group_find(pq->consumer->client, owner->name) : NULL;
    if (!becomes_logical && (!g || g == pq->group))
        return;
    logical_name(r, pq->logical_broker);
    /* The old owner would forward these requests, but it may be shut down next. */
    bool was_locking = pq->locking, goes_on = pq->calling || pq->rest_until_ms != 0;
    if (pq->calling)
        line_cancel(pq->group->line, &pq->call);
    if (pq->locking)
        line_cancel(pq->group->line, &pq->lock_call);
    pq->calling = pq->locking = false;
    pq->suggested = 0;
    pq->group = g ? g : pq->group;
    if (was_locking)
        pq_lock(pq);
    if (goes_on)
        pq_go_on(pq);
}

void pq_drop(struct process_queue *pq)
{
    if (pq->calling)
        line_cancel(pq->group->line, &pq->call);
    pq->calling = false;
    if (pq->state != PQ_PULLING)
        pq->next = pq->floor; /* all that is known, if anything is */
    pq->state = PQ_LEAVING;
    TAILQ_REMOVE(&pq->consumer->queues, pq, link);
    TAILQ_INSERT_TAIL(&pq->consumer->leaving, pq, link);
    tray_take_back(&pq->tray, false);
    leave_on(pq);
}

void pq_hand_over(struct process_queue *pq)
{
    pq->hand_over_ms = pq_now_ms(pq) + options_of(pq)->hand_over_ms;
    consumer_tick_soon(pq->consumer);
    pq_drop(pq);
}

/* When the lock was refused, another member has the queue already, and may be further than we are. */
static bool may_commit(const struct process_queue *pq)
{
    return !pq_needs_lock(pq) || pq->locked_ms != 0;
}

/* The next step, if nothing is in its way. The last one frees `pq`. */
static void leave_on(struct process_queue *pq)
{
    struct lmq_consumer *c = pq->consumer;
    bool in_use = c->orderly && !c->quiet && tray_unsettled(&pq->tray) > 0;
    if (in_use || pq->telling || pq->committing || pq->backs > 0 || once_is_writing(pq))
        return;
    if (pq->told) {
        tell(pq, false);
        if (pq->telling)
            return;
    }
    /* After the callback, since a program may keep its messages until it is told. */
    if (!c->quiet && pq_now_ms(pq) < pq->hand_over_ms && tray_unsettled(&pq->tray) > 0)
        return;
    if (!pq->last_commit && may_commit(pq)) {
        pq->last_commit = true;
        if (pq_commit(pq, true))
            return;
    }
    if (pq_needs_lock(pq))
        pq_unlock(pq);
    forget_items(pq);
    pq_forget_finished(pq);
    TAILQ_REMOVE(&c->leaving, pq, link);
    free(pq);
    consumer_rebalance_soon(c); /* its next owner waits for the news; that may be ourselves */
    wishes_look(&c->wishes);
}

/* ---- what the program has finished ---- */

void queues_collect(struct lmq_consumer *c)
{
    struct item_list finished = TAILQ_HEAD_INITIALIZER(finished);
    struct process_queue *pq, *next;
    struct item *i;
    handout_collect(c->handout, &finished);
    while ((i = TAILQ_FIRST(&finished))) {
        TAILQ_REMOVE(&finished, i, place);
        if (i->tray->queue)
            take_outcome(i);
        else if (i->tray->source)
            lease_finish(i);
        else
            direct_end(c, i->outcome);
    }
    TAILQ_FOREACH(pq, &c->queues, link)
        after_collect(pq);
    for (pq = TAILQ_FIRST(&c->leaving); pq; pq = next) {
        next = TAILQ_NEXT(pq, link);
        leave_on(pq);
    }
}
