/* once.c - see once.h. At most one lookup and one write are under way; each takes what has gathered meanwhile. */
#include "client/consumer/once.h"

#include <limits.h>
#include <stdio.h>

#include "client/base/handover.h"
#include "client/base/sized.h"
#include "client/consumer/once_table.h"
#include "client/message/message.h"
#include "client/state/soon.h"
#include "client/telemetry/tally.h"
#include "common/base/clock.h"
#include "common/base/mem.h"
#include "common/base/table.h"
#include "common/protocol/codes.h"
#include "common/protocol/redelivery.h"

#define GATHER_MS      10u    /* a finished key waits so long for others to share a write with ... */
#define GATHER_ENOUGH  256u   /* ... unless there are so many */
#define SWEEP_EVERY_MS 10000u /* expired keys go also while nothing is consumed */
#define REST_FAILED_MS 1000u
#define HELD_KEYS_MAX \
    64u /* sharding keys of a queue that wait for a copy; with more, the whole queue waits */

enum claim_state {
    CLAIM_UNKNOWN,  /* the table has to be asked */
    CLAIM_OPEN,     /* not finished */
    CLAIM_FINISHED, /* and not on disk yet */
    CLAIM_RECORDED
};

/* A key of which there are messages in memory, or which has to be written. */
struct claim {
    UT_hash_handle hh;
    enum claim_state state;
    bool in_trip;              /* a thread reads `key` */
    TAILQ_HEAD(, ticket) line; /* the first pulled first */
    TAILQ_ENTRY(claim) link;   /* UNKNOWN or FINISHED: in the list of its trip */
    size_t len;
    char key[];
};

/* What is known here of one message. */
struct ticket {
    struct item *item;
    /* An operator's delivery has the message's own key in so many bytes of its key. It is 0 for any other. */
    size_t plain_len;
    struct claim *claim; /* NULL: it has no key that fits into the table, and is given as it comes */
    enum { TICKET_UNCHECKED, TICKET_GIVEN, TICKET_DONE } stage; /* DONE: it waits for its key to be on disk */
    TAILQ_ENTRY(ticket) link;
};

/* One job of the worker: it looks up, or writes, the keys of the first claims in `claims`. */
struct trip {
    struct job job; /* first */
    struct once *once;
    int (*call)(struct once_table *t, struct once_batch *b, struct err *err);
    TAILQ_HEAD(, claim) claims;
    struct timer timer; /* begins the next one */
    bool under_way, failing;
    struct once_batch batch;
    struct err err;
};

struct once {
    struct lmq_consumer *consumer;
    struct once_table *table;
    struct worker *worker;
    struct claim *claims; /* by key */
    struct trip lookup, write;
    struct timer look; /* at all queues, since a claim has changed */
    uint64_t finished; /* keys so far; counters.recorded follows it */
    bool looks, stopped;
    lmq_once_counters counters;
};

static struct once *once_of(const struct item *i)
{
    return i->tray->queue->consumer->once;
}

static void look_soon(struct once *o)
{
    if (!o->looks)
        timer_start(&o->look, 0);
    o->looks = true;
}

/* ---- keys ---- */

/* A dead letter lies in a topic of its own, and counts as the message that it was. So does one that is tried again:
 * received.c has seen to that. */
static const char *first_topic(const lmq_message *m)
{
    const char *topic = lmq_message_topic(m), *origin = lmq_message_property(m, PROP_RETRY_TOPIC);
    return str_starts(str_of(topic), DLQ_PREFIX) && origin[0] != '\0' ? origin : topic;
}

/* The sender's id stays with a message. Without one it is known by the place where it was stored first. */
static struct str first_id(const lmq_message *m)
{
    struct str id = message_property(m->props, PROP_UNIQ_KEY),
               origin = message_property(m->props, PROP_ORIGIN_ID);
    return id.len > 0 ? id : origin.len > 0 ? origin : str_of(lmq_message_offset_id(m));
}

/* 0: there is no value, or it is too long. A key is never cut or hashed: two messages that got the same key by that
 * would cost one of them. */
static size_t write_key(char *key, const char *topic, const char *name, struct str value)
{
    size_t len = (size_t)snprintf(key, ONCE_KEY_MAX_BYTES + 1, "%s\1%s\1", topic, name);
    if (value.len == 0 || len + value.len > ONCE_KEY_MAX_BYTES)
        return 0;
    memcpy(key + len, value.p, value.len); /* it may have a NUL in it */
    return len + value.len;
}

