/* start_tracker.c - keeps the subscriptions that have no row yet, and who waits for them; see start_tracker.h. */
#include "broker/pipeline/clients/start_tracker.h"

#include <sys/param.h>

#include "broker/pipeline/clients/clients.h"
#include "broker/pipeline/request/gate.h"
#include "broker/state/light/config.h"
#include "broker/state/readers/reader_start.h"
#include "common/base/mem.h"
#include "common/protocol/codes.h"

#define SUBSCRIPTIONS_MAX \
    100000u                 /* Limits the subscriptions in memory. Further ones begin with their rows. */
#define EARLY_MAX   10000u  /* Limits those to topics that do not exist. */
#define WAITERS_MAX 100000u /* Limits the requests that wait. */
#define CHECK_MS    2u      /* While a request waits, the rows are looked at this often. */
#define GIVE_UP_MS  600000u /* A subscription that has no row after this time is forgotten. */

struct new_subscription {
    struct reader_id id;
    uint64_t added_ms; /* loop time */
    uint64_t age_ms;   /* at that time */
    UT_hash_handle hh;
    uint8_t key[];
};

struct start_waiter {
    void (*done)(void *arg);
    void *arg;
    uint64_t since_ms; /* loop time */
    STAILQ_ENTRY(start_waiter) link;
};

struct start_tracker {
    const struct front *f;
    start_note_fn note;
    void *note_arg;
    start_exchange_fn exchange;
    void *exchange_arg;
    struct new_subscription *subscriptions; /* a hash table, the oldest first */
    struct new_subscription *early;         /* Their topics do not exist, and are named in id.light_queue. */
    STAILQ_HEAD(, start_waiter) waiters;
    uint32_t waiter_count;
    struct timer check;
};

static struct new_subscription *find(struct new_subscription *table, const struct reader_id *id)
{
    uint8_t key[READER_KEY_MAX];
    uint32_t len = table ? reader_key(id, key) : 0;
    struct new_subscription *s = NULL;
    if (len > 0)
        HASH_FIND(hh, table, key, len, s);
    return s;
}

static void insert(struct new_subscription **table, const struct reader_id *id, uint64_t now_ms,
                   uint64_t age_ms)
{
    uint8_t key[READER_KEY_MAX];
    uint32_t len = reader_key(id, key);
    if (len == 0)
        return;
    struct new_subscription *s = mem_new(1, sizeof *s + len);
    memcpy(s->key, key, len);
    s->id = reader_id_of_key(s->key);
    s->added_ms = now_ms;
    s->age_ms = age_ms;
    HASH_ADD_KEYPTR(hh, *table, s->key, len, s);
}

static void forget(struct new_subscription **table, struct new_subscription *s)
{
    ENSURE(*table);
    /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): deleting the first item moves the head. */
    HASH_DELETE(hh, *table, s);
    free(s);
}

static uint64_t waited_ms(const struct start_tracker *tracker, const struct new_subscription *s)
{
    return loop_now_ms(tracker->f->loop) - s->added_ms;
}

void start_tracker_add(struct start_tracker *tracker, const struct reader_id *id, uint64_t age_ms)
{
    struct new_subscription *s = find(tracker->subscriptions, id);
    if (s)
        s->age_ms = MAX(s->age_ms, age_ms - MIN(age_ms, waited_ms(tracker, s)));
    else if (reader_start_applies(tracker->f->state, id) &&
             HASH_COUNT(tracker->subscriptions) < SUBSCRIPTIONS_MAX)
        insert(&tracker->subscriptions, id, loop_now_ms(tracker->f->loop), age_ms);
}

bool start_tracker_find_age(const struct start_tracker *tracker, const struct reader_id *id, uint64_t *age_ms)
{
    const struct new_subscription *s = find(tracker->subscriptions, id);
    if (!s || state_reader(tracker->f->state, id))
        return false;
    *age_ms = s->age_ms + waited_ms(tracker, s);
    return true;
}

/* A group that has offsets has a row already, or needs none. */
static bool needs_row(const struct state *state, const struct reader_id *id)
{
    return reader_start_applies(state, id) && !state_reader(state, id) &&
           (id->client.len > 0 ||
            !state_has_offsets(state, id->group, state_topic_by_uid(state, id->topic_uid)));
}

/* ---- topics that do not exist yet ---- */

void start_tracker_expect_topic(struct start_tracker *tracker, struct str topic, struct str group,
                                struct str member)
{
    struct reader_id id = {0, topic, group, member};
    if (state_level(tracker->f->state) >= LEVEL_OWED && !str_starts(topic, RETRY_PREFIX) &&
        HASH_COUNT(tracker->early) < EARLY_MAX && !find(tracker->early, &id))
        insert(&tracker->early, &id, loop_now_ms(tracker->f->loop), 0);
}

static bool is_still_subscribed(const struct front *f, const struct reader_id *early)
{
    const struct client_group *g = clients_group(f->clients, CLIENT_CONSUMER, early->group);
    return g && clients_subscription(g, early->light_queue) &&
           (early->client.len == 0 || clients_member(g, early->client));
}

