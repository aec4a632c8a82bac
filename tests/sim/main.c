/*
 * main.c - runs seeds: `sim [--seed N] [--count N] [--seconds N] [--hours N] [--jobs N] [--workload NAME] [--cluster]
 * [--verbose]`.
 *
 * A seed is one run: a cluster, clients and faults for the given simulated time, then everything is healed
 * and progress demanded (L1), then all replicas must be equal. A broken rule prints the seed and ends with
 * status 1; the same seed fails in the same way again. Seeds are shared out to processes (one per processor);
 * each seed runs in one thread and reads no clock. A process that ends before its time (an ENSURE, fatal(), a
 * sanitizer, or a seed that does not end) costs the seed it was at, which is named, and is replaced for the
 * rest of its share. With --verbose there is but one process, for a debugger.
 *
 * With --workload each seed runs that one (clients/workloads.h) instead of those that it draws.
 *
 * Every eleventh seed runs several groups instead (cluster_run.h), and with --cluster each does.
 *
 * With --hours a run is a long one: the same cluster has such rounds until that time is over, and nothing in it may
 * grow (growth.h).
 */
#include <getopt.h>
#include <malloc.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/base/ensure.h"
#include "common/base/log.h"
#include "tests/lib/hang_guard.h"
#include "tests/sim/checks/checks.h"
#include "tests/sim/checks/expiry.h"
#include "tests/sim/checks/forgetting.h"
#include "tests/sim/checks/growth.h"
#include "tests/sim/checks/history.h"
#include "tests/sim/checks/later_history.h"
#include "tests/sim/checks/monitors.h"
#include "tests/sim/checks/readers.h"
#include "tests/sim/checks/roster.h"
#include "tests/sim/clients/accounts.h"
#include "tests/sim/clients/channel.h"
#include "tests/sim/clients/clients.h"
#include "tests/sim/clients/consumers.h"
#include "tests/sim/clients/draining.h"
#include "tests/sim/clients/later_clients.h"
#include "tests/sim/clients/resets.h"
#include "tests/sim/clients/running.h"
#include "tests/sim/clients/spooling.h"
#include "tests/sim/clients/workloads.h"
#include "tests/sim/cluster_run.h"
#include "tests/sim/faults/disasters.h"
#include "tests/sim/faults/faults.h"
#include "tests/sim/faults/operator.h"
#include "tests/sim/faults/rot.h"
#include "tests/sim/faults/sites.h"
#include "tests/sim/replica/replica.h"
#include "tests/sim/world/bucket.h"
#include "tests/sim/world/forwarding.h"
#include "tests/sim/world/network.h"
#include "tests/sim/world/sockets.h"

#define HEAL_ELECTIONS   10u            /* election time outs within which there must be progress */
#define SETTLE_US        (300 * SECOND) /* for snapshots, repairs and timers */
#define RECOVER_US       (12 * SECOND)  /* after the faults: all processes are back, and no disk hangs */
#define DISASTERS_EVERY  4u             /* Such a seed has a second run, in which the history is replaced. */
#define CLUSTER_EVERY    11u
#define CLUSTER_AT       6u
#define USUAL_SECONDS    60u
#define BATCH_SEEDS      100u /* in so many, everything that is counted happens */
#define HOUR             (3600 * SECOND)
#define HEAP_KEPT_BYTES  (512 << 20) /* The next seed would have to get its pages from the kernel again. */
#define HEAP_BLOCK_BYTES (16 << 20)
#define JOBS_MAX         64
#define PROGRESS_SEEDS   50   /* that many more have begun: say so */
#define ROUND_LIMIT_S    300u /* of real time; one takes a tenth of a second, some more under a sanitizer */

struct options {
    uint64_t seed, count, seconds, hours;
    uint32_t jobs;
    const char *workload; /* NULL: the seed draws them */
    bool cluster;
    bool verbose;
};

/* Shared by the processes. */
struct totals {
    uint64_t with_workloads; /* Long runs and those with retention by age have none. */
    struct counters count;
    uint64_t seeds, failed;
    uint64_t at[JOBS_MAX]; /* number (from 0) of the seed that a process is at */
};

static void add_counters(struct counters *to, const struct counters *from)
{
    const uint64_t *f = (const uint64_t *)from;
    uint64_t *t = (uint64_t *)to;
    for (size_t i = 0; i < sizeof *to / sizeof(uint64_t); i++)
        __atomic_fetch_add(&t[i], f[i], __ATOMIC_RELAXED);
}