static size_t key_of(struct once *o, const lmq_message *m, char *key)
{
    const char *name = o->consumer->once_by;
    bool by_id = strcmp(name, PROP_UNIQ_KEY) == 0;
    size_t len = write_key(key, first_topic(m), name, by_id ? first_id(m) : message_property(m->props, name));
    o->counters.without_key += len == 0;
    return len > 0 ? len : write_key(key, first_topic(m), PROP_UNIQ_KEY, first_id(m));
}

/* An operator's delivery has a key of its own, so that it passes once although the message was finished before.
 * Returns 0 if that key does not fit. */
static size_t extend_key(char *key, size_t len, struct str mark)
{
    if (len == 0 || len + 1 + mark.len > ONCE_KEY_MAX_BYTES)
        return 0;
    key[len] = '\2';
    memcpy(key + len + 1, mark.p, mark.len);
    return len + 1 + mark.len;
}

/* ---- claims ---- */

static struct claim *claim_for(struct once *o, const char *key, size_t len)
{
    struct claim *k;
    HASH_FIND(hh, o->claims, key, len, k);
    if (k)
        return k;
    k = mem_new(1, sizeof *k + len);
    k->len = len;
    memcpy(k->key, key, len);
    TAILQ_INIT(&k->line);
    HASH_ADD_KEYPTR(hh, o->claims, k->key, len, k);
    TAILQ_INSERT_TAIL(&o->lookup.claims, k, link);
    return k;
}

static void claim_free(struct once *o, struct claim *k)
{
    if (k->state == CLAIM_UNKNOWN)
        TAILQ_REMOVE(&o->lookup.claims, k, link);
    HASH_DELETE(hh, o->claims, k);
    free(k);
}

static void claim_free_if_unused(struct once *o, struct claim *k)
{
    if (TAILQ_EMPTY(&k->line) && !k->in_trip && k->state != CLAIM_FINISHED)
        claim_free(o, k);
}

void once_forget(struct item *i)
{
    struct ticket *t = i->ticket;
    if (!t)
        return;
    struct process_queue *pq = i->tray->queue;
    if (t->stage == TICKET_UNCHECKED)
        TAILQ_REMOVE(&pq->unchecked, i, place);
    pq->unrecorded -= t->stage == TICKET_DONE;
    if (t->claim) {
        TAILQ_REMOVE(&t->claim->line, t, link);
        if (!TAILQ_EMPTY(&t->claim->line))
            look_soon(once_of(i));
        claim_free_if_unused(once_of(i), t->claim);
    }
    free(t);
    i->ticket = NULL;
}

/* The message needs no handler any more. The offset passes it when its key is on disk. */
static void settle(struct item *i)
{
    struct ticket *t = i->ticket;
    if (t->claim && t->claim->state == CLAIM_FINISHED) {
        if (t->stage == TICKET_UNCHECKED)
            TAILQ_REMOVE(&i->tray->queue->unchecked, i, place);
        t->stage = TICKET_DONE;
        i->tray->queue->unrecorded++;
    } else {
        once_forget(i);
        item_free(i);
    }
}

/* ---- which messages go on ---- */

/* The sharding keys of messages that wait for a copy: later messages with these keys must not overtake them. */
struct held {
    const char *keys[HELD_KEYS_MAX];
    uint32_t count;
};

static bool is_held(const struct held *held, const struct item *i)
{
    for (uint32_t n = 0; n < held->count; n++)
        if (strcmp(held->keys[n], lmq_message_sharding_key(i->message)) == 0)
            return true;
    return false;
}

/* False: nothing behind this message may go on. */
static bool hold(struct held *held, const struct item *i)
{
    if (i->tray->order != TRAY_BY_KEY)
        return i->tray->order == TRAY_CONCURRENT;
    if (held->count == HELD_KEYS_MAX)
        return false;
    held->keys[held->count++] = lmq_message_sharding_key(i->message);
    return true;
}

