/*
 * world.h - time and chance of one simulated run: a queue of things to happen, one generator, and what the
 * run has seen.
 */
#ifndef TESTS_SIM_WORLD_H
#define TESTS_SIM_WORLD_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/base/rng.h"
#include "dledger/core/types.h"

#define SIM_REPLICAS_MAX 12 /* machines of one group; a new member has a new id */
#define SIM_GROUPS_MAX   3  /* broker groups in one run (cluster.h) */
#define SIM_MACHINES_MAX (SIM_GROUPS_MAX * SIM_REPLICAS_MAX)
#define MS               1000ull
#define SECOND           (1000 * MS)
#define SIM_EPOCH_MS     3600000ull /* wall clock when a run begins: so late that the state notes the log's age */
#define SIM_AHEAD_MS     200ull     /* the wall clocks of replicas differ by less */

#define NEVER UINT64_MAX

/* The names that clients and checkers share. */
#define SIM_BROKER         "sim"
#define SIM_TOPIC          "t"
#define SIM_GROUP          "g"
#define SIM_RESET_GROUP    "reset"
#define SIM_LATER_TOPIC    "later"
#define SIM_PRODUCER_GROUP "producers"
#define SIM_ADMIN          "admin"
#define SIM_ADMIN_SECRET   "secret-of-admin"

#define SIM_DELAY_LEVELS "1s 1s 1s 2s" /* messageDelayLevel */
#define SIM_LOCK_MS      3000u         /* lockLiveTimeMs */

#define SIM_ROWS_ROUNDED 170u /* a queue may say that it begins up to so many offsets early, less one */

struct replica;
struct network;
struct clients;
struct checks;
struct roster;
struct rot;
struct history;
struct later_history;
struct forgetting;

/* Drawn from the seed: which faults this run has and how extreme its settings are (swarm testing). */
struct tunables {
    uint32_t replicas;  /* at first */
    uint64_t change_us; /* mean pause between wishes for other members; 0: there are none */
    uint32_t standbys;  /* An operator adds so many, and switches sites (faults/sites.h). */
    uint32_t heartbeat_ms, election_min_ms, election_max_ms;
    uint64_t segment_bytes, cache_bytes;
    uint32_t window_entries, window_bytes;
    dl_peer_t preferred;
    dl_peer_t spared; /* no fault ends its process, so that what piles up in one shows */
    uint32_t repeats_window;
    uint64_t net_min_us, net_max_us;   /* delay of a message */
    double loss, duplicate, reorder;   /* per message */
    uint64_t disk_min_us, disk_max_us; /* delay of a job */
    double disk_slow;                  /* chance of a job that takes disk_slow_us */
    uint64_t disk_slow_us;
    uint32_t producers, send_window, queues;
    uint64_t think_us; /* mean pause of a producer */
    uint32_t body_max;
    uint64_t checkpoint_us;
    uint64_t fault_every_us; /* mean */
    bool crash, power, mid_write, partition, one_way, pause, transfer, hang_up, disk_hang, disk_full,
        disk_loss, rot;
    uint32_t scrub_pause_ms;
    bool disasters; /* The history is replaced now and then; only the clients of running.h take part. */
    bool has_access_control; /* All clients sign as SIM_ADMIN. */
    bool async_flush;
    uint32_t sync_ms;      /* ... with this flushIntervalCommitLog */
    double lazy;           /* ... and this share of messages that are not strict */
    uint64_t upgrade_us;   /* Until then the other replicas offer only the last release's level. */
    uint32_t renew_max_ms; /* renewMaxTimeMillis; 0: the replicas do not serve gRPC. */
    bool follower_reads;
    uint32_t check_first_ms, check_interval_ms; /* of undecided transactions */
    uint64_t producers_away_us; /* For so long after the faults nobody can be asked about them. */
    /* Only age deletes the log (checks/expiry.h). There are no timers, transactions or workloads. */
    bool expires;
    bool wrong_clocks;   /* Wall clocks step by hours or years (checks/expiry.h). */
    uint32_t wall_speed; /* The wall clocks go so many times as fast as all other time. */
    bool archives;       /* What the log forgets is in an archive (bucket.h). */
    bool trim;           /* the log forgets its oldest part */
    uint64_t forget_us;  /* ... and an operator asks for that after such pauses, on average */
    double forget_all;   /* chance that logMaxBytes of a process lets all go that may */
};