static void run_until(struct world *w, uint64_t end_us)
{
    w->end_us = end_us;
    while (world_step(w))
        ;
}

/* What the slowest member may need for what it lacks: a round trip and a write for each window. With a window of one
 * entry and a slow network, 200 entries take 15 s. */
static uint64_t catch_up_us(struct world *w)
{
    return checks_entries_behind(w->checks) / w->tune.window_entries * world_window_us(w);
}

/* The faults are over: a leader and progress for every client within some election time outs, once all
 * processes are back. A majority may need a member that is still fetching a snapshot, one file after the other: 18 MB
 * in small segments take 30 s on a slow network. So the wait is repeated while pieces are sent, up to SETTLE_US. */
static void demand_progress(struct world *w)
{
    uint64_t wait_us = RECOVER_US + HEAL_ELECTIONS * w->tune.election_max_ms * MS;
    uint64_t limit_us = w->now_us + wait_us, last_us = limit_us + SETTLE_US;
    uint64_t more_us = catch_up_us(w), pieces = w->count.snapshot_pieces;
    faults_heal(w);
    clients_forget_acks(w->clients);
    run_until(w, w->now_us + RECOVER_US);
    bool served = clients_least_acks(w->clients) > 0;
    if (!served) {
        run_until(w, limit_us);
        served = clients_least_acks(w->clients) > 0;
    }
    while (!served && w->count.snapshot_pieces > pieces && limit_us < last_us) {
        pieces = w->count.snapshot_pieces;
        limit_us += wait_us;
        run_until(w, limit_us);
        served = clients_least_acks(w->clients) > 0;
    }
    if (!served && more_us > 0) {
        run_until(w, limit_us + more_us);
        served = clients_least_acks(w->clients) > 0;
    }
    if (!world_failed(w) && !served)
        world_fail(w, "L1: a client had no acknowledgement long after everything was healed");
}

static set_t rotten_members(struct world *w)
{
    return rot_who(w->rot) & roster_committed(w->roster).members;
}

static void demand_convergence(struct world *w)
{
    uint64_t limit_us = w->now_us + SETTLE_US + catch_up_us(w);
    char why[MONITOR_TEXT_MAX];
    w->well_us = w->now_us;
    while (!world_failed(w) && w->now_us < limit_us) {
        run_until(w, w->now_us + 500 * MS);
        w->now_us = w->end_us;
        if (checks_converged(w->checks) && later_is_settled(w->later) && spooling_is_settled(w->spooling) &&
            consumers_are_settled(w->consumers) && !monitors_are_waiting(w, why) && !rotten_members(w))
            break;
    }
    if (!world_failed(w) && rotten_members(w))
        world_fail(w, "D1: n%d is still damaged long after everything was healed",
                   __builtin_ctz(rotten_members(w)) - 1);
    if (!world_failed(w) && !checks_converged(w->checks))
        world_fail(
            w, "L1: the replicas are not level, or a change is not done, long after everything was healed");
    if (!world_failed(w) && !later_is_settled(w->later))
        world_fail(w, "B11: something still waits for its time long after everything was healed");
    if (!world_failed(w) && !spooling_is_settled(w->spooling))
        world_fail(w, "B18: the spool has not drained long after everything was healed");
    if (!world_failed(w) && !consumers_are_settled(w->consumers))
        world_fail(w, "L1: a consumer has not read its queue long after everything was healed");
    if (!world_failed(w) && monitors_are_waiting(w, why))
        world_fail(w, "%s long after everything was healed", why);
    if (!world_failed(w)) {
        checks_at_end(w->checks);
        history_at_end(w->history);
        later_at_end(w->later);
        spooling_at_end(w->spooling);
    }
}

static void run_round(const struct options *o, struct world *w)
{
    if (!o->verbose)
        alarm(hang_guard(ROUND_LIMIT_S));
    w->healing = false;
    w->well_us = 0;
    run_until(w, w->now_us + o->seconds * SECOND);
    if (!world_failed(w))
        demand_progress(w);
    if (!world_failed(w))
        demand_convergence(w);
}

static void run_disasters(const struct options *o, struct world *w)
{
    struct running *running = running_start(w);
    struct disasters *disasters = disasters_start(w);
    if (!o->verbose)
        alarm(hang_guard(ROUND_LIMIT_S));
    run_until(w, o->seconds * SECOND);
    faults_heal(w);
    run_until(w, w->now_us + RECOVER_US);
    w->well_us = w->now_us;
    while (!world_failed(w) && w->now_us < w->well_us + SETTLE_US &&
           !(running_is_settled(running) && checks_converged(w->checks))) {
        run_until(w, w->now_us + 500 * MS);
        w->now_us = w->end_us;
    }
    running_at_end(running);
    if (!checks_converged(w->checks))
        world_fail(w, "L1: the replicas are not level long after everything was healed");
    if (!world_failed(w))
        checks_at_end(w->checks);
    for (uint32_t i = 0; i < w->replicas; i++) /* Nothing may call the clients any more. */
        replica_switch_off(w->replica[i]);
    disasters_free(disasters);
    running_free(running);
}