static void admit(struct process_queue *pq)
{
    struct item_list admitted = TAILQ_HEAD_INITIALIZER(admitted);
    struct held held = {.count = 0};
    for (struct item *i = TAILQ_FIRST(&pq->unchecked), *next; i; i = next) {
        next = TAILQ_NEXT(i, place);
        const struct claim *k = i->ticket->claim;
        if (k && k->state == CLAIM_UNKNOWN)
            break;
        if (k && k->state != CLAIM_OPEN) {
            pq->consumer->once->counters.duplicates++;
            tally_received(pq->consumer, i, TALLY_DUPLICATE);
            pq->consumed_ms = pq_now_ms(pq);
            settle(i);
        } else if (is_held(&held, i)) {
            continue;
        } else if (!k || TAILQ_FIRST(&k->line) == i->ticket) {
            i->ticket->stage = TICKET_GIVEN;
            TAILQ_REMOVE(&pq->unchecked, i, place);
            TAILQ_INSERT_TAIL(&admitted, i, place);
        } else if (!hold(&held, i)) {
            break;
        }
    }
    if (TAILQ_EMPTY(&admitted))
        return;
    tray_put(&pq->tray, &admitted);
    consumer_tick_soon(pq->consumer);
}

static void on_look(void *arg)
{
    struct once *o = arg;
    struct lmq_consumer *c = o->consumer;
    struct process_queue *pq, *next;
    o->looks = false;
    TAILQ_FOREACH(pq, &c->queues, link) {
        if (pq_is_giving(pq))
            admit(pq);
        pq->on_event(pq, QUEUE_ANSWERED);
    }
    for (pq = TAILQ_FIRST(&c->leaving); pq; pq = next) {
        next = TAILQ_NEXT(pq, link);
        pq->on_event(pq, QUEUE_ANSWERED); /* may free it */
    }
    wishes_look(&c->wishes);
}

/* ---- trips ---- */

static void run_trip(struct job *job)
{
    struct trip *trip = (struct trip *)job;
    trip->batch.now_ms = clock_wall_ms();
    trip->err.code = trip->call(trip->once->table, &trip->batch, &trip->err);
}

static void trip_begin(void *arg)
{
    struct trip *trip = arg;
    struct once_batch *b = &trip->batch;
    if (trip->under_way)
        return;
    b->count = 0;
    for (struct claim *k = TAILQ_FIRST(&trip->claims); k && b->count < ONCE_BATCH_MAX;
         k = TAILQ_NEXT(k, link)) {
        k->in_trip = true;
        b->keys[b->count++] = (struct str){k->key, k->len};
    }
    trip->under_way = true;
    ENSURE(worker_submit(trip->once->worker, &trip->job) == 0); /* it has two jobs at most */
}

/* False: there is no result. What has failed is tried again, with the same claims and those that have come since. */
static bool trip_end(struct trip *trip)
{
    struct once *o = trip->once;
    trip->under_way = false;
    trip->failing = trip->err.code != 0;
    if (o->stopped)
        return false;
    look_soon(o);
    if (trip->failing) {
        client_trouble(o->consumer->client, LMQ_IO, "%s", trip->err.text);
        timer_start(&trip->timer, REST_FAILED_MS);
    }
    return !trip->failing;
}

static struct claim *trip_take(struct trip *trip, enum claim_state state)
{
    struct claim *k = TAILQ_FIRST(&trip->claims);
    TAILQ_REMOVE(&trip->claims, k, link);
    k->state = state;
    return k;
}

/* While keys cannot be written no new message goes to the program: a crash would bring all of them again. */
static void look_up(struct once *o)
{
    if (!TAILQ_EMPTY(&o->lookup.claims) && !o->lookup.failing && !o->write.failing)
        trip_begin(&o->lookup);
}

static void on_looked_up(struct job *job)
{
    struct trip *trip = (struct trip *)job;
    if (!trip_end(trip))
        return;
    for (uint32_t n = 0; n < trip->batch.count; n++) {
        struct claim *k = trip_take(trip, trip->batch.found[n] ? CLAIM_RECORDED : CLAIM_OPEN);
        k->in_trip = false;
        claim_free_if_unused(trip->once, k);
    }
    look_up(trip->once);
}

static void take_recorded(struct once *o, struct claim *k)
{
    for (struct ticket *t = TAILQ_FIRST(&k->line), *next; t; t = next) {
        next = TAILQ_NEXT(t, link);
        if (t->stage == TICKET_DONE)
            settle(t->item);
    }
    k->in_trip = false; /* only now, or it would have been freed with its last message */
    claim_free_if_unused(o, k);
}

