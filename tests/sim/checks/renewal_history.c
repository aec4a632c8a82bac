/* renewal_history.c - samples who can reach whom, and extends the leases by that; see renewal_history.h. */
#include "tests/sim/checks/renewal_history.h"

#include <sys/param.h>

#include "tests/sim/checks/roster.h"
#include "tests/sim/replica/replica.h"
#include "tests/sim/world/network.h"
#include "tests/sim/world/ring.h"

#define SAMPLE_US (500 * MS)
#define LEASE_US  (30 * SECOND - 10 * MS)
/* Within this time a renewal that is due succeeds, even if an earlier one has yet to time out. */
#define SERVED_US (8 * SECOND)
#define PERIOD_US (10 * SECOND) /* A renewal is due so long after the one before. */
/* Within this time a replica that misses a consumer finds it at another. It misses one after QUIET_US. */
#define PRESENT_US (2 * SECOND)
#define QUIET_US   (3 * SECOND)

struct lease {
    uint64_t delivery;
    uint32_t consumer;
    struct replica *replica;
    uint64_t incarnation, granted_us;
    uint64_t renewed_until_us, present_until_us; /* The lease lasts until the earlier one. */
    bool is_needed;
};

struct renewal_history {
    struct world *w;
    struct pop_history *pops;
    struct ring leases;
    /* These arrays are by a replica's id, less 1. A time since which something holds is NEVER if it does not. */
    uint64_t served_since_us[SIM_REPLICAS_MAX];
    dl_index_t last_index[SIM_REPLICAS_MAX]; /* of its log, at the sample before */
    struct consumer_link {
        struct replica *replica; /* It is NULL without a connection. */
        uint64_t connection, incarnation;
        uint64_t present_since_us[SIM_REPLICAS_MAX];
    } consumers[RENEWAL_CONSUMERS];
};

/* ---- samples ---- */

static bool is_awake(const struct replica *r)
{
    return replica_alive(r) && replica_paused_us(r) == 0;
}

static bool can_talk(const struct world *w, const struct replica *a, const struct replica *b)
{
    dl_peer_t x = replica_id(a), y = replica_id(b);
    return is_awake(a) && is_awake(b) &&
           (a == b || (roster_has(w->roster, x) && roster_has(w->roster, y) &&
                       network_is_up(w->network, x, y) && network_is_up(w->network, y, x) &&
                       !network_is_cut(w->network, x, y) && !network_is_cut(w->network, y, x)));
}

static struct dl_node_status status_of(struct replica *r)
{
    struct dl_node_status status = {0};
    if (replica_alive(r))
        dl_node_status(replica_node(r), &status);
    return status;
}

/* Returns true if the replica reaches a leader that has committed all that it had at the sample before. */
static bool is_served(const struct renewal_history *h, struct replica *r)
{
    dl_peer_t id = status_of(r).core.leader;
    if (id == DL_NOBODY || !can_talk(h->w, r, h->w->replica[id - 1]))
        return false;
    struct dl_node_status leader = status_of(h->w->replica[id - 1]);
    return leader.serving && !leader.core.transferring && leader.applied >= h->last_index[id - 1];
}

static void note(uint64_t *since_us, bool holds, uint64_t now_us)
{
    *since_us = holds ? MIN(*since_us, now_us) : NEVER;
}

static void take_samples(struct renewal_history *h)
{
    struct world *w = h->w;
    for (uint32_t i = 0; i < w->replicas; i++) {
        note(&h->served_since_us[i], is_served(h, w->replica[i]), w->now_us);
        for (struct consumer_link *c = h->consumers; c < h->consumers + RENEWAL_CONSUMERS; c++)
            note(&c->present_since_us[i],
                 c->replica && replica_incarnation(c->replica) == c->incarnation &&
                     can_talk(w, w->replica[i], c->replica),
                 w->now_us);
    }
    for (uint32_t i = 0; i < w->replicas; i++)
        h->last_index[i] = status_of(w->replica[i]).core.last;
}

static uint64_t end_of(const struct renewal_history *h, const struct lease *l)
{
    return MIN(MIN(l->renewed_until_us, l->present_until_us), l->granted_us + h->w->tune.renew_max_ms * MS);
}