/* What a run counts. In a batch of many seeds each of them must have happened (main.c). */
/* clang-format off */
#define SIM_COUNTERS(X) \
    X(events) X(messages) X(lost) X(duplicated) X(leaders) \
    X(kills) X(power_cuts) X(cut_in_write) X(restarts) X(starts_cut) \
    X(lazy_reports) X(tails_lost) X(majorities_fenced) \
    X(restores) X(forced_quorums) X(majority_tails_lost) X(sent_back) \
    X(partitions) X(one_way_cuts) X(pauses) X(transfers) X(hang_ups) \
    X(disk_slow) X(disk_hangs) X(disks_full) X(disks_lost) \
    X(requests) X(forwarded) X(forwards_returned) X(forwards_lost) \
    X(sends) X(acks) X(refused) X(replaced) X(undecided) X(repeats) X(applied) X(shared_entries) X(reads) \
    X(pulls) X(pulls_held) X(pulls_too_late) X(pulled) X(offset_commits) X(offset_queries) X(deposed_asked) \
    X(timers) X(recalled) X(transactions) X(decisions) X(asked) X(hastened) X(moved) X(offset_resets) X(drained) \
    X(popped) X(popped_again) X(pop_acks) X(pop_stale_acks) X(pop_changes) \
    X(pops_repeated) X(pop_dead_letters) X(pop_lags) X(popped_by_priority) \
    X(batches) X(batches_repeated) X(shrinks_at_once) X(shrinks_in_phases) X(resizes_in_order) \
    X(lite_popped) X(lite_popped_anew) X(lite_subscriptions) X(lite_takeovers) \
    X(grpc_received) X(grpc_repeated) X(grpc_outlasted) X(grpc_forwarded) X(grpc_left) \
    X(locks_granted) X(locks_refused) X(locks_expired) X(consumed_in_order) \
    X(retries) X(retries_sent_as_copies) X(retry_dead_letters) \
    X(quota_accepted) X(quota_refused) \
    X(spooled) X(spool_replayed) X(spool_outages) X(spool_adopted) X(spool_replays_cut) \
    X(spool_power_cuts) X(spool_cut_in_write) X(spool_broken) \
    X(expired_in_archive) X(clock_steps) \
    X(expired) X(forgotten) X(forgotten_past_absent) X(forgotten_past_blank) X(trimmed) X(trimmed_ahead) \
    X(carried) X(carried_again) X(groups_stopped) X(groups_forgotten) X(owed_from_carried) X(owed_from_archive) \
    X(old_dead_letters) \
    X(objects_put) X(objects_read) X(objects_deleted) X(store_faults) \
    X(snapshots_offered) X(snapshot_pieces) X(snapshots_installed) X(snapshots_cut) X(fetches_cut) X(installs_cut) \
    X(learners_added) X(learners_promoted) X(voters_removed) X(changes_refused) X(lists_cut) \
    X(standbys_added) X(voters_demoted) X(batches_fetched) X(batches_relayed) X(batches_streamed) X(promotions) \
    X(rot_in_records) X(rot_in_heads) X(rot_in_index_files) X(rot_in_hard_state) \
    X(rot_in_blocks) X(rot_in_checkpoints) X(rot_in_snapshots) X(damaged_batches_cut) \
    X(records_copied) X(blocks_copied) X(starts_refused) X(states_set_aside) X(logs_set_aside) X(refilled) \
    X(group_partitions) X(nameserver_partitions) X(groups_down) X(group_connections) X(group_resets) \
    X(own_changes) X(shares) X(shares_incomplete) X(changes_merged) X(revocations_merged) X(access_conflicts) \
    X(queues_moved) X(moves_refused) X(moves_interrupted) X(static_acks) X(static_forwarded) \
    X(static_repeats_moved) X(static_pulled) X(pieces_crossed)
/* clang-format on */

struct counters {
#define FIELD(name) uint64_t name;
    SIM_COUNTERS(FIELD)
#undef FIELD
};

