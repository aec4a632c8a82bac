#include "tests/sim/world/world.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "broker/state/state.h"
#include "common/base/ensure.h"
#include "common/base/mem.h"
#include "tests/lib/chance.h"
#include "tests/sim/checks/expiry.h"
#include "tests/sim/clients/clients.h"
#include "tests/sim/world/stand_in.h"

#define HEAP_MAX          4000000u
#define SAME_TIME_MAX     100000u /* events */
#define ASYNC_FLUSH_EVERY 3u      /* seeds */
#define ARCHIVES_EVERY    5u
#define SITES_EVERY       7u
#define EXPIRES_EVERY     12u
#define EXPIRES_AT        10u /* These seeds have no spool, relay or disasters. */
/* Only a leader that has led for a minute puts off its questions for so long that a producer's return hastens them. */
#define PRODUCERS_AWAY_EVERY 24u
#define PRODUCERS_AWAY_US    (70 * SECOND)

struct event {
    uint64_t at_us, order;
    event_fn fn;
    void *arg;
    uint64_t a, b;
};

struct allocation {
    struct allocation *next;
    max_align_t bytes[];
};

static struct world *entropy_source;

/* Names, serials and nonces would differ between two runs of a seed. */
STAND_IN(rng_entropy);
uint64_t __wrap_rng_entropy(void)
{
    return entropy_source ? rng_next(&entropy_source->rng) : __real_rng_entropy();
}

void world_supply_entropy(struct world *w)
{
    entropy_source = w;
}

static bool earlier(const struct event *x, const struct event *y)
{
    return x->at_us != y->at_us ? x->at_us < y->at_us : x->order < y->order;
}

void world_after(struct world *w, uint64_t delay_us, event_fn fn, void *arg, uint64_t a, uint64_t b)
{
    struct event e = {w->now_us + delay_us, w->next_order++, fn, arg, a, b};
    uint32_t i;
    if (w->heap_count == w->heap_cap) {
        w->heap_cap = w->heap_cap == 0 ? 1024 : w->heap_cap * 2;
        ENSURE(w->heap_cap <= HEAP_MAX);
        w->heap = realloc(w->heap, w->heap_cap * sizeof *w->heap);
        ENSURE(w->heap != NULL);
    }
    for (i = w->heap_count++; i > 0 && earlier(&e, &w->heap[(i - 1) / 2]); i = (i - 1) / 2)
        w->heap[i] = w->heap[(i - 1) / 2];
    w->heap[i] = e;
}

static struct event pop(struct world *w)
{
    struct event top = w->heap[0], last = w->heap[--w->heap_count];
    uint32_t i = 0, child;
    while ((child = 2 * i + 1) < w->heap_count) {
        if (child + 1 < w->heap_count && earlier(&w->heap[child + 1], &w->heap[child]))
            child++;
        if (!earlier(&w->heap[child], &last))
            break;
        w->heap[i] = w->heap[child];
        i = child;
    }
    w->heap[i] = last;
    return top;
}

bool world_step(struct world *w)
{
    struct event e;
    if (w->heap_count == 0 || world_failed(w) || w->heap[0].at_us > w->end_us)
        return false;
    e = pop(w);
    w->same_time = e.at_us == w->now_us ? w->same_time + 1 : 0;
    if (w->same_time > SAME_TIME_MAX)
        world_fail(w, "L1: a loop is busy without waiting for anything");
    w->now_us = e.at_us;
    w->count.events++;
    e.fn(e.arg, e.a, e.b);
    return !world_failed(w);
}

uint64_t world_next_us(const struct world *w)
{
    return w->heap_count > 0 ? w->heap[0].at_us : NEVER;
}

bool world_failed(const struct world *w)
{
    return w->failure[0] != '\0';
}

void world_fail(struct world *w, const char *fmt, ...)
{
    va_list args;
    if (world_failed(w))
        return;
    va_start(args, fmt);
    vsnprintf(w->failure, sizeof w->failure, fmt, args);
    va_end(args);
}

void world_note(struct world *w, const char *fmt, ...)
{
    va_list args;
    if (!w->verbose)
        return;
    printf("%10.6f ", (double)w->now_us / SECOND);
    if (w->cluster)
        printf("%s: ", w->broker);
    va_start(args, fmt);
    vprintf(fmt, args);
    va_end(args);
    putchar('\n');
}

