/* workloads.c - puts each workload together from its clients and checkers; see workloads.h. */
#include "tests/sim/clients/workloads.h"

#include <stdio.h>

#include "tests/lib/chance.h"
#include "tests/sim/clients/dead_letter_reader.h"
#include "tests/sim/clients/grpc_clients.h"
#include "tests/sim/clients/lite_subscribers.h"
#include "tests/sim/clients/orderly_clients.h"
#include "tests/sim/clients/pop_clients.h"
#include "tests/sim/clients/producer.h"
#include "tests/sim/clients/quota_admin.h"
#include "tests/sim/clients/retry_clients.h"

#define PER_SEED 2u
#define SEND_US  (700 * MS)    /* This is a producer's usual mean pause. */
#define STALL_US (15 * SECOND) /* Once all is well, a group usually makes progress at least so often. */
/* These are values of renewMaxTimeMillis: its default, and one for SDKs that do not repeat attempt ids. */
#define RENEW_LONG_MS  10800000u
#define RENEW_SHORT_MS (GRPC_SLOW_MAX_MS + 3000)

struct workload {
    struct world *w;
    struct topic_admin_opts admin;
    struct producer_opts producer;
    uint64_t stall_us;
    /* It starts all but the producer, once topic and group exist. */
    void (*start_clients)(struct workload *load);
    enum lite_model lite_model;
    bool repeats_attempt_ids;
    char group_attributes[96];
};

/* ---- clients ---- */

static void start_pop(struct workload *load)
{
    pop_clients_start(load->w,
                      &(struct pop_clients_opts){.topic = load->producer.topic,
                                                 .route = load->producer.route,
                                                 .fifo = load->admin.is_orderly,
                                                 .by_priority = load->producer.key_use == KEY_IS_PRIORITY});
}

static void start_lite(struct workload *load)
{
    struct lite_history *history = lite_history_new(load->w, load->producer.topic, load->lite_model);
    bool subscribes = load->lite_model != LITE_WILDCARD;
    if (subscribes)
        lite_subscribers_start(load->w, load->admin.name, history);
    pop_clients_start(load->w, &(struct pop_clients_opts){.topic = load->producer.topic,
                                                          .route = load->producer.route,
                                                          .fifo = true,
                                                          .lite = history,
                                                          .changes_subscriptions = subscribes});
}

static void start_grpc(struct workload *load)
{
    struct grpc_clients_opts opts = {.topic = load->producer.topic,
                                     .fifo = load->admin.is_orderly,
                                     .repeats_attempt_ids = load->repeats_attempt_ids};
    if (load->producer.key_use == KEY_IS_LITE_TOPIC)
        opts.lite = lite_history_new(load->w, opts.topic, LITE_WILDCARD);
    grpc_clients_start(load->w, &opts);
}

static void start_orderly(struct workload *load)
{
    orderly_clients_start(load->w, load->producer.topic, load->producer.route);
}

static void start_retries(struct workload *load)
{
    retry_clients_start(load->w, load->producer.topic, load->producer.route);
}

static void start_quota(struct workload *load)
{
    bool limits_bytes = rng_chance(&load->w->rng, 0.5);
    load->producer.quota = quota_history_new(load->w, limits_bytes);
    quota_admin_start(load->w, load->admin.name, limits_bytes);
}

/* ---- the workloads ---- */

/* A change in phases waits only for the groups that have offsets. */
static void use_phases(struct workload *load, bool keeps_order)
{
    load->admin.queues = 2;
    load->admin.resizing = keeps_order ? RESIZES_IN_ORDER : RESIZES_IN_PHASES;
    load->admin.commits_offsets = true;
    load->producer.key_use = KEY_CHOOSES_QUEUE;
}

static void use_lite_topics(struct workload *load, enum lite_model model)
{
    static const char *const attributes[LITE_MODELS] = {"", ",\"+lite.sub.model\":\"Exclusive\"",
                                                        ",\"+lite.sub.wildcard\":\"true\""};
    snprintf(load->group_attributes, sizeof load->group_attributes, "\"+lite.bind.topic\":\"%s\"%s",
             load->admin.name, attributes[model]);
    load->admin.group_attributes = load->group_attributes;
    load->admin.type = "LITE";
    load->producer.key_use = KEY_IS_LITE_TOPIC;
    load->lite_model = model;
}

static void plan_pop(struct workload *load)
{
    load->start_clients = start_pop;
    load->admin.resizing = RESIZES_AT_ONCE;
}

static void plan_fifo(struct workload *load)
{
    plan_pop(load);
    load->admin.is_orderly = true;
}

static void plan_priority(struct workload *load)
{
    load->start_clients = start_pop;
    load->admin.type = "PRIORITY";
    load->producer.key_use = KEY_IS_PRIORITY;
    load->producer.pause_us = SEND_US / 2;
}

