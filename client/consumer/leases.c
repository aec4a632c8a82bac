/*
 * leases.c - renews the leases of a shared consumer, and ends each with one last request. See shared.h.
 *
 * A renewal keeps the receipt handle, so it can be sent again after a leader change. The last request waits for a
 * renewal in flight, which would otherwise overwrite a retry's delay. Acknowledgements travel in batches. The broker
 * only counts the handles that it refuses in a batch, so such a batch is repeated one message at a time.
 */
#include <stdlib.h>
#include <sys/param.h>

#include "client/consumer/shared.h"
#include "client/message/message.h"
#include "client/state/soon.h"
#include "common/base/mem.h"
#include "common/protocol/pop.h"

#define BATCHES_MAX      4u    /* It limits a source's batches in flight; later acknowledgements gather. */
#define REQUEST_MIN_MS   5000u /* A request is tried until its lease ends, but at least so long. */
#define RENEW_AGAIN_MS   1000u /* A renewal that failed is sent again after at most so long. */
#define ORDERLY_RETRY_MS 1000u /* This is the usual delay of an orderly consumer, whose key waits. */

enum lease_state {
    LEASE_HELD,      /* The message is in the handout. Its requests are renewals. */
    LEASE_ACK,       /* It is acknowledged in a batch. */
    LEASE_ACK_ALONE, /* It is acknowledged by a request of its own. */
    LEASE_RETRY,     /* It comes again after item.delay_ms. */
    LEASE_BACK_OFF,  /* It comes again as the group's retry policy says. */
    LEASE_RELEASE,   /* The program has not seen it, so it comes again at once and no attempt is counted. */
};

struct lease {
    struct item item; /* This must be the first member. */
    enum lease_state state;
    bool renewing;     /* A renewal is in flight. */
    bool lost;         /* The broker has refused a renewal for good. */
    bool is_overtaken; /* The broker has delivered a later message of its key. */
    uint64_t pop_time_ms;
    uint64_t renew_ms, until_ms; /* These are on the loop's clock. */
    uint64_t number;             /* This is its place among the finished deliveries, from 1; else it is 0. */
};

struct lease_call {
    struct call call; /* This must be the first member. */
    struct pop_source *source;
    uint64_t sent_ms;
    TAILQ_ENTRY(lease_call) link;
    uint32_t count;
    struct lease *leases[];
};

static uint64_t now_of(const struct pop_source *s)
{
    return loop_now_ms(s->consumer->client->loop);
}

static uint32_t invisible_ms_of(const struct pop_source *s)
{
    return s->consumer->client->options.invisible_ms;
}

void source_wake(struct pop_source *s)
{
    if (!s->woken)
        timer_start(&s->timer, 0);
    s->woken = true;
}

/* ---- the life of a lease ---- */

static void set_term(const struct pop_source *s, struct lease *l, uint64_t sent_ms)
{
    l->renew_ms = sent_ms + invisible_ms_of(s) / 2;
    l->until_ms = sent_ms + invisible_ms_of(s);
}

static void make_due(struct pop_source *s, struct lease *l, enum lease_state state)
{
    TAILQ_REMOVE(&s->held, &l->item, link);
    s->held_count--;
    l->state = state;
    s->due_acks += state == LEASE_ACK;
    s->due_singles += state != LEASE_ACK;
    TAILQ_INSERT_TAIL(&s->due, &l->item, link);
    source_wake(s);
}

/* The broker goes on with a key only when its earlier messages are finished there. So if the program still has one, an
 * operator may have skipped it. A renewal finds that out. */
static void check_earlier_of_key(struct pop_source *s, const struct lmq_message *m)
{
    struct lease *earlier = (struct lease *)tray_out_of_key(&s->tray, m);
    if (!earlier || earlier->item.message->queue_id != m->queue_id ||
        earlier->item.message->queue_offset >= m->queue_offset)
        return;
    earlier->is_overtaken = true;
    earlier->renew_ms = s->renew_ms = 0;
}

void lease_new(struct pop_source *s, struct lmq_message *m, uint64_t pop_time_ms, uint64_t sent_ms,
               struct item_list *fresh)
{
    struct lease *l = mem_new(1, sizeof *l);
    l->item = (struct item){.tray = &s->tray, .message = m, .offset = s->received++};
    l->pop_time_ms = pop_time_ms;
    set_term(s, l, sent_ms);
    if (s->consumer->orderly)
        check_earlier_of_key(s, m);
    s->renew_ms = MIN(s->renew_ms, l->renew_ms);
    s->until_ms = MIN(s->until_ms, l->until_ms);
    s->lease_count++;
    s->lease_bytes += message_bytes(m);
    s->held_count++;
    TAILQ_INSERT_TAIL(&s->held, &l->item, link);
    if (fresh)
        TAILQ_INSERT_TAIL(fresh, &l->item, place);
    else
        make_due(s, l, LEASE_ACK);
}