static bool odds(struct rng *r, double p)
{
    return rng_chance(r, p) != 0;
}

static void draw(struct world *w)
{
    struct rng *r = &w->rng;
    struct tunables *t = &w->tune;
    t->replicas = odds(r, 0.75) ? 3 : odds(r, 0.6) ? 5 : 1;
    t->election_min_ms = (uint32_t)rng_between(r, 100, 600);
    t->election_max_ms = t->election_min_ms * 2;
    t->heartbeat_ms = t->election_min_ms / (uint32_t)rng_between(r, 3, 8);
    t->segment_bytes = 65536ull << (odds(r, 0.4) ? 0 : rng_below(r, 4));
    t->cache_bytes = odds(r, 0.3) ? 4096 : 1u << 20;
    t->window_entries = odds(r, 0.2) ? (uint32_t)rng_between(r, 1, 4) : 1024;
    t->window_bytes = odds(r, 0.2) ? 2048 : 1u << 20;
    t->preferred = odds(r, 0.3) ? (dl_peer_t)rng_between(r, 1, t->replicas) : DL_NOBODY;
    t->net_min_us = rng_between(r, 50, 500);
    t->net_max_us = t->net_min_us + (odds(r, 0.2) ? 50 * MS : odds(r, 0.5) ? 5 * MS : 300);
    t->loss = odds(r, 0.4) ? (double)rng_between(r, 1, 20) / 100 : 0;
    t->duplicate = odds(r, 0.3) ? (double)rng_between(r, 1, 20) / 100 : 0;
    t->reorder = odds(r, 0.3) ? (double)rng_between(r, 1, 50) / 100 : 0;
    t->disk_min_us = rng_between(r, 50, 300);
    t->disk_max_us = t->disk_min_us + (odds(r, 0.5) ? 30 * MS : 2 * MS);
    t->disk_slow = odds(r, 0.5) ? (double)rng_between(r, 1, 5) / 100 : 0;
    t->disk_slow_us = rng_between(r, 50 * MS, 800 * MS);
    t->producers = (uint32_t)rng_between(r, 1, 6);
    /* Replicas that push a few entries at a time would never serve so many at once. */
    t->send_window = odds(r, 0.5) || t->window_entries <= 4 ? 1 : (uint32_t)rng_between(r, 2, SIM_WINDOW_MAX);
    t->repeats_window = REPEATS_WINDOW;
    t->wall_speed = 1;
    t->queues = (uint32_t)rng_between(r, 1, 4);
    t->body_max = odds(r, 0.2) ? 9000 : 200;
    t->think_us = rng_between(r, t->body_max > 200 ? 20 * MS : 2 * MS, 60 * MS) * t->send_window;
    t->checkpoint_us = odds(r, 0.6) ? rng_between(r, 1 * MS, 20 * MS) : rng_between(r, 20 * MS, 4 * SECOND);
    t->fault_every_us =
        odds(r, 0.5) ? rng_between(r, 100 * MS, 900 * MS) : rng_between(r, 900 * MS, 5 * SECOND);
    t->crash = odds(r, 0.7);
    t->power = odds(r, 0.6);
    t->mid_write = odds(r, 0.5);
    t->partition = odds(r, 0.6);
    t->one_way = odds(r, 0.4);
    t->pause = odds(r, 0.4);
    t->transfer = odds(r, 0.4);
    t->hang_up = odds(r, 0.4);
    t->disk_hang = odds(r, 0.4);
    t->disk_full = odds(r, 0.4);
    t->disk_loss = odds(r, 0.4);
    t->rot = odds(r, 0.5);
    t->scrub_pause_ms = (uint32_t)rng_between(r, 500, 8000);
    t->trim = odds(r, 0.75);
    t->forget_us = odds(r, 0.5) ? rng_between(r, 20 * MS, 500 * MS) : rng_between(r, 500 * MS, 10 * SECOND);
    t->change_us = odds(r, 0.5) ? rng_between(r, 1 * SECOND, 8 * SECOND) : 0;
    t->forget_all = (double)rng_below(r, 101) / 100;
    t->upgrade_us = odds(r, 0.5) ? rng_below(r, 2 * SECOND) : 0;
    t->follower_reads = odds(r, 0.3);
    t->check_first_ms = (uint32_t)rng_between(r, 1, 2000);
    t->check_interval_ms = (uint32_t)rng_between(r, 100, 1500);
}