void start_tracker_on_topics(struct start_tracker *tracker)
{
    const struct front *f = tracker->f;
    for (struct new_subscription *s = tracker->early, *next; s; s = next) {
        next = s->hh.next;
        const struct topic *t = state_topic(f->state, s->id.light_queue);
        bool is_subscribed = is_still_subscribed(f, &s->id);
        struct reader_id id = {t ? t->uid : 0, STR(""), s->id.group, s->id.client};
        /* Lite consumers have rows of another kind, and read from the beginning. */
        if (t && is_subscribed && !lite_is_parent(t) && needs_row(f->state, &id) &&
            tracker->note(tracker->note_arg, &id))
            start_tracker_add(tracker, &id, waited_ms(tracker, s) + START_WAIT_MS);
        if (t || !is_subscribed)
            forget(&tracker->early, s);
    }
}

/* ---- waiting ---- */

bool start_tracker_awaits(const struct start_tracker *tracker, const struct reader_id *id)
{
    const struct new_subscription *s = find(tracker->subscriptions, id);
    return s && waited_ms(tracker, s) < START_WAIT_MS && !state_reader(tracker->f->state, id);
}

bool start_tracker_wait(struct start_tracker *tracker, void (*done)(void *arg), void *arg)
{
    if (tracker->waiter_count >= WAITERS_MAX || tracker->f->stopped)
        return false;
    struct start_waiter *w = mem_new(1, sizeof *w);
    *w = (struct start_waiter){.done = done, .arg = arg, .since_ms = loop_now_ms(tracker->f->loop)};
    STAILQ_INSERT_TAIL(&tracker->waiters, w, link);
    if (tracker->waiter_count++ == 0)
        timer_start(&tracker->check, CHECK_MS);
    return true;
}

static void start_over(void *request)
{
    gate_again(request);
}

bool start_tracker_holds(struct start_tracker *tracker, const struct request *req, const struct reader_id *id)
{
    const struct state *state = tracker->f->state;
    if (start_tracker_awaits(tracker, id) && start_tracker_wait(tracker, start_over, req->kept)) {
        (void)gate_keep(req);
        return true;
    }
    const struct known_reader *row = state_reader(state, id);
    return tracker->exchange &&
           (row ? reader_start_is_unshared(state, row) : reader_start_applies(state, id)) &&
           tracker->exchange(tracker->exchange_arg, id, req);
}

void start_tracker_share(struct start_tracker *tracker, const struct known_reader *row)
{
    if (tracker->exchange && reader_start_is_unshared(tracker->f->state, row))
        (void)tracker->exchange(tracker->exchange_arg, &row->id, NULL);
}

/* Returns when the oldest subscription that is still awaited was added, or UINT64_MAX. It stops there unless
 * `checks_all` is set. */
static uint64_t forget_recorded(struct start_tracker *tracker, bool checks_all)
{
    const struct state *state = tracker->f->state;
    uint64_t oldest_ms = UINT64_MAX;
    for (struct new_subscription *s = tracker->subscriptions, *next;
         s && (checks_all || oldest_ms == UINT64_MAX); s = next) {
        next = s->hh.next;
        bool is_awaited = waited_ms(tracker, s) < START_WAIT_MS;
        if (!is_awaited && !checks_all)
            continue;
        const struct known_reader *row = state_reader(state, &s->id);
        if (row)
            start_tracker_share(tracker, row);
        if (!needs_row(state, &s->id))
            forget(&tracker->subscriptions, s);
        else if (is_awaited)
            oldest_ms = MIN(oldest_ms, s->added_ms);
    }
    return oldest_ms;
}

static void end_waits(struct start_tracker *tracker, bool checks_all)
{
    uint64_t oldest_ms = tracker->f->stopped ? UINT64_MAX : forget_recorded(tracker, checks_all);
    for (struct start_waiter *w; (w = STAILQ_FIRST(&tracker->waiters)) && w->since_ms < oldest_ms;) {
        STAILQ_REMOVE_HEAD(&tracker->waiters, link);
        tracker->waiter_count--;
        w->done(w->arg);
        free(w);
    }
    if (tracker->waiter_count > 0)
        timer_start(&tracker->check, CHECK_MS);
}

static void on_check(void *arg)
{
    end_waits(arg, false);
}

void start_tracker_check(struct start_tracker *tracker)
{
    end_waits(tracker, true);
}

void start_tracker_repeat(struct start_tracker *tracker)
{
    start_tracker_on_topics(tracker);
    start_tracker_check(tracker);
    for (struct new_subscription *s = tracker->subscriptions, *next; s; s = next) {
        next = s->hh.next; /* NOLINT(clang-analyzer-unix.Malloc): HASH_DELETE moves the head. */
        if (waited_ms(tracker, s) >= GIVE_UP_MS || !tracker->note(tracker->note_arg, &s->id))
            forget(&tracker->subscriptions, s);
    }
}

/* ---- creating and freeing ---- */

struct start_tracker *start_tracker_new(const struct front *f, start_note_fn note, void *arg)
{
    struct start_tracker *tracker = mem_new(1, sizeof *tracker);
    tracker->f = f;
    tracker->note = note;
    tracker->note_arg = arg;
    STAILQ_INIT(&tracker->waiters);
    timer_init(&tracker->check, f->loop, on_check, tracker);
    return tracker;
}

void start_tracker_set_exchange(struct start_tracker *tracker, start_exchange_fn exchange, void *arg)
{
    tracker->exchange = exchange;
    tracker->exchange_arg = arg;
}

void start_tracker_free(struct start_tracker *tracker)
{
    ENSURE(tracker->waiter_count == 0);
    timer_release(&tracker->check);
    HASH_FREE_ALL(tracker->subscriptions);
    HASH_FREE_ALL(tracker->early);
    free(tracker);
}