/* A message is given only while a quarter of its lease is left, so a short handler ends before the lease does. */
static void open_tray(struct pop_source *s)
{
    tray_open(&s->tray, s->until_ms - invisible_ms_of(s) / 4);
}

static void release_all(struct pop_source *s, struct item_list *idle)
{
    struct item *i;
    TAILQ_FOREACH(i, idle, place)
        make_due(s, (struct lease *)i, LEASE_RELEASE);
}

void leases_offer(struct pop_source *s, struct item_list *fresh)
{
    if (s->consumer->closing || s->consumer->paused) {
        release_all(s, fresh);
        return;
    }
    open_tray(s);
    tray_put(&s->tray, fresh);
    consumer_tick_soon(s->consumer);
}

/* Releases the message unless the program has taken it, and the later messages of its key. */
static void withdraw(struct pop_source *s, struct lease *l)
{
    struct item_list idle = TAILQ_HEAD_INITIALIZER(idle);
    tray_withdraw(&l->item, &idle);
    release_all(s, &idle);
}

void lease_finish(struct item *item)
{
    struct lease *l = (struct lease *)item;
    struct pop_source *s = item->tray->source;
    l->number = ++s->consumer->shared.finished;
    s->finished++;
    if (item->outcome == LMQ_CONSUMED) {
        make_due(s, l, LEASE_ACK);
        return;
    }
    if (item->delay_ms == 0 && s->consumer->orderly)
        item->delay_ms = ORDERLY_RETRY_MS;
    make_due(s, l, item->delay_ms > 0 ? LEASE_RETRY : LEASE_BACK_OFF);
    withdraw(s, l); /* The broker delivers the later messages of its key after it. */
}

void leases_give_back(struct pop_source *s, bool all)
{
    struct item_list idle = TAILQ_HEAD_INITIALIZER(idle);
    struct item *i;
    TAILQ_FOREACH(i, &s->held, link)
        tray_withdraw(i, &idle);
    release_all(s, &idle);
    if (!all)
        return;
    tray_take_back(&s->tray, true);
    while ((i = TAILQ_FIRST(&s->held))) {
        i->delay_ms = 0;
        make_due(s, (struct lease *)i, LEASE_RETRY);
    }
}

/* Frees a lease that is in no list. `error` is NULL if the broker has confirmed its last request. */
static void end_lease(struct pop_source *s, struct lease *l, const lmq_error *error)
{
    struct shared_state *shared = &s->consumer->shared;
    if (l->number > 0 && (l->state == LEASE_ACK || l->state == LEASE_ACK_ALONE)) {
        shared->failed_acks += error != NULL;
        if (shared->on_ack)
            shared->on_ack(shared->on_ack_arg, l->item.message, error);
    }
    s->lease_count--;
    s->lease_bytes -= message_bytes(l->item.message);
    lmq_message_free(l->item.message);
    free(l);
}

/* ---- responses ---- */

static bool is_handle_refused(int err, const struct remoting_cmd *answer)
{
    return err == 0 && (answer->code == RC_NO_MESSAGE || answer->code == RC_MESSAGE_ILLEGAL);
}

/* Tells the error callback of a request that failed, and fills in *error, which may be NULL. */
static void report_failure(const struct lease_call *k, const char *what, int err,
                           const struct remoting_cmd *answer, lmq_error *error)
{
    const struct pop_source *s = k->source;
    char why[LMQ_ERROR_TEXT_MAX - 160];
    call_explain(&k->call, err, answer, why, sizeof why);
    lmq_status status = is_handle_refused(err, answer) ? LMQ_NOT_FOUND : client_status_of(err, answer);
    client_trouble(s->consumer->client, status, "%s failed for %.60s at %.60s: %s", what,
                   s->subscription->topic, s->group->name, why);
    (void)client_fail(error, status, "the message may come again: %s", why);
    if (error && err == 0)
        error->answer = answer->code;
}

static void free_call(struct lease_call *k)
{
    TAILQ_REMOVE(&k->source->calls, k, link);
    source_wake(k->source);
    free(k);
}

static void on_renewed(struct call *call, int err, const struct remoting_cmd *answer)
{
    struct lease_call *k = (struct lease_call *)call;
    struct pop_source *s = k->source;
    struct lease *l = k->leases[0];
    l->renewing = false;
    if (err == 0 && answer->code == RC_SUCCESS) {
        /* If the lease had ended meanwhile, another member may have an earlier message of the key. */
        if (s->consumer->orderly && l->state == LEASE_HELD && now_of(s) >= l->until_ms)
            withdraw(s, l);
        set_term(s, l, k->sent_ms);
    } else {
        report_failure(k, "lease renewal", err, answer, NULL);
        l->lost = is_handle_refused(err, answer);
        l->renew_ms = now_of(s) + MIN(RENEW_AGAIN_MS, invisible_ms_of(s) / 4);
    }
    s->renew_ms = 0; /* The source's times are computed again. */
    free_call(k);
}

