/*
 * group_metrics.c - see group_metrics.h. What RocketMQ 5 measures, too, has its names, units and labels; what it calls
 * a topic there is not known here without reading messages, and left out.
 */
#include "broker/protocols/monitor/group_metrics.h"

#include <stdio.h>

#include "broker/messaging/consume/stuck.h"
#include "broker/pipeline/message/parking.h"
#include "broker/pipeline/request/gate.h"
#include "broker/state/light/light.h"
#include "broker/state/tables/given_up.h"
#include "common/base/clock.h"

#define OWN_LABEL_MAX (TOPIC_NAME_MAX + 32u)
#define SILENT_MS     5000u /* a follower that has not answered for so long is missing */

struct printing {
    const struct front *f;
    const struct delay_levels *delays;
    const struct state *state;
    struct bld *out;
    const char *ours;
    char rocketmq[GROUP_LABELS_MAX]; /* labels */
};

static void print_one(const struct printing *p, const char *name, const char *help, enum metric_kind kind,
                      uint64_t value)
{
    metrics_family(p->out, name, help, kind);
    metrics_value(p->out, name, str_starts(str_of(name), "rocketmq_") ? p->rocketmq : p->ours, "", value);
}

/* ---- messages that wait for their time ---- */

static void print_waiting(const struct printing *p)
{
    static const char name[] = "rocketmq_timing_messages";
    metrics_family(p->out, name, "pending delayed messages, by delay level", METRIC_GAUGE);
    metrics_value(p->out, name, p->rocketmq, "delay_level=\"timer\"", state_waiting(p->state, 0));
    for (uint32_t level = 1; level <= PARKING_LEVELS_MAX; level++) {
        char own[OWN_LABEL_MAX];
        uint32_t count = state_waiting(p->state, level);
        if (count == 0 && level > p->delays->count)
            continue;
        snprintf(own, sizeof own, "delay_level=\"%u\"", level);
        metrics_value(p->out, name, p->rocketmq, own, count);
    }
}

static void print_late(const struct printing *p, uint64_t now_ms)
{
    struct due first = {.due_ms = now_ms};
    (void)state_agenda(p->state, &first, 1);
    print_one(p, "rocketmq_timer_dequeue_latency_milliseconds",
              "how overdue the first pending delayed message is", METRIC_GAUGE,
              first.due_ms < now_ms ? now_ms - first.due_ms : 0);
}

/* ---- transactions ---- */

static void print_halves(const struct printing *p)
{
    static const char name[] = "rocketmq_half_messages";
    uint32_t others = state_half_count(p->state), halves;
    const char *group;
    metrics_family(p->out, name, "undecided transactions, by producer group", METRIC_GAUGE);
    for (uint32_t i = 0; i < PRODUCER_GROUPS_SHOWN && (group = state_half_group(p->state, i, &halves)); i++) {
        char own[OWN_LABEL_MAX];
        snprintf(own, sizeof own, "producer_group=\"%s\"", group);
        metrics_value(p->out, name, p->rocketmq, own, halves);
        others -= halves;
    }
    metrics_value(p->out, name, p->rocketmq, "producer_group=\"(others)\"", others);
}

/* The oldest is the first in the log, unless an operator has resumed some that are older and were given up. */
static void print_oldest(const struct printing *p, uint64_t now_ms)
{
    const struct half *halves[HALVES_AT_ONCE];
    uint32_t n = state_halves(p->state, 0, halves, HALVES_AT_ONCE);
    uint64_t since_ms = now_ms;
    for (uint32_t i = 0; i < n; i++)
        since_ms = halves[i]->since_ms < since_ms ? halves[i]->since_ms : since_ms;
    print_one(p, "ledgermq_half_oldest_seconds", "how long the oldest transaction has been undecided",
              METRIC_GAUGE, (now_ms - since_ms) / 1000);
}

static void print_totals(const struct printing *p)
{
    static const struct {
        enum state_total total;
        const char *name, *help;
    } rows[] = {
        {TOTAL_COMMITTED, "rocketmq_commit_messages_total", "transactions committed"},
        {TOTAL_ROLLED_BACK, "rocketmq_rollback_messages_total", "transactions rolled back"},
        {TOTAL_GIVEN_UP, "ledgermq_halves_given_up_total", "transactions nobody decided in time"},
        {TOTAL_CHECKS, "ledgermq_half_checks_total", "transaction checks sent to producers"},
        {TOTAL_REFUSED, "ledgermq_halves_refused_total", "half messages refused: too many are undecided"},
        {TOTAL_REPEATS, "ledgermq_sends_repeated_total", "repeated sends that were deduplicated"},
    };
    _Static_assert(sizeof rows / sizeof rows[0] == TOTALS, "each total has a row");
    for (size_t i = 0; i < TOTALS; i++)
        print_one(p, rows[i].name, rows[i].help, METRIC_COUNTER, state_total(p->state, rows[i].total));
}

static void print_light_queues(const struct printing *p)
{
    struct light_counts counts = light_counts(p->state);
    print_one(p, "ledgermq_light_queues", "light queues and lite topics", METRIC_GAUGE, counts.queues);
    print_one(p, "ledgermq_light_messages", "messages indexed in light queues and lite topics", METRIC_GAUGE,
              counts.rows);
    print_one(p, "ledgermq_lite_subscriptions", "subscriptions of all clients to lite topics", METRIC_GAUGE,
              counts.subscriptions);
}

