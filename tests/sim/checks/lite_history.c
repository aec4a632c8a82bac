/* lite_history.c - follows the subscriptions to lite topics through the log; see lite_history.h. */
#include "tests/sim/checks/lite_history.h"

#include <inttypes.h>

#include "broker/state/base/command.h"
#include "proto/command.pb-c.h"

struct subscription {
    bool is_on;
    uint64_t changed_us;
};

struct lite_history {
    struct world *w;
    struct topic_history *topic;
    enum lite_model model;
    struct subscription subscriptions[LITE_CONSUMERS][TOPIC_KEYS];
};

static uint32_t number_of(const char *name, uint32_t count)
{
    uint32_t number = (uint32_t)(name[0] - '0');
    ENSURE(number < count && name[1] == '\0');
    return number;
}

static void set(struct lite_history *h, uint32_t consumer, uint32_t key, bool is_on)
{
    struct subscription *s = &h->subscriptions[consumer][key];
    if (s->is_on == is_on)
        return;
    *s = (struct subscription){is_on, h->w->now_us};
    world_note(h->w, "consumer %u %s lite topic %u", consumer, is_on ? "subscribes to" : "leaves", key);
}

static void subscribe(struct lite_history *h, uint32_t consumer, uint32_t key, bool takes_over)
{
    for (uint32_t other = 0; h->model == LITE_EXCLUSIVE && other < LITE_CONSUMERS; other++) {
        if (other == consumer || !h->subscriptions[other][key].is_on)
            continue;
        if (!takes_over)
            return;
        set(h, other, key, false);
        h->w->count.lite_takeovers++;
    }
    set(h, consumer, key, true);
}

static void on_apply(void *self, struct replica *r, const struct dl_entry *e)
{
    struct lite_history *h = self;
    (void)r;
    if (e->kind != CMD_LITE_SUBSCRIBE || h->model == LITE_WILDCARD)
        return;
    Ledgermq__Command__LiteSubscribe *change =
        ledgermq__command__lite_subscribe__unpack(NULL, dl_entry_body_len(e), dl_entry_body(e));
    ENSURE(change);
    if (strcmp(change->group, topic_history_name(h->topic)) == 0) {
        uint32_t consumer = number_of(change->client, LITE_CONSUMERS);
        if (change->removes_all)
            world_fail(h->w, "B31: lite consumer %u loses its subscriptions, although it pops", consumer);
        for (size_t i = 0; i < change->n_remove; i++)
            set(h, consumer, number_of(change->remove[i], TOPIC_KEYS), false);
        for (size_t i = 0; i < change->n_add; i++)
            subscribe(h, consumer, number_of(change->add[i], TOPIC_KEYS), change->takes_over);
    }
    ledgermq__command__lite_subscribe__free_unpacked(change, NULL);
}

/* Returns true if the subscription has been in this state at some time since then. */
static bool has_been(const struct lite_history *h, uint32_t consumer, uint32_t key, bool is_on,
                     uint64_t since_us)
{
    const struct subscription *s = &h->subscriptions[consumer][key];
    return s->is_on == is_on || s->changed_us >= since_us;
}

void lite_history_confirmed(struct lite_history *h, uint32_t consumer, uint32_t key, bool subscribes,
                            uint64_t sent_us)
{
    if (!has_been(h, consumer, key, subscribes, sent_us))
        world_fail(h->w, "B31: consumer %u's change for lite topic %u is confirmed, and has had no effect",
                   consumer, key);
    h->w->count.lite_subscriptions++;
}

bool lite_history_subscribes(const struct lite_history *h, uint32_t consumer, uint32_t key)
{
    return h->subscriptions[consumer][key].is_on;
}

static void check_offset(struct lite_history *h, const struct topic_message *m, uint64_t offset)
{
    uint64_t kept = 0, all = 0;
    for (uint64_t number = 0; number < topic_history_count(h->topic); number++) {
        const struct topic_message *before = topic_history_at(h->topic, number);
        if (!topic_history_precedes(before, m))
            continue;
        all++;
        kept += !topic_history_is_deleted(h->topic, before);
    }
    if (offset < kept || offset > all)
        world_fail(h->w,
                   "B32: message %" PRIu64 " has offset %" PRIu64 " in lite topic %u, behind %" PRIu64
                   " messages, of which %" PRIu64 " are kept",
                   m->number, offset, m->key, all, kept);
    h->w->count.lite_popped_anew += offset < all;
}

void lite_history_received(struct lite_history *h, uint32_t consumer, const struct topic_message *m,
                           uint64_t offset, uint64_t sent_us)
{
    if (h->model != LITE_WILDCARD && !has_been(h, consumer, m->key, true, sent_us))
        world_fail(h->w, "B31: consumer %u gets message %" PRIu64 " of lite topic %u without a subscription",
                   consumer, m->number, m->key);
    check_offset(h, m, offset);
    h->w->count.lite_popped++;
}

struct lite_history *lite_history_new(struct world *w, struct topic_history *topic, enum lite_model model)
{
    static const struct monitor_ops ops = {.on_apply = on_apply};
    struct lite_history *h = monitor_new(w, &ops, sizeof *h);
    *h = (struct lite_history){.w = w, .topic = topic, .model = model};
    return h;
}