static void on_ended(struct call *call, int err, const struct remoting_cmd *answer)
{
    struct lease_call *k = (struct lease_call *)call;
    struct pop_source *s = k->source;
    enum lease_state state = k->leases[0]->state;
    bool is_ack = state == LEASE_ACK || state == LEASE_ACK_ALONE;
    bool confirmed = err == 0 && answer->code == RC_SUCCESS;
    bool repeats = confirmed && state == LEASE_ACK && remoting_i64_or(answer, FIELD_REFUSED, 0) != 0;
    lmq_error error;
    /* A return whose handle is stale has lost nothing: the message is another delivery's by now. */
    bool failed = !confirmed && (is_ack || !is_handle_refused(err, answer));
    if (failed)
        report_failure(k, is_ack ? "acknowledgement" : "return of a message", err, answer, &error);
    s->batches -= state == LEASE_ACK;
    for (uint32_t i = 0; i < k->count; i++) {
        struct lease *l = k->leases[i];
        if (repeats) {
            l->state = LEASE_ACK_ALONE;
            s->due_singles++;
            TAILQ_INSERT_TAIL(&s->due, &l->item, link);
        } else {
            end_lease(s, l, failed ? &error : NULL);
        }
    }
    free_call(k);
}

/* ---- requests ---- */

static struct pop_handle handle_of(const struct pop_source *s, const struct lease *l)
{
    return (struct pop_handle){.broker = str_of(s->group->name),
                               .queue_id = (uint32_t)l->item.message->queue_id,
                               .offset = (uint64_t)l->item.message->queue_offset,
                               .pop_time_ms = l->pop_time_ms,
                               .invisible_ms = invisible_ms_of(s),
                               .fifo = s->consumer->orderly};
}

static void send_request(struct pop_source *s, struct lease *const *leases, uint32_t count,
                         const struct remoting_out *out, struct str body)
{
    struct lease_call *k = mem_new(1, sizeof *k + count * sizeof(struct lease *));
    ENSURE(remoting_encode(out, body.p, body.len, &k->call.frame) == 0); /* A batch is far below the limit. */
    k->source = s;
    k->sent_ms = now_of(s);
    k->count = count;
    memcpy(k->leases, leases, count * sizeof(struct lease *));
    k->call.deadline_ms = MAX(leases[0]->until_ms, k->sent_ms + REQUEST_MIN_MS);
    k->call.answer_ms = s->consumer->client->options.answer_ms;
    k->call.done = leases[0]->state == LEASE_HELD ? on_renewed : on_ended;
    TAILQ_INSERT_TAIL(&s->calls, k, link);
    line_send(s->group->line, &k->call);
}

/* Sends the request that the state of one lease asks for. */
static void send_single(struct pop_source *s, struct lease *l)
{
    struct pop_handle handle = handle_of(s, l);
    char text[POP_HANDLE_MAX];
    struct remoting_out out;
    wire_about_queue(&out, l->state == LEASE_ACK_ALONE ? ACK_MESSAGE : CHANGE_MESSAGE_INVISIBLETIME,
                     s->consumer->group, s->subscription->topic, handle.queue_id);
    remoting_put_i64(&out, "offset", (int64_t)handle.offset);
    remoting_put_str(&out, "extraInfo", (struct str){text, pop_handle_format(&handle, text)});
    if (l->state == LEASE_HELD) {
        remoting_put_i64(&out, "invisibleTime", invisible_ms_of(s));
        remoting_put_bool(&out, FIELD_KEEP_HANDLE, true);
    } else if (l->state == LEASE_RETRY) {
        remoting_put_i64(&out, "invisibleTime", MIN(l->item.delay_ms, POP_INVISIBLE_MAX_MS));
    } else if (l->state != LEASE_ACK_ALONE) {
        remoting_put_i64(&out, "invisibleTime", 0);
        remoting_put_bool(&out, l->state == LEASE_RELEASE ? FIELD_SUSPEND : FIELD_BACK_OFF, true);
    }
    send_request(s, &l, 1, &out, STR(""));
}

static int compare_arrival(const void *a, const void *b)
{
    int64_t x = (*(struct lease *const *)a)->item.offset, y = (*(struct lease *const *)b)->item.offset;
    return (x > y) - (x < y);
}

static bool is_in_arrival_order(struct lease *const *leases, uint32_t count)
{
    for (uint32_t i = 1; i < count; i++)
        if (leases[i - 1]->item.offset > leases[i]->item.offset)
            return false;
    return true;
}

