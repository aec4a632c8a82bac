/*
 * hold.c - see hold.h.
 *
 * Each waiter is in three lists: of its queue, of its client's connection, and of the moment at which its time is up.
 * Moments are slots of TICK_MS on a wheel that is longer than anybody may wait.
 */
#include "broker/messaging/consume/hold.h"

#include "broker/pipeline/clients/client_id.h"
#include "broker/pipeline/context/context.h"
#include "broker/state/base/hash.h"
#include "common/base/log.h"
#include "common/base/mem.h"
#include "common/base/table.h"

#define TICK_MS        100u
#define SLOTS          512u
#define MEMBER_BUCKETS 4096u

LIST_HEAD(held_list, held);

struct held_conn {
    uint64_t id;
    struct held_list list;
    UT_hash_handle hh;
};

struct hold {
    struct loop *loop;
    struct pieces *pieces;
    struct watches *watches;
    struct held_conn *conns; /* with somebody who waits */
    struct held_list slots[SLOTS];
    struct held_list members[MEMBER_BUCKETS];
    uint64_t tick;         /* the slot that is emptied next */
    uint64_t leaving;      /* so many are to be woken because this replica leads no longer */
    uint32_t leaving_slot; /* where the search for those goes on */
    bool ending;           /* or rather because this process ends */
    uint64_t count, bytes;
    struct piecework work; /* wakes one in each piece */
    bool waking;
    bool was_late; /* Those whose time is up alternate with those who have news. */
    struct timer timer;
};

/* ---- connections ---- */

static void conn_join(struct hold *h, struct held *w)
{
    struct held_conn *c;
    HASH_FIND(hh, h->conns, &w->handle.id, sizeof w->handle.id, c);
    if (!c) {
        c = mem_new(1, sizeof *c);
        c->id = w->handle.id;
        HASH_ADD(hh, h->conns, id, sizeof c->id, c);
    }
    LIST_INSERT_HEAD(&c->list, w, of_conn);
    w->conn = c;
}

static void conn_leave(struct hold *h, struct held *w)
{
    struct held_conn *c = w->conn;
    if (!c)
        return;
    LIST_REMOVE(w, of_conn);
    w->conn = NULL;
    if (!LIST_EMPTY(&c->list))
        return;
    HASH_DEL(h->conns, c);
    free(c);
}

/* ---- waiting ---- */

static uint64_t tick_now(const struct hold *h)
{
    return loop_now_ms(h->loop) / TICK_MS;
}

static int add(struct hold *h, struct held *w, struct str topic, uint32_t queue_id,
               const struct watch_filter *only)
{
    if (w->has_left || (h->ending && w->handle.id != 0))
        return ERR_TIMEOUT;
    if (w->handle.id != 0 && !client_handle_is_open(&w->handle))
        return ERR_CLOSED;
    if (h->count >= HOLD_MAX || h->bytes >= HOLD_MAX_BYTES) {
        LOG_WARN_EVERY(10000, "too many pulls to hold", "pulls=%llu bytes=%llu", (unsigned long long)h->count,
                       (unsigned long long)h->bytes);
        return ERR_BUSY;
    }
    if (h->count++ == 0) {
        h->tick = tick_now(h);
        timer_start(&h->timer, TICK_MS);
    }
    w->queue_id = queue_id;
    w->watch_bytes = only ? (uint32_t)watch_bytes(only->filter) : 0;
    h->bytes += w->bytes + w->watch_bytes;
    watches_add(h->watches, &w->watch, topic, queue_id, only);
    LIST_INSERT_HEAD(&h->slots[(w->until_ms / TICK_MS + 1) % SLOTS], w, of_time);
    if (w->handle.id != 0)
        conn_join(h, w);
    return 0;
}

int hold_add(struct hold *h, struct held *w, struct str topic, uint32_t queue_id)
{
    return add(h, w, topic, queue_id, NULL);
}

int hold_add_filtered(struct hold *h, struct held *w, const struct watch_filter *only, uint32_t queue_id,
                      uint64_t end)
{
    w->unmatched_to = end;
    return add(h, w, (struct str){only->topic->name, only->topic->name_len}, queue_id, only);
}