/* ---- the store ---- */

/* With and without the unit: see offer_lag in inventory_rows.c. */
static void print_store(const struct printing *p, uint64_t now_ms)
{
    struct dl_store_view v;
    dl_store_view(p->f->store, &v);
    uint64_t earliest_ms = state_earliest_ms(p->state);
    uint64_t age_ms = earliest_ms > 0 && earliest_ms < now_ms ? now_ms - earliest_ms : 0;
    const struct {
        const char *name, *help;
        uint64_t value;
    } rows[] = {
        {"rocketmq_storage_size", "size of the log's files, bytes", v.disk_bytes},
        {"rocketmq_storage_size_bytes", "size of the log's files", v.disk_bytes},
        {"rocketmq_storage_message_reserve_time", "age of the oldest message, ms", age_ms},
        {"rocketmq_storage_message_reserve_time_milliseconds", "age of the oldest message", age_ms},
    };
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        metrics_family(p->out, rows[i].name, rows[i].help, METRIC_GAUGE);
        metrics_value(p->out, rows[i].name, p->rocketmq, "storage_type=\"local\",storage_medium=\"disk\"",
                      rows[i].value);
    }
    print_one(p, "rocketmq_topic_number", "topics", METRIC_GAUGE, state_topic_count(p->state));
    print_one(p, "rocketmq_consumer_group_number", "consumer groups", METRIC_GAUGE,
              state_group_count(p->state));
    print_one(p, "rocketmq_broker_permission", "brokerPermission: 4 read, 2 write", METRIC_GAUGE,
              (uint64_t)p->f->settings->broker_permission);
}

/* ---- the other replicas ---- */

static void print_replicas(const struct printing *p)
{
    static const char name[] = "ledgermq_replica_behind_entries";
    const struct front *f = p->f;
    struct dl_node_status status;
    dl_node_status(f->node, &status);
    uint32_t voters = 1, answering = 1; /* this one */
    metrics_family(p->out, name, "committed entries that a follower is not known to have", METRIC_GAUGE);
    for (uint32_t i = 0; i < f->members->count; i++) {
        dl_peer_t id = f->members->id[i];
        struct dl_peer_view v;
        if (id == f->self || members_is_standby(f->members, id) || !dl_node_peer_view(f->node, id, &v))
            continue;
        char own[OWN_LABEL_MAX];
        snprintf(own, sizeof own, "peer=\"n%u\"", id - 1);
        metrics_value(p->out, name, p->ours, own,
                      status.core.commit > v.match ? status.core.commit - v.match : 0);
        bool answers =
            f->transport->is_up(f->transport->impl, id) && loop_now_ms(f->loop) < v.last_ack_ms + SILENT_MS;
        voters += f->members->voter[i];
        answering += f->members->voter[i] && v.joined && answers;
    }
    print_one(p, "ledgermq_replicas", "voters in the list of members", METRIC_GAUGE, voters);
    print_one(p, "ledgermq_replicas_answering", "voters that have joined and answer the leader", METRIC_GAUGE,
              answering);
}

static void print_standbys(const struct printing *p)
{
    static const char *const names[] = {"ledgermq_standby_lag_seconds", "ledgermq_standby_lag_bytes"};
    static const char *const helps[] = {
        "age of the oldest committed entry that a standby is not known to have",
        "committed log that a standby is not known to have"};
    const struct dl_members *members = p->f->members;
    for (uint32_t family = 0; family < 2; family++) {
        metrics_family(p->out, names[family], helps[family], METRIC_GAUGE);
        for (uint32_t i = 0; i < members->count; i++) {
            struct dl_peer_view v;
            if (!members_is_standby(members, members->id[i]) ||
                !dl_node_peer_view(p->f->node, members->id[i], &v))
                continue;
            struct dl_lag lag = dl_node_lag_of(p->f->node, v.match);
            char own[OWN_LABEL_MAX];
            snprintf(own, sizeof own, "peer=\"n%u\"", members->id[i] - 1);
            metrics_value(p->out, names[family], p->ours, own, family == 0 ? lag.ms / 1000 : lag.bytes);
        }
    }
}

void group_metrics_labels(const struct settings *s, char labels[GROUP_LABELS_MAX])
{
    snprintf(labels, GROUP_LABELS_MAX, "cluster=\"%s\",node_type=\"broker\",node_id=\"%s\",broker=\"%s\"",
             s->cluster_name, s->broker_name, s->broker_name);
}

void group_metrics_print(const struct front *f, struct stuck *stuck, const struct delay_levels *delays,
                         const char *labels, struct bld *out)
{
    struct printing p = {.f = f, .delays = delays, .state = f->state, .out = out, .ours = labels};
    uint64_t now_ms = clock_wall_ms();
    if (!gate_role(f->gate)->serving)
        return;
    group_metrics_labels(f->settings, p.rocketmq);
    print_replicas(&p);
    print_standbys(&p);
    print_store(&p, now_ms);
    print_waiting(&p);
    print_late(&p, now_ms);
    print_halves(&p);
    print_oldest(&p, now_ms);
    print_one(&p, "ledgermq_given_up_transactions", "given-up transactions that wait for an operator",
              METRIC_GAUGE, given_up_count(p.state));
    print_totals(&p);
    print_light_queues(&p);
    print_one(&p, "ledgermq_stuck_queues", "queues on which a consumer group has not moved for queueStuckMs",
              METRIC_GAUGE, stuck_count(stuck));
}