static void on_written(struct job *job)
{
    struct trip *trip = (struct trip *)job;
    struct once *o = trip->once;
    const struct once_batch *b = &trip->batch;
    if (!trip_end(trip))
        return;
    for (uint32_t n = 0; n < b->count; n++)
        take_recorded(o, trip_take(trip, CLAIM_RECORDED));
    o->counters.recorded += b->count;
    o->counters.writes += b->count > 0;
    o->counters.evicted += b->evicted;
    o->counters.keys = b->kept;
    if (b->evicted > 0)
        client_trouble(o->consumer->client, LMQ_TOO_LARGE,
                       "the idempotence table of group %.60s is full: its oldest keys go before their time; "
                       "idempotenceMaxMegabytes = %u",
                       o->consumer->group, o->consumer->client->options.once_megabytes);
    uint64_t waiting = o->finished - o->counters.recorded;
    timer_start(&trip->timer, waiting >= GATHER_ENOUGH ? 0
                              : waiting > 0 || b->more ? GATHER_MS
                                                       : SWEEP_EVERY_MS);
    look_up(o);
}

/* ---- messages ---- */

void once_check(struct process_queue *pq, struct item_list *fresh)
{
    struct once *o = pq->consumer->once;
    struct item *i;
    TAILQ_FOREACH(i, fresh, place) {
        char key[ONCE_KEY_MAX_BYTES + 1];
        size_t len = key_of(o, i->message, key);
        struct ticket *t = i->ticket = mem_new(1, sizeof *t);
        t->item = i;
        struct str mark = message_property(i->message->props, PROP_REDELIVERY);
        if (mark.len > 0) {
            t->plain_len = len;
            len = extend_key(key, len, mark);
        }
        t->claim = len > 0 ? claim_for(o, key, len) : NULL;
        if (t->claim)
            TAILQ_INSERT_TAIL(&t->claim->line, t, link);
    }
    TAILQ_CONCAT(&pq->unchecked, fresh, place);
    look_up(o);
    look_soon(o);
}

static void finish_claim(struct once *o, struct claim *k)
{
    k->state = CLAIM_FINISHED;
    TAILQ_INSERT_TAIL(&o->write.claims, k, link);
    uint64_t waiting = ++o->finished - o->counters.recorded;
    if (!o->write.failing && (waiting == 1 || waiting == GATHER_ENOUGH))
        timer_start(&o->write.timer, waiting == 1 ? GATHER_MS : 0);
}

/* After a resent dead letter is consumed, a sender's duplicate of it must not pass. If one is in memory already, that
 * one records the key. */
static void finish_plain_key(struct once *o, const char *key, size_t len)
{
    struct claim *k;
    HASH_FIND(hh, o->claims, key, len, k);
    if (k)
        return;
    k = claim_for(o, key, len);
    TAILQ_REMOVE(&o->lookup.claims, k, link);
    finish_claim(o, k);
}

void once_consumed(struct item *i)
{
    struct once *o = once_of(i);
    struct claim *k = i->ticket->claim;
    if (k) {
        ENSURE(k->state == CLAIM_OPEN);
        if (i->ticket->plain_len > 0)
            finish_plain_key(o, k->key, i->ticket->plain_len);
        finish_claim(o, k);
        if (TAILQ_NEXT(i->ticket, link))
            look_soon(o);
    }
    settle(i);
}

bool once_is_writing(const struct process_queue *pq)
{
    return pq->unrecorded > 0 && !pq->consumer->once->write.failing;
}

/* ---- the program's thread ---- */

lmq_status lmq_consumer_set_once(lmq_consumer *c, const char *property, lmq_error *error)
{
    const struct lmq_options *o = &c->client->options;
    if (c->started)
        return client_fail(error, LMQ_INVALID, "the consumer has started");
    if (c->model == LMQ_SHARED)
        return client_fail(
            error, LMQ_INVALID,
            "a shared consumer has no idempotence table: a repeated message may go to any member");
    if (!property || property[0] == '\0' || strlen(property) >= sizeof c->once_by)
        return client_fail(error, LMQ_INVALID, "the key is a property with a name of 1 to %zu bytes",
                           sizeof c->once_by - 1);
    if (c->model == LMQ_BROADCASTING && o->instance[0] == '\0')
        return client_fail(
            error, LMQ_INVALID,
            "instanceName is empty: a broadcasting consumer needs one for its idempotence table, or "
            "it would miss what another process has finished");
    if (strchr(c->group, '/') || c->group[0] == '.' ||
        (c->model == LMQ_BROADCASTING && strchr(o->instance, '/')))
        return client_fail(error, LMQ_INVALID, "group %.100s, instanceName = %s: no name for a folder",
                           c->group, o->instance);
    strcpy(c->once_by, property);
    return LMQ_OK;
}