struct event;
struct world {
    uint64_t seed, now_us, end_us;
    struct sim_cluster *cluster; /* NULL: this group is alone. */
    uint32_t group;              /* its number in the cluster */
    const char *broker;          /* brokerName */
    struct rng rng;
    struct tunables tune;
    struct counters count;
    struct event *heap;
    uint32_t heap_count, heap_cap;
    uint64_t next_order;
    uint64_t same_time; /* events since time has last moved */
    bool verbose;
    bool healing;         /* the faults are over: progress is demanded */
    uint64_t healed_us;   /* since then */
    uint64_t well_us;     /* since then everybody has made progress, and nothing new is sent; 0: not yet */
    uint64_t disaster_us; /* when the history was last replaced; 0: never */
    char failure[1024];   /* "" = nothing wrong so far */
    struct replica
        *replica[SIM_REPLICAS_MAX]; /* by id - 1: members, those that were, and those that are to be */
    uint32_t replicas;
    uint32_t level;  /* of the group, by what any replica has applied */
    bool has_topics; /* Their creation was acknowledged. */
    /* The broker takes the delayed messages from before LEVEL_OWED for any topic's. These are their last due time, and
     * the time until which anything due by then waited. That is NEVER while something does. */
    uint64_t upgraded_timers_due_ms, upgraded_timers_until_us;
    uint64_t leaderless_us[SIM_REPLICAS_MAX]; /* when each last found itself without a leader, by id - 1 */
    /* A replica has cut off a last batch, and no other can show that it was uncommitted. That changes the history. */
    bool has_unprovable_tail;
    bool starts_in_doubt[SIM_REPLICAS_MAX]; /* by id - 1, until its first turn */
    struct network *network;
    struct forwarding *forwarding;
    struct sockets *sockets;
    struct channel *channels;
    struct clients *clients;
    struct consumers *consumers;
    struct resets *resets;
    struct checks *checks;
    struct roster *roster;
    struct rot *rot;
    struct history *history;
    struct later_history *later;
    struct monitor *monitors;
    struct forgetting *forgetting;
    struct expiry_check *expiry;
    struct draining *draining;
    struct spooling *spooling;
    struct allocation *allocations;
};

/* What a clock shows that is right. */
static inline uint64_t world_wall_ms(const struct world *w)
{
    return SIM_EPOCH_MS + w->now_us * w->tune.wall_speed / 1000;
}

/* The longest that one window of entries takes without faults: to a follower, onto its disk, and the answer back. */
static inline uint64_t world_window_us(const struct world *w)
{
    return 2 * w->tune.net_max_us + w->tune.disk_max_us;
}

/* A stored message may be unreadable for a while. */
static inline bool world_reads_may_fail(const struct world *w)
{
    return w->tune.rot || w->tune.archives;
}

typedef void (*event_fn)(void *arg, uint64_t a, uint64_t b);

/* A long run has every kind of fault, and otherwise what is usual. */
void world_init(struct world *w, uint64_t seed, bool is_long);
/* After world_init: turns the run into one with disasters. */
void world_add_disasters(struct world *w);
/* In place of world_init, for one group of a cluster. */
void world_init_group(struct world *w, uint64_t seed, struct sim_cluster *cluster, uint32_t group);
/* Until world_release, rng_entropy draws from this world. */
void world_supply_entropy(struct world *w);
void world_release(struct world *w);
/* Returns zeroed memory, which world_release frees. */
void *world_alloc(struct world *w, size_t bytes);
/* Call fn(arg, a, b) at now + delay_us; things at the same time happen in the order they were asked for. */
void world_after(struct world *w, uint64_t delay_us, event_fn fn, void *arg, uint64_t a, uint64_t b);
/* Let the next thing happen; false when nothing is left, the end is reached or something has failed. */
bool world_step(struct world *w);
/* Returns the time of the next event, or NEVER. */
uint64_t world_next_us(const struct world *w);
/* A rule was broken: remember the first one. */
void world_fail(struct world *w, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
void world_note(struct world *w, const char *fmt, ...)
    __attribute__((format(printf, 2, 3))); /* when verbose */
bool world_failed(const struct world *w);

#endif