static void run_long(const struct options *o, struct world *w)
{
    struct growth *growth = growth_new(w, o->hours * HOUR);
    while (!world_failed(w) && w->now_us < o->hours * HOUR) {
        uint64_t hour = w->now_us / HOUR;
        run_round(o, w);
        if (!world_failed(w))
            growth_measure(growth);
        if (w->now_us / HOUR > hour)
            fprintf(stderr, "hour %llu of %llu\n", (unsigned long long)hour + 1,
                    (unsigned long long)o->hours);
    }
    if (!world_failed(w))
        growth_at_end(growth);
    free(growth);
}

static void show_tunables(const struct world *w)
{
    const struct tunables *t = &w->tune;
    world_note(
        (struct world *)(uintptr_t)w,
        "replicas=%u election=%u-%u heartbeat=%u segment=%llu cache=%llu window=%u/%u preferred=n%d "
        "net=%llu-%llu us loss=%.2f "
        "dup=%.2f reorder=%.2f disk=%llu-%llu us slow=%.2f/%llu us producers=%u*%u queues=%u think=%llu "
        "us body=%u disk_full=%d trim=%d",
        t->replicas, t->election_min_ms, t->election_max_ms, t->heartbeat_ms,
        (unsigned long long)t->segment_bytes, (unsigned long long)t->cache_bytes, t->window_entries,
        t->window_bytes, (int)t->preferred - 1, (unsigned long long)t->net_min_us,
        (unsigned long long)t->net_max_us, t->loss, t->duplicate, t->reorder,
        (unsigned long long)t->disk_min_us, (unsigned long long)t->disk_max_us, t->disk_slow,
        (unsigned long long)t->disk_slow_us, t->producers, t->send_window, t->queues,
        (unsigned long long)t->think_us, t->body_max, t->disk_full, t->trim);
}

static void print_failure(const struct options *o, uint64_t seed, const char *fmt, ...)
{
    va_list args;
    printf("FAIL seed %llu ", (unsigned long long)seed);
    va_start(args, fmt);
    vprintf(fmt, args);
    va_end(args);
    printf("\n     again: sim --seed %llu --seconds %llu --hours %llu%s%s%s --verbose\n",
           (unsigned long long)seed, (unsigned long long)o->seconds, (unsigned long long)o->hours,
           o->workload ? " --workload " : "", o->workload ? o->workload : "", o->cluster ? " --cluster" : "");
}

static bool run_seed(const struct options *o, uint64_t seed, bool disasters, struct totals *totals)
{
    struct world w;
    bool failed;
    world_init(&w, seed, o->hours > 0);
    if (disasters)
        world_add_disasters(&w);
    w.verbose = o->verbose;
    show_tunables(&w);
    w.network = network_new(&w);
    w.forwarding = forwarding_new(&w);
    w.sockets = sockets_new(&w);
    w.checks = checks_new(&w);
    w.roster = roster_new(&w);
    w.rot = rot_new(&w);
    w.history = history_new(&w);
    w.clients = clients_start(&w);
    w.consumers = consumers_start(&w);
    w.resets = resets_start(&w);
    w.later = later_history_new(&w);
    struct later_clients *later_clients = later_clients_start(&w);
    w.forgetting = forgetting_new(&w);
    bool is_usual = o->hours == 0 && !disasters;
    w.draining = draining_start(&w, is_usual && seed % 4 == 3);
    w.spooling = spooling_start(&w, is_usual && seed % 4 == 1);
    w.expiry = expiry_new(&w);
    if (is_usual && !w.tune.expires) {
        workloads_start(&w, o->workload);
        __atomic_fetch_add(&totals->with_workloads, 1, __ATOMIC_RELAXED);
    }
    struct readers *readers = readers_new(&w);
    if (w.tune.archives)
        bucket_start(&w);
    for (uint32_t i = 0; i < w.tune.replicas; i++)
        (void)replica_add(&w);
    for (uint32_t i = 0; i < w.replicas; i++)
        replica_start(w.replica[i]);
    readers_start(readers);
    operator_start(&w);
    sites_operator_start(&w);
    accounts_start(&w);
    faults_start(&w);
    if (o->hours > 0)
        run_long(o, &w);
    else if (disasters)
        run_disasters(o, &w);
    else
        run_round(o, &w);
    failed = world_failed(&w);
    if (failed)
        print_failure(o, seed, "at %.6f s (event %llu): %s", (double)w.now_us / SECOND,
                      (unsigned long long)w.count.events, w.failure);
    add_counters(&totals->count, &w.count);
    for (uint32_t i = 0; i < w.replicas; i++)
        replica_free(w.replica[i]);
    bucket_free();
    network_free(w.network);
    forwarding_free(w.forwarding);
    free(w.clients);
    free(w.consumers);
    free(w.resets);
    readers_free(readers);
    later_clients_free(later_clients);
    monitors_release(&w);
    forgetting_free(w.forgetting);
    draining_free(w.draining);
    spooling_free(w.spooling);
    channels_free(&w);
    sockets_free(w.sockets);
    later_history_free(w.later);
    free(w.rot);
    roster_free(w.roster);
    checks_free(w.checks);
    history_free(w.history);
    world_release(&w);
    return !failed;
}