static void plan_resize(struct workload *load)
{
    load->start_clients = start_pop;
    load->admin.is_orderly = rng_chance(&load->w->rng, 0.7);
    use_phases(load, load->admin.is_orderly);
}

static void plan_lite(struct workload *load)
{
    load->start_clients = start_lite;
    use_lite_topics(load, (enum lite_model)rng_below(&load->w->rng, LITE_MODELS));
}

static void plan_grpc(struct workload *load)
{
    struct world *w = load->w;
    load->start_clients = start_grpc;
    load->admin.is_orderly = rng_chance(&w->rng, 0.6);
    if (load->admin.is_orderly && rng_chance(&w->rng, 0.5))
        use_lite_topics(load, LITE_WILDCARD);
    else /* A gRPC group without offsets may begin at the end. */
        load->admin.commits_offsets = true;
    load->repeats_attempt_ids = rng_chance(&w->rng, 0.7);
    w->tune.renew_max_ms = load->repeats_attempt_ids ? RENEW_LONG_MS : RENEW_SHORT_MS;
    /* A lost response may be renewed for a minute after its connection has broken, and then has its last lease. */
    load->stall_us = 100 * SECOND;
    /* Retention would mostly delete a message before its first lease is over. */
    w->tune.trim = w->tune.trim && rng_chance(&w->rng, 0.5);
}

static void plan_orderly(struct workload *load)
{
    load->start_clients = start_orderly;
    if (rng_chance(&load->w->rng, 0.7))
        use_phases(load, true);
}

static void plan_retries(struct workload *load)
{
    load->start_clients = start_retries;
    if (rng_chance(&load->w->rng, 0.5))
        use_phases(load, false);
}

static void plan_quota(struct workload *load)
{
    load->start_clients = start_quota;
    load->producer.pause_us = SEND_US / 4;
    load->stall_us = 0; /* Nobody consumes. */
}

/* The group pulls, pops, pops in order or pops all lite topics, and is away for most of the run. */
static void plan_absence(struct workload *load, enum absence absence)
{
    uint64_t way = rng_below(&load->w->rng, 4);
    load->admin.absence = absence;
    load->admin.is_orderly = way == 2;
    load->start_clients = way == 0 ? start_retries : way < 3 ? start_pop : start_lite;
    if (way == 3)
        use_lite_topics(load, LITE_WILDCARD);
    else /* Otherwise its first pop subscribes it. */
        load->admin.commits_offsets = way == 0 || rng_chance(&load->w->rng, 0.5);
}

static void plan_stopped(struct workload *load)
{
    plan_absence(load, ABSENT_AT_TIMES);
}

static void plan_forgotten(struct workload *load)
{
    plan_absence(load, ABSENT_FOR_GOOD);
}

static const struct workload_kind {
    const char *name;
    void (*plan)(struct workload *load);
} kinds[] = {
    {"pop", plan_pop},         {"fifo", plan_fifo},           {"priority", plan_priority},
    {"resize", plan_resize},   {"lite", plan_lite},           {"grpc", plan_grpc},
    {"orderly", plan_orderly}, {"retries", plan_retries},     {"quota", plan_quota},
    {"stopped", plan_stopped}, {"forgotten", plan_forgotten},
};
#define KINDS (sizeof kinds / sizeof kinds[0])

/* ---- starting ---- */

static void on_ready(void *arg)
{
    struct workload *load = arg;
    load->start_clients(load);
    dead_letter_reader_start(load->w, load->producer.topic);
    producer_start(load->w, &load->producer);
}

static void start(struct world *w, const struct workload_kind *kind)
{
    struct workload *load = world_alloc(w, sizeof *load);
    *load = (struct workload){.w = w,
                              .admin = {.name = kind->name, .queues = 3, .on_ready = on_ready, .arg = load},
                              .producer.pause_us = SEND_US,
                              .stall_us = STALL_US};
    kind->plan(load);
    world_note(w, "workload %s: orderly=%d resizing=%d %s", kind->name, load->admin.is_orderly,
               (int)load->admin.resizing, load->group_attributes);
    load->admin.topic = load->producer.topic =
        topic_history_new(w, kind->name, load->stall_us, load->producer.key_use == KEY_IS_LITE_TOPIC);
    load->producer.route = topic_admin_start(w, &load->admin);
}

static const struct workload_kind *find(const char *name)
{
    for (size_t i = 0; i < KINDS; i++)
        if (strcmp(kinds[i].name, name) == 0)
            return &kinds[i];
    return NULL;
}

bool workloads_have(const char *name)
{
    return find(name) != NULL;
}

void workloads_start(struct world *w, const char *only)
{
    if (only) {
        start(w, find(only));
        return;
    }
    for (size_t i = 0, wanted = PER_SEED; i < KINDS; i++) {
        if (rng_below(&w->rng, KINDS - i) >= wanted)
            continue;
        start(w, &kinds[i]);
        wanted--;
    }
}
