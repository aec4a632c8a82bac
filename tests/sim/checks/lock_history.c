/* lock_history.c - keeps who surely holds each lock, and who may; see lock_history.h. */
#include "tests/sim/checks/lock_history.h"

#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>

#include "broker/state/base/command.h"
#include "proto/command.pb-c.h"
#include "tests/sim/world/ring.h"

#define CLOCKS_US ((SIM_AHEAD_MS + 2) * MS)

/* A request for a lock that has reached the log. Whether it was granted is not looked at. */
struct lock_request {
    uint64_t client;
    uint32_t queue;
    uint64_t ends_us; /* Then it has expired or was unlocked, at the latest. */
};

struct lock_history {
    struct world *w;
    struct topic_history *topic;
    struct holder {
        uint64_t client, until_us;
    } holders[TOPIC_QUEUES_MAX];
    struct ring requests;
};

bool lock_history_holds(const struct lock_history *h, uint64_t client, uint32_t queue)
{
    return h->holders[queue].client == client && h->w->now_us < h->holders[queue].until_us;
}

void lock_history_granted(struct lock_history *h, uint64_t client, uint32_t queue, uint64_t sent_us)
{
    struct holder *holder = &h->holders[queue];
    uint64_t until_us = sent_us + SIM_LOCK_MS * MS - CLOCKS_US;
    if (h->w->now_us >= until_us) /* The response has come too late to be of use. */
        return;
    if (holder->client != client && lock_history_holds(h, holder->client, queue))
        world_fail(h->w,
                   "B36: consumer %" PRIu64 " gets the lock of queue %u, which consumer %" PRIu64 " holds",
                   client, queue, holder->client);
    h->w->count.locks_granted++;
    h->w->count.locks_expired += holder->client != client && holder->until_us > 0;
    *holder = (struct holder){client, until_us};
}

void lock_history_refused(struct lock_history *h, uint64_t client, uint32_t queue, uint64_t sent_us)
{
    h->w->count.locks_refused++;
    for (uint64_t i = h->requests.count; i-- > 0;) {
        const struct lock_request *other = ring_at(&h->requests, i);
        if (other->client != client && other->queue == queue && other->ends_us >= sent_us)
            return;
    }
    world_fail(h->w, "B36: consumer %" PRIu64 " is refused the lock of queue %u, which nobody holds", client,
               queue);
}

void lock_history_unlocks(struct lock_history *h, uint64_t client, uint32_t queue)
{
    if (h->holders[queue].client == client)
        h->holders[queue] = (struct holder){0};
}

void lock_history_consumed(struct lock_history *h, struct str body)
{
    struct topic_message *m = topic_history_find(h->topic, body);
    if (!m || m->finished_us != NEVER)
        return;
    for (uint64_t number = 0; number < topic_history_count(h->topic); number++) {
        const struct topic_message *before = topic_history_at(h->topic, number);
        if (topic_history_precedes(before, m) && before->finished_us == NEVER &&
            !topic_history_is_deleted(h->topic, before))
            world_fail(h->w, "B35: message %" PRIu64 " in queue %u overtakes message %" PRIu64 " in queue %u",
                       m->number, m->queue, number, before->queue);
    }
    m->finished_us = h->w->now_us;
    topic_history_progress(h->topic);
    h->w->count.consumed_in_order++;
}

/* ---- the log, where each request is about one queue ---- */

static void on_lock(struct lock_history *h, const struct dl_entry *e)
{
    Ledgermq__Command__QueuesLock *lock =
        ledgermq__command__queues_lock__unpack(NULL, dl_entry_body_len(e), dl_entry_body(e));
    ENSURE(lock && lock->n_queues == 1);
    struct lock_request request = {strtoull(lock->client_id, NULL, 10), lock->queues[0]->queue_id,
                                   h->w->now_us + SIM_LOCK_MS * MS + CLOCKS_US};
    ring_add(&h->requests, &request, sizeof request);
    ledgermq__command__queues_lock__free_unpacked(lock, NULL);
}

static void on_unlock(struct lock_history *h, const struct dl_entry *e)
{
    Ledgermq__Command__QueuesUnlock *unlock =
        ledgermq__command__queues_unlock__unpack(NULL, dl_entry_body_len(e), dl_entry_body(e));
    ENSURE(unlock && unlock->n_queues == 1);
    uint64_t client = strtoull(unlock->client_id, NULL, 10);
    for (uint64_t i = h->requests.count; i-- > 0;) {
        struct lock_request *request = ring_at(&h->requests, i);
        if (request->client == client && request->queue == unlock->queues[0]->queue_id)
            request->ends_us = MIN(request->ends_us, h->w->now_us);
    }
    ledgermq__command__queues_unlock__free_unpacked(unlock, NULL);
}

static void on_apply(void *self, struct replica *r, const struct dl_entry *e)
{
    (void)r;
    if (e->kind == CMD_QUEUES_LOCK)
        on_lock(self, e);
    else if (e->kind == CMD_QUEUES_UNLOCK)
        on_unlock(self, e);
}

static void release(void *self)
{
    ring_release(&((struct lock_history *)self)->requests);
}

struct lock_history *lock_history_new(struct world *w, struct topic_history *topic)
{
    static const struct monitor_ops ops = {.on_apply = on_apply, .release = release};
    struct lock_history *h = monitor_new(w, &ops, sizeof *h);
    *h = (struct lock_history){.w = w, .topic = topic};
    return h;
}