static bool run_cluster(const struct options *o, uint64_t seed, struct totals *totals)
{
    struct sim_cluster cluster;
    if (!o->verbose)
        alarm(hang_guard(ROUND_LIMIT_S));
    cluster_init(&cluster, seed, o->verbose);
    for (uint32_t i = 0; i < cluster.count; i++)
        show_tunables(&cluster.groups[i]);
    cluster_run(&cluster, o->seconds * SECOND);
    const struct world *failed = cluster_failed(&cluster);
    if (failed)
        print_failure(o, seed, "at %.6f s (group %s): %s", (double)failed->now_us / SECOND, failed->broker,
                      failed->failure);
    for (uint32_t i = 0; i < cluster.count; i++)
        add_counters(&totals->count, &cluster.groups[i].count);
    cluster_release(&cluster);
    return !failed;
}

static void run_share(const struct options *o, uint32_t job, struct totals *totals)
{
    for (uint64_t i = totals->at[job]; i < o->count; i += o->jobs) {
        totals->at[job] = i;
        uint64_t begun = __atomic_add_fetch(&totals->seeds, 1, __ATOMIC_RELAXED);
        if (begun % PROGRESS_SEEDS == 0)
            fprintf(stderr, "seed %llu of %llu\n", (unsigned long long)begun, (unsigned long long)o->count);
        uint64_t seed = o->seed + i;
        bool is_usual = o->hours == 0 && !o->workload && !o->cluster;
        bool has_disasters = is_usual && seed % DISASTERS_EVERY == 0;
        bool is_cluster = o->cluster || (is_usual && seed % CLUSTER_EVERY == CLUSTER_AT);
        bool is_good = is_cluster ? run_cluster(o, seed, totals) : run_seed(o, seed, false, totals);
        if (!is_good || (has_disasters && !run_seed(o, seed, true, totals)))
            __atomic_fetch_add(&totals->failed, 1, __ATOMIC_RELAXED);
        fflush(stdout);
    }
}

static pid_t start_job(const struct options *o, uint32_t job, struct totals *totals)
{
    pid_t child;
    fflush(stdout);
    child = fork();
    ENSURE(child >= 0);
    if (child != 0)
        return child;
    run_share(o, job, totals);
    _exit(0);
}

/* It ended by itself or was ended, and not because its share was done: whose fault was it? */
static void blame_seed(const struct options *o, uint32_t job, int status, struct totals *totals)
{
    uint64_t seed = o->seed + totals->at[job];
    if (WIFSIGNALED(status))
        print_failure(o, seed, "ended its process: %s", strsignal(WTERMSIG(status)));
    else
        print_failure(o, seed, "ended its process: status %d", WEXITSTATUS(status));
    totals->failed++;
    totals->at[job] += o->jobs;
}

static void run_jobs(const struct options *o, struct totals *totals)
{
    pid_t children[JOBS_MAX], child;
    int status;
    for (uint32_t job = 0; job < o->jobs; job++)
        children[job] = start_job(o, job, totals);
    while ((child = wait(&status)) > 0) {
        for (uint32_t job = 0; job < o->jobs; job++) {
            if (children[job] != child || (WIFEXITED(status) && WEXITSTATUS(status) == 0))
                continue;
            blame_seed(o, job, status, totals);
            children[job] = totals->at[job] < o->count ? start_job(o, job, totals) : -1;
        }
    }
}