static void send_batch(struct pop_source *s, struct lease **leases, uint32_t count)
{
    /* In their order of arrival, the handles of a pop and queue are adjacent and ascending. */
    if (!is_in_arrival_order(leases, count))
        qsort(leases, count, sizeof *leases, compare_arrival);
    struct pop_handle *handles = mem_new(count, sizeof *handles);
    for (uint32_t i = 0; i < count; i++)
        handles[i] = handle_of(s, leases[i]);
    struct bld body = bld_of(REMOTING_FRAME_MAX_BYTES);
    pop_batch_write(&body, str_of(s->consumer->group), str_of(s->subscription->topic), handles, count);
    free(handles);
    struct remoting_out out;
    remoting_request(&out, REMOTING_BINARY, BATCH_ACK_MESSAGE, 0, false);
    s->batches++;
    s->due_acks -= count;
    send_request(s, leases, count, &out, buf_str(body.b));
    bld_drop(&body);
}

/* Each batch costs the replicas a commit. While one is in flight, the next is filled, unless FIFO keys wait for it. */
static bool may_send_batch(const struct pop_source *s)
{
    return s->batches == 0 ||
           (s->batches < BATCHES_MAX && (s->consumer->orderly || s->due_acks >= POP_BATCH_ACKS_MAX));
}

/* Sends at most one batch. If more acknowledgements are due, the next turn or response sends them. */
static void send_due(struct pop_source *s)
{
    struct lease *batch[POP_BATCH_ACKS_MAX];
    uint32_t count = 0, room = may_send_batch(s) ? POP_BATCH_ACKS_MAX : 0;
    struct item *next;
    for (struct item *i = TAILQ_FIRST(&s->due); i && (count < room || s->due_singles > 0); i = next) {
        next = TAILQ_NEXT(i, link);
        struct lease *l = (struct lease *)i;
        if (l->renewing || (l->state == LEASE_ACK && count == room))
            continue;
        TAILQ_REMOVE(&s->due, i, link);
        s->due_singles -= l->state != LEASE_ACK;
        if (l->state == LEASE_ACK)
            batch[count++] = l;
        else
            send_single(s, l);
    }
    if (count > 0)
        send_batch(s, batch, count);
    if (count == POP_BATCH_ACKS_MAX)
        source_wake(s);
}

/* Renews the leases that are half over, and lets the tray give messages for as long as all leases last. */
static void renew(struct pop_source *s)
{
    struct item_list idle = TAILQ_HEAD_INITIALIZER(idle);
    s->renew_ms = s->until_ms = UINT64_MAX;
    struct item *i;
    TAILQ_FOREACH(i, &s->held, link) {
        struct lease *l = (struct lease *)i;
        if (l->lost && l->is_overtaken) {
            tray_pass_over(i);
            TAILQ_INSERT_TAIL(&idle, i, place);
            continue;
        }
        if (l->lost) {
            tray_withdraw(i, &idle);
            continue;
        }
        s->until_ms = MIN(s->until_ms, l->until_ms);
        if (l->renewing)
            continue;
        if (l->renew_ms > now_of(s)) {
            s->renew_ms = MIN(s->renew_ms, l->renew_ms);
            continue;
        }
        l->renewing = true;
        send_single(s, l);
    }
    release_all(s, &idle);
    open_tray(s);
}

void leases_send(struct pop_source *s)
{
    if (now_of(s) >= s->renew_ms)
        renew(s);
    send_due(s);
}

static bool is_among_first(const struct lease *l, uint64_t count)
{
    return l->number > 0 && l->number <= count;
}

bool leases_are_pending(const struct pop_source *s, uint64_t count)
{
    const struct item *i;
    TAILQ_FOREACH(i, &s->due, link)
        if (is_among_first((const struct lease *)i, count))
            return true;
    const struct lease_call *k;
    TAILQ_FOREACH(k, &s->calls, link)
        for (uint32_t n = 0; n < k->count; n++)
            if (is_among_first(k->leases[n], count))
                return true;
    return false;
}

void leases_free(struct pop_source *s)
{
    ENSURE(TAILQ_EMPTY(&s->held));
    struct lease_call *next_call;
    for (struct lease_call *k = TAILQ_FIRST(&s->calls); k; k = next_call) {
        next_call = TAILQ_NEXT(k, link);
        line_cancel(s->group->line, &k->call);
        for (uint32_t n = 0; n < k->count && k->call.done == on_ended; n++)
            TAILQ_INSERT_TAIL(&s->due, &k->leases[n]->item, link);
        free(k);
    }
    TAILQ_INIT(&s->calls);
    lmq_error error;
    (void)client_fail(&error, LMQ_CLOSED, "the consumer has closed before the broker answered");
    struct item *i;
    while ((i = TAILQ_FIRST(&s->due))) {
        TAILQ_REMOVE(&s->due, i, link);
        end_lease(s, (struct lease *)i, &error);
    }
}