void hold_remove(struct hold *h, struct held *w)
{
    h->count--;
    h->bytes -= w->bytes + w->watch_bytes;
    w->unmatched_to = watch_unmatched_to(&w->watch, w->queue_id, w->unmatched_to);
    watches_remove(h->watches, &w->watch);
    LIST_REMOVE(w, of_time);
    conn_leave(h, w);
}

static void wake(struct hold *h, struct held *w, enum hold_end why)
{
    hold_remove(h, w);
    w->wake(w, why);
}

uint64_t hold_count(const struct hold *h)
{
    return h->count;
}

void hold_watch(struct hold *h, struct watch *w, struct str topic, const struct watch_filter *only)
{
    ENSURE(w->on_due);
    watches_add(h->watches, w, topic, WATCH_ALL_QUEUES, only);
}

void hold_unwatch(struct hold *h, struct watch *w)
{
    watches_remove(h->watches, w);
}

/* ---- members ---- */

/* Keys are never 0. */
static uint64_t group_key(struct str group)
{
    return digest_bytes(DIGEST_SEED, group.p, group.len) | 1;
}

static uint64_t member_key(struct hold_member member)
{
    uint64_t group = group_key(member.group);
    char id[CLIENT_ID_MAX + 1];
    bool has_id = client_id_shorten(member.client_id, id);
    return (has_id ? digest_bytes(group, id, strlen(id)) : digest_u64(group, member.connection)) | 1;
}

static struct held_list *bucket_of(struct hold *h, uint64_t key)
{
    return &h->members[(key >> 32) % MEMBER_BUCKETS];
}

void hold_note_member(struct hold *h, struct held *w, struct hold_member member)
{
    w->member = member_key(member);
    LIST_INSERT_HEAD(bucket_of(h, w->member), w, of_member);
}

void hold_note_subscriber(struct hold *h, struct held *w, struct str group)
{
    w->member = group_key(group);
    LIST_INSERT_HEAD(bucket_of(h, w->member), w, of_member);
}

void hold_on_subscribe(struct hold *h, struct str group)
{
    uint64_t key = group_key(group);
    for (struct held *w = LIST_FIRST(bucket_of(h, key)); w; w = LIST_NEXT(w, of_member)) {
        if (w->member == key && watch_is_added(&w->watch))
            watches_alert_one(&w->watch);
    }
}

void hold_forget_member(struct held *w)
{
    if (w->member != 0)
        LIST_REMOVE(w, of_member);
    w->member = 0;
}

static void end_waits_of(struct hold *h, uint64_t key)
{
    struct held_list own = LIST_HEAD_INITIALIZER(own); /* A wake may free any other waiter. */
    for (struct held *w = LIST_FIRST(bucket_of(h, key)), *next; w; w = next) {
        next = LIST_NEXT(w, of_member);
        if (w->member != key)
            continue;
        LIST_REMOVE(w, of_member);
        LIST_INSERT_HEAD(&own, w, of_member);
    }
    for (struct held *w; (w = LIST_FIRST(&own));) {
        hold_forget_member(w);
        w->has_left = true;
        if (watch_is_added(&w->watch))
            wake(h, w, HOLD_TIME_IS_UP);
    }
}

void hold_on_leave(struct hold *h, struct hold_member member)
{
    end_waits_of(h, member_key(member));
    member.client_id = STR("");
    end_waits_of(h, member_key(member));
}

/* ---- waking ---- */

/* Somebody whose time is up, or NULL. */
static struct held *next_late(struct hold *h)
{
    uint64_t now = tick_now(h);
    for (; h->count > 0 && h->tick <= now; h->tick++) {
        struct held *w = LIST_FIRST(&h->slots[h->tick % SLOTS]);
        if (w)
            return w;
    }
    return NULL;
}

static bool wake_late(struct hold *h)
{
    struct held *w = next_late(h);
    if (w)
        wake(h, w, HOLD_TIME_IS_UP);
    return w != NULL;
}

static bool wake_for_news(struct hold *h)
{
    struct watch *w = watches_next(h->watches);
    if (!w)
        return false;
    if (w->on_due) {
        hold_unwatch(h, w);
        w->on_due(w);
    } else {
        wake(h, (struct held *)((char *)w - offsetof(struct held, watch)), HOLD_NEWS);
    }
    return true;
}