static void extend(struct renewal_history *h, struct lease *l)
{
    uint64_t now_us = h->w->now_us;
    uint32_t i = replica_id(l->replica) - 1;
    l->is_needed = now_us < end_of(h, l) && replica_incarnation(l->replica) == l->incarnation;
    if (!l->is_needed) {
        world_note(h->w, "the lease of delivery %u may end: its replica %s", (unsigned)l->delivery,
                   now_us < end_of(h, l)          ? "has died"
                   : now_us < l->present_until_us ? "lacks a leader"
                                                  : "lacks its consumer");
        return;
    }
    if (h->served_since_us[i] != NEVER && now_us >= h->served_since_us[i] + SERVED_US)
        l->renewed_until_us = MAX(l->renewed_until_us, now_us + LEASE_US - SERVED_US - PERIOD_US);
    uint64_t present_us = h->consumers[l->consumer].present_since_us[i];
    if (present_us != NEVER && now_us >= present_us + PRESENT_US)
        l->present_until_us =
            MAX(l->present_until_us, now_us + RENEWAL_INITIAL_MS * MS - PRESENT_US - QUIET_US);
    if (end_of(h, l) > l->granted_us + RENEWAL_INITIAL_MS * MS)
        pop_history_hold_until(h->pops, l->delivery, end_of(h, l));
}

static void on_time(void *self, uint64_t unused, uint64_t unused_too)
{
    struct renewal_history *h = self;
    (void)unused, (void)unused_too;
    take_samples(h);
    for (uint64_t i = 0; i < h->leases.count; i++)
        if (((struct lease *)ring_at(&h->leases, i))->is_needed)
            extend(h, ring_at(&h->leases, i));
    world_after(h->w, SAMPLE_US, on_time, h, 0, 0);
}

/* ---- what consumers do ---- */

void renewal_history_disconnected(struct renewal_history *h, uint32_t consumer)
{
    struct consumer_link *c = &h->consumers[consumer];
    c->replica = NULL;
    for (uint32_t i = 0; i < SIM_REPLICAS_MAX; i++)
        c->present_since_us[i] = NEVER;
}

void renewal_history_answered(struct renewal_history *h, uint32_t consumer, uint64_t connection,
                              struct replica *r)
{
    struct consumer_link *c = &h->consumers[consumer];
    if (c->replica && c->connection == connection)
        return;
    renewal_history_disconnected(h, consumer);
    c->replica = r;
    c->connection = connection;
    c->incarnation = replica_incarnation(r);
}

void renewal_history_received(struct renewal_history *h, uint32_t consumer, uint64_t delivery,
                              uint64_t sent_us)
{
    const struct consumer_link *c = &h->consumers[consumer];
    struct lease lease = {.delivery = delivery,
                          .consumer = consumer,
                          .replica = c->replica,
                          .incarnation = c->incarnation,
                          .granted_us = sent_us,
                          .renewed_until_us = sent_us + LEASE_US,
                          .present_until_us = sent_us + RENEWAL_INITIAL_MS * MS,
                          .is_needed = true};
    ring_add(&h->leases, &lease, sizeof lease);
}

void renewal_history_finished(struct renewal_history *h, uint64_t delivery)
{
    for (uint64_t i = 0; i < h->leases.count; i++) {
        struct lease *l = ring_at(&h->leases, i);
        if (l->delivery != delivery || !l->is_needed)
            continue;
        l->is_needed = false;
        h->w->count.grpc_outlasted += h->w->now_us > l->granted_us + LEASE_US + 3 * SECOND;
    }
}

void renewal_history_left(struct renewal_history *h, uint32_t consumer)
{
    renewal_history_disconnected(h, consumer);
    for (uint64_t i = 0; i < h->leases.count; i++) {
        struct lease *l = ring_at(&h->leases, i);
        if (l->consumer != consumer)
            continue;
        l->is_needed = false;
        pop_history_give_up(h->pops, l->delivery);
    }
}

static void release(void *self)
{
    ring_release(&((struct renewal_history *)self)->leases);
}

struct renewal_history *renewal_history_new(struct world *w, struct pop_history *pops)
{
    static const struct monitor_ops ops = {.release = release};
    struct renewal_history *h = monitor_new(w, &ops, sizeof *h);
    h->w = w;
    h->pops = pops;
    for (uint32_t i = 0; i < SIM_REPLICAS_MAX; i++)
        h->served_since_us[i] = NEVER;
    for (uint32_t consumer = 0; consumer < RENEWAL_CONSUMERS; consumer++)
        renewal_history_disconnected(h, consumer);
    world_after(w, SAMPLE_US, on_time, h, 0, 0);
    return h;
}