/* False: it never happened, in so many seeds that the simulator must have lost the ability. */
static bool print_counter(const struct options *o, const char *name, uint64_t count)
{
    bool good =
        count > 0 || o->count < BATCH_SEEDS || o->seconds < USUAL_SECONDS || o->workload || o->cluster;
    printf("%s%-22s %llu\n", good ? "  " : "FAIL never happened: ", name, (unsigned long long)count);
    return good;
}

static bool print_totals(const struct options *o, const struct totals *t)
{
    bool good = t->failed == 0;
    printf("%llu seeds of %llu simulated seconds, %llu failed\n", (unsigned long long)t->seeds,
           (unsigned long long)(o->hours > 0 ? o->hours * HOUR / SECOND : o->seconds),
           (unsigned long long)t->failed);
#define SHOW(name) good = print_counter(o, #name, t->count.name) && good;
    SIM_COUNTERS(SHOW)
#undef SHOW
    if (o->workload && t->with_workloads == 0) {
        printf("FAIL no test is selected: none of these runs takes a workload\n");
        return false;
    }
    return good;
}

static void quiet(void *arg, enum log_level level, const char *line)
{
    if (*(bool *)arg)
        printf("           log %d %s\n", (int)level, line);
}

static bool read_number(const char *text, uint64_t *out)
{
    int64_t n;
    if (!str_to_i64(str_of(text), &n) || n < 0)
        return false;
    *out = (uint64_t)n;
    return true;
}

static int read_options(int argc, char **argv, struct options *o)
{
    static const struct option options[] = {{"seed", required_argument, NULL, 's'},
                                            {"count", required_argument, NULL, 'c'},
                                            {"seconds", required_argument, NULL, 't'},
                                            {"jobs", required_argument, NULL, 'j'},
                                            {"hours", required_argument, NULL, 'h'},
                                            {"workload", required_argument, NULL, 'w'},
                                            {"verbose", no_argument, NULL, 'v'},
                                            {"cluster", no_argument, NULL, 'g'},
                                            {NULL, 0, NULL, 0}};
    uint64_t jobs = (uint64_t)sysconf(_SC_NPROCESSORS_ONLN);
    int option;
    bool good = true;
    *o = (struct options){.seed = 1, .count = 1, .seconds = USUAL_SECONDS};
    while (good && (option = getopt_long(argc, argv, "", options, NULL)) != -1) {
        uint64_t *into = option == 's'   ? &o->seed
                         : option == 'c' ? &o->count
                         : option == 't' ? &o->seconds
                         : option == 'h' ? &o->hours
                                         : &jobs;
        if (option == 'v')
            o->verbose = true;
        else if (option == 'g')
            o->cluster = true;
        else if (option == 'w')
            good = workloads_have(o->workload = optarg);
        else
            good = option != '?' && read_number(optarg, into);
    }
    if (!good || optind < argc || jobs == 0 || jobs > JOBS_MAX ||
        (o->cluster && (o->workload || o->hours > 0))) {
        fprintf(stderr, "usage: sim [--seed N] [--count N] [--seconds N] [--jobs N] [--verbose] "
                        "[--cluster | [--hours N] [--workload NAME]]\n");
        return 2;
    }
    if (o->count == 0) {
        fprintf(stderr, "FAIL no test is selected: --count is 0\n");
        return 2;
    }
    o->jobs = jobs < o->count ? (uint32_t)jobs : (uint32_t)o->count;
    if (o->verbose) {
        o->jobs = 1;
        setvbuf(stdout, NULL, _IOLBF, 0); /* what was noted before an ENSURE is wanted most */
    }
    return 0;
}

int main(int argc, char **argv)
{
    struct options o;
    struct totals *totals;
    int rc = read_options(argc, argv, &o);
    if (rc != 0)
        return rc;
    (void)mallopt(M_TRIM_THRESHOLD, HEAP_KEPT_BYTES);
    (void)mallopt(M_MMAP_THRESHOLD, HEAP_BLOCK_BYTES);
    log_set_sink(quiet, &o.verbose);
    log_set_level(o.verbose ? LOG_LEVEL_INFO : LOG_LEVEL_ERROR);
    totals = mmap(NULL, sizeof *totals, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    ENSURE(totals != MAP_FAILED);
    for (uint32_t job = 0; job < o.jobs; job++)
        totals->at[job] = job;
    if (o.verbose)
        run_share(&o, 0, totals);
    else
        run_jobs(&o, totals);
    return !print_totals(&o, totals);
}