/* Wakes anybody, as long as somebody is to be woken because this replica leads no longer. */
static bool wake_leaving(struct hold *h)
{
    if (h->leaving == 0 || h->count == 0)
        return false;
    h->leaving--;
    while (LIST_EMPTY(&h->slots[h->leaving_slot]))
        h->leaving_slot = (h->leaving_slot + 1) % SLOTS;
    wake(h, LIST_FIRST(&h->slots[h->leaving_slot]), h->ending ? HOLD_TIME_IS_UP : HOLD_NEWS);
    return true;
}

static bool wake_one(void *arg)
{
    struct hold *h = arg;
    h->waking = true;
    h->was_late = !h->was_late && wake_late(h);
    bool has_woken = h->was_late || wake_for_news(h) || wake_late(h) || wake_leaving(h);
    h->waking = false;
    return has_woken;
}

static void wake_some(void *arg)
{
    struct hold *h = arg;
    if (!h->waking && !h->work.waits)
        pieces_start(h->pieces, &h->work);
}

static void on_tick(void *arg)
{
    struct hold *h = arg;
    wake_some(h);
    if (h->count > 0)
        timer_start(&h->timer, TICK_MS);
}

void hold_on_arrival(struct hold *h, struct str topic, uint32_t queue_id)
{
    watches_alert(h->watches, topic, queue_id);
}

void hold_run(struct hold *h)
{
    if (watches_may_be_due(h->watches))
        wake_some(h);
}

void hold_on_not_serving(struct hold *h)
{
    h->leaving = h->count;
    wake_some(h);
}

void hold_end_all(struct hold *h)
{
    h->ending = true;
    hold_on_not_serving(h);
}

static void hold_on_close(void *self, const struct front_event *e)
{
    struct hold *h = self;
    uint64_t handle_id = e->conn_id;
    struct held_conn *c;
    for (;;) {
        HASH_FIND(hh, h->conns, &handle_id, sizeof handle_id, c);
        if (!c)
            return;
        wake(h, LIST_FIRST(&c->list), HOLD_NOBODY_WAITS);
    }
}

/* ---- life ---- */

struct hold *hold_new(struct loop *loop, struct pieces *pieces)
{
    struct hold *h = mem_new(1, sizeof *h);
    h->loop = loop;
    h->pieces = pieces;
    h->work = (struct piecework){.next = wake_one, .arg = h};
    h->watches = watches_new(loop, wake_some, h);
    timer_init(&h->timer, loop, on_tick, h);
    return h;
}

void hold_free(struct hold *h)
{
    pieces_stop(h->pieces, &h->work);
    for (uint32_t i = 0; i < SLOTS; i++) {
        while (!LIST_EMPTY(&h->slots[i]))
            wake(h, LIST_FIRST(&h->slots[i]), HOLD_TIME_IS_UP);
    }
    for (uint32_t i = 0; i < MEMBER_BUCKETS; i++) {
        while (!LIST_EMPTY(&h->members[i]))
            hold_forget_member(LIST_FIRST(&h->members[i]));
    }
    watches_alert_all(h->watches);
    while (wake_for_news(h))
        continue;
    watches_free(h->watches);
    timer_release(&h->timer);
    free(h);
}

static void on_arrival(void *self, const struct front_event *e)
{
    const struct hold *h = self;
    watches_on_messages(h->watches, e->f->state, e->arrival.topic, e->arrival.queue_id);
}

static void on_resume(void *self, const struct front_event *)
{
    hold_run(self);
}

static void on_not_serving(void *self, const struct front_event *)
{
    hold_on_not_serving(self);
}

static void on_cancel(void *self, const struct front_event *)
{
    hold_free(self);
}

const struct module hold_module = {{
    [EVENT_ARRIVAL] = on_arrival,
    [EVENT_RESUME] = on_resume,
    [EVENT_CLOSED] = hold_on_close,
    [EVENT_ENDED_SERVING] = on_not_serving,
    [EVENT_STOPPED] = on_not_serving,
    [EVENT_CANCEL] = on_cancel,
}};