static void name_folder(const struct lmq_consumer *c, char *dir, size_t size)
{
    const struct lmq_options *o = &c->client->options;
    const char *home = getenv("HOME");
    bool own = c->model == LMQ_BROADCASTING, usual = o->once_dir[0] == '\0';
    snprintf(dir, size, "%.1000s%s/%s%s%s",
             !usual ? o->once_dir
             : home ? home
                    : ".",
             usual ? "/.ledgermq_once" : "", c->group, own ? "@" : "", own ? o->instance : "");
}

static void trip_init(struct trip *trip, struct once *o, void (*done)(struct job *job))
{
    trip->job = (struct job){run_trip, done, NULL};
    trip->once = o;
    trip->batch.expiry_ms = o->consumer->client->options.once_expiry_s * UINT64_C(1000);
    TAILQ_INIT(&trip->claims);
    timer_init(&trip->timer, o->consumer->client->loop, trip_begin, trip);
}

static void begin(void *arg)
{
    struct once *o = arg;
    o->lookup.call = once_table_find;
    o->write.call = once_table_write;
    trip_init(&o->lookup, o, on_looked_up);
    trip_init(&o->write, o, on_written);
    timer_init(&o->look, o->consumer->client->loop, on_look, o);
    trip_begin(&o->write); /* of nothing: it removes what has expired */
}

lmq_status once_start(struct lmq_consumer *c, lmq_error *error)
{
    char dir[PATH_MAX];
    struct once_table *table;
    struct err err;
    name_folder(c, dir, sizeof dir);
    if (once_table_open(dir, (uint64_t)c->client->options.once_megabytes << 20, &table, &err) != 0)
        return client_fail(error, LMQ_IO, "%s", err.text);
    struct once *o = c->once = mem_new(1, sizeof *o);
    o->consumer = c;
    o->table = table;
    o->worker = worker_new(c->client->loop, "lmq-once", 2); /* a lookup does not wait for a sync */
    client_run(c->client, begin, o);
    return LMQ_OK;
}

struct awaited {
    struct once *once;
    uint64_t finished;
    lmq_status status;
    lmq_error *error;
};

static void note_finished(void *arg)
{
    struct awaited *a = arg;
    a->finished = a->once->finished;
}

static bool is_written_or_fails(const void *arg)
{
    const struct awaited *a = arg;
    return a->once->counters.recorded >= a->finished || a->once->write.failing;
}

static void judge(void *arg)
{
    struct awaited *a = arg;
    if (a->once->counters.recorded < a->finished)
        a->status =
            client_fail(a->error, a->once->write.failing ? LMQ_IO : LMQ_TIMEOUT,
                        "finished keys of group %s are not in its idempotence table yet, so the offsets "
                        "stay before their messages",
                        a->once->consumer->group);
}

lmq_status once_await(struct lmq_consumer *c, uint64_t end_ms, lmq_error *error)
{
    struct awaited a = {.once = c->once, .error = error};
    client_run(c->client, note_finished, &a);
    (void)wishes_wait(c->client, &c->wishes, is_written_or_fails, &a, end_ms);
    client_run(c->client, judge, &a);
    return a.status;
}

static void stop_trips(void *arg)
{
    struct once *o = arg;
    o->stopped = true;
    timer_release(&o->look);
    timer_release(&o->lookup.timer);
    timer_release(&o->write.timer);
}

static void free_claims(void *arg)
{
    struct once *o = arg;
    struct claim *k, *next;
    HASH_ITER(hh, o->claims, k, next)
        claim_free(o, k);
}

void once_stop(struct lmq_consumer *c)
{
    struct once *o = c->once;
    if (!o)
        return;
    (void)once_await(c, UINT64_MAX, NULL); /* a failure has been told as a trouble */
    client_run(c->client, stop_trips, o);
    worker_free(o->worker);
    /* behind the ends of the last trips, which the worker has posted */
    client_run(c->client, free_claims, o);
    once_table_close(o->table);
    free(o);
    c->once = NULL;
}

struct count_call {
    const struct once *once;
    lmq_once_counters *out;
};

static void copy_counters(void *arg)
{
    const struct count_call *k = arg;
    *k->out = k->once->counters;
}

void lmq_consumer_count_once_sized(lmq_consumer *c, lmq_once_counters *out, size_t size)
{
    lmq_once_counters counters = {0};
    if (c->once)
        client_run(c->client, copy_counters, &(struct count_call){c->once, &counters});
    sized_copy(out, size, &counters, sizeof counters);
}