static void draw_async_flush(struct world *w)
{
    w->tune.async_flush = true;
    w->tune.sync_ms = (uint32_t)rng_between(&w->rng, 10, 500);
    w->tune.lazy = odds(&w->rng, 0.5) ? 1.0 : 0.8;
}

/* A disk that fills would have expired messages deleted at any hour. */
static void make_expiring(struct tunables *t, uint64_t variant)
{
    t->expires = true;
    t->wall_speed = EXPIRY_SPEED;
    t->disk_full = false;
    t->trim = t->archives = variant % 2 == 1;
    t->wrong_clocks = variant % 3 != 0;
}

static void make_long(struct tunables *t)
{
    t->replicas = 3;
    t->spared = 1;
    t->change_us = 0;
    t->preferred = DL_NOBODY;
    t->segment_bytes = 65536;
    t->window_entries = 1024;
    t->window_bytes = 1u << 20;
    t->net_max_us = t->disk_max_us = 2 * MS;
    t->producers = 4;
    t->send_window = 1;
    t->think_us = 20 * MS;
    t->body_max = 200;
    t->repeats_window = 10000; /* full within minutes */
    t->checkpoint_us = t->forget_us = SECOND;
    t->fault_every_us = 4 * SECOND;
    t->crash = t->power = t->mid_write = t->partition = t->one_way = t->pause = t->transfer = true;
    t->hang_up = t->disk_hang = t->disk_full = t->disk_loss = t->rot = t->trim = true;
}

void world_init(struct world *w, uint64_t seed, bool is_long)
{
    *w = (struct world){.seed = seed, .broker = SIM_BROKER};
    rng_seed(&w->rng, seed);
    draw(w);
    if (is_long)
        make_long(&w->tune);
    else if (seed % ASYNC_FLUSH_EVERY == 0)
        draw_async_flush(w);
    if (!is_long && seed % EXPIRES_EVERY == EXPIRES_AT)
        make_expiring(&w->tune, seed / EXPIRES_EVERY);
    else if (!is_long && seed % ARCHIVES_EVERY == 2)
        w->tune.archives = w->tune.trim = true;
    if (!is_long && seed % SITES_EVERY == 0)
        w->tune.standbys = odds(&w->rng, 0.7) ? 3 : (uint32_t)rng_between(&w->rng, 1, 2);
    if (!is_long && seed % PRODUCERS_AWAY_EVERY == 2)
        w->tune.producers_away_us = PRODUCERS_AWAY_US;
}

/* Groups are small and keep their whole log. Faults are rarer, because a move needs two groups that work. */
void world_init_group(struct world *w, uint64_t seed, struct sim_cluster *cluster, uint32_t group)
{
    static const char *const brokers[SIM_GROUPS_MAX] = {"a", "b", "c"};
    struct tunables *t = &w->tune;
    *w = (struct world){.seed = seed, .cluster = cluster, .group = group, .broker = brokers[group]};
    rng_seed(&w->rng, seed + ((uint64_t)(group + 1) << 48));
    draw(w);
    t->replicas = t->replicas == 3 ? 3 : 1;
    t->preferred = t->preferred <= t->replicas ? t->preferred : DL_NOBODY;
    t->window_entries = 1024;
    t->trim = false;
    t->fault_every_us *= 2;
    t->change_us *= 2;
}

/* Faults that cost a replica its log would add to a disaster, and need an operator. */
void world_add_disasters(struct world *w)
{
    struct tunables *t = &w->tune;
    t->disasters = true;
    t->disk_full = t->disk_loss = t->rot = t->trim = t->archives = false;
    t->change_us = t->producers_away_us = 0;
    t->fault_every_us *= 4;
}

void *world_alloc(struct world *w, size_t bytes)
{
    struct allocation *a = mem_new(1, sizeof *a + bytes);
    a->next = w->allocations;
    w->allocations = a;
    return a->bytes;
}

void world_release(struct world *w)
{
    for (struct allocation *a; (a = w->allocations); free(a))
        w->allocations = a->next;
    free(w->heap);
    entropy_source = NULL;
}
