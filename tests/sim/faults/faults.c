#include "tests/sim/faults/faults.h"

#include <stddef.h>

#include "dledger/store/meta.h"
#include "tests/lib/chance.h"
#include "tests/sim/checks/checks.h"
#include "tests/sim/faults/rot.h"
#include "tests/sim/replica/replica.h"
#include "tests/sim/world/network.h"

#define DOWN_MAX_US     (8 * SECOND)
#define PAUSE_MAX_US    (3 * SECOND)
#define HANG_MAX_US     (6 * SECOND)
#define POWER_AFTER_CUT 0.3  /* chance that the power goes soon after a log was cut */
#define CUT_CHANGE      0.2  /* chance of each of the faults that meet a change of members */
#define ROT_FETCH       0.1  /* chance, for each piece, that a snapshot rots */
#define CUT_START       0.1  /* chances that a process ends in the middle of a start, ... */
#define CUT_REPAIR      0.4  /* ... of a repair, ... */
#define CUT_INSTALL     0.7  /* ... of installing a snapshot, ... */
#define CUT_RENAME      0.3  /* ... of each of its steps, ... */
#define CUT_MAKE        0.2  /* ... of making one, ... */
#define CUT_FETCH       0.03 /* ... and of what it does about a piece of one */

enum death { KILL, POWER_CUT };

/* Of the members. */
static struct replica *anyone(struct world *w)
{
    for (;;) {
        struct replica *r = w->replica[rng_below(&w->rng, w->replicas)];
        if (roster_has(w->roster, replica_id(r)))
            return r;
    }
}

static struct replica *leader_or_anyone(struct world *w)
{
    for (uint32_t i = 0; i < w->replicas; i++)
        if (replica_leads(w->replica[i]))
            return w->replica[i];
    return anyone(w);
}

/* Half of the time the leader, whom it hurts most. */
static struct replica *victim(struct world *w)
{
    return rng_chance(&w->rng, 0.5) ? leader_or_anyone(w) : anyone(w);
}

static uint64_t down_us(struct world *w)
{
    return rng_chance(&w->rng, 0.5) ? rng_between(&w->rng, 1 * MS, 300 * MS)
                                    : rng_between(&w->rng, 1 * MS, DOWN_MAX_US);
}

static double keep(struct world *w)
{
    return rng_chance(&w->rng, 0.5) ? 0.0 : (double)rng_below(&w->rng, 100) / 100;
}

/* No call has two arguments that draw: compilers differ in their order, and a seed is to do the same with all. */
static void crash(struct world *w, struct replica *r, enum death death)
{
    double kept = death == KILL ? 1.0 : keep(w);
    if (replica_id(r) != w->tune.spared)
        replica_crash(r, kept, down_us(w));
}

/* Within so many changes of its disk. */
static void crash_in_write(struct world *w, struct replica *r, enum death death, uint64_t changes,
                           bool back_soon)
{
    double kept = death == KILL ? 1.0 : keep(w);
    uint64_t at = rng_between(&w->rng, 1, changes);
    if (replica_id(r) != w->tune.spared)
        replica_arm_power_cut(r, at, kept, back_soon ? rng_between(&w->rng, 1 * MS, 100 * MS) : down_us(w));
}

static void kill_one(struct world *w)
{
    w->count.kills++;
    crash(w, victim(w), KILL);
}

static void kill_all(struct world *w)
{
    w->count.kills += w->replicas;
    for (uint32_t i = 0; i < w->replicas; i++)
        crash(w, w->replica[i], KILL);
}

static void cut_power(struct world *w)
{
    w->count.power_cuts++;
    crash(w, victim(w), POWER_CUT);
}

static void cut_power_everywhere(struct world *w)
{
    for (uint32_t i = 0; i < w->replicas; i++) {
        w->count.power_cuts++;
        crash(w, w->replica[i], POWER_CUT);
    }
}

static void cut_power_in_write(struct world *w)
{
    crash_in_write(w, victim(w), POWER_CUT, 12, false);
}

static void kill_in_write(struct world *w)
{
    crash_in_write(w, victim(w), KILL, 12, false);
}

static void cut_off(struct world *w, dl_peer_t alone)
{
    w->count.partitions++;
    for (dl_peer_t p = 1; p <= w->replicas; p++) {
        if (p == alone)
            continue;
        network_cut(w->network, alone, p, true);
        network_cut(w->network, p, alone, true);
    }
}

static void isolate(struct world *w)
{
    cut_off(w, replica_id(victim(w)));
}

/* Everybody on one of two sides; sometimes one is on both (a bridge). */
static void split(struct world *w)
{
    uint64_t side = rng_next(&w->rng);
    dl_peer_t bridge = rng_chance(&w->rng, 0.3) ? (dl_peer_t)rng_between(&w->rng, 1, w->replicas) : DL_NOBODY;
    w->count.partitions++;
    for (dl_peer_t a = 1; a <= w->replicas; a++) {
        for (dl_peer_t b = 1; b <= w->replicas; b++) {
            if (a != b && a != bridge && b != bridge && (side >> a & 1) != (side >> b & 1))
                network_cut(w->network, a, b, true);
        }
    }
}

static void cut_one_way(struct world *w)
{
    dl_peer_t a = replica_id(victim(w)), b = replica_id(anyone(w));
    w->count.one_way_cuts++;
    if (a != b)
        network_cut(w->network, a, b, true);
}

static void heal_links(struct world *w)
{
    network_heal(w->network);
}

static void pause_one(struct world *w)
{
    struct replica *r = victim(w);
    w->count.pauses++;
    replica_pause(r, rng_between(&w->rng, 10 * MS, PAUSE_MAX_US));
}

/* A process ends its connections with all others, or one, and lives on. */
static void hang_up(struct world *w)
{
    struct replica *r = victim(w);
    dl_peer_t only = rng_chance(&w->rng, 0.5) ? DL_NOBODY : replica_id(anyone(w));
    w->count.hang_ups++;
    for (dl_peer_t p = 1; p <= w->replicas; p++) {
        if (replica_paused_us(r) == 0 && p != replica_id(r) && (only == DL_NOBODY || only == p))
            network_hang_up(w->network, replica_id(r), p);
    }
}

static void hand_over(struct world *w)
{
    struct replica *r = leader_or_anyone(w);
    dl_peer_t to = rng_chance(&w->rng, 0.5) ? DL_NOBODY : replica_id(anyone(w));
    replica_turn_begin(r);
    if (!replica_alive(r) || replica_paused_us(r) > 0 || dl_node_transfer(replica_node(r), to) != 0)
        return;
    w->count.transfers++;
    replica_turn_end(r);
}

static void hang_disk(struct world *w)
{
    static const char *const workers[] = {NULL, NULL, "flush", "flush", "meta", "state"};
    const char *worker = workers[rng_below(&w->rng, sizeof workers / sizeof workers[0])];
    struct replica *r = victim(w);
    w->count.disk_hangs++;
    replica_hang_disk(r, worker, rng_between(&w->rng, 100 * MS, HANG_MAX_US));
}

/* Room on a replica's disk for so many segments more; UINT32_MAX: as much as it likes. */
static void leave_room(struct world *w, struct replica *r, uint32_t segments)
{
    struct fakedisk *disk = replica_disk(r);
    /* A lost disk was replaced, and its replica has not made a store on it yet: whoever puts in a new disk does not put
     * in a full one, on which no broker could start. But one that was full and lost its only file to a power cut must
     * get room again. */
    if (segments != UINT32_MAX && fakedisk_used(disk) < w->tune.segment_bytes)
        return;
    fakedisk_set_capacity(disk, fakedisk_used(disk) + segments * w->tune.segment_bytes, true);
}

static void on_disk_freed(void *arg, uint64_t id, uint64_t unused)
{
    struct world *w = arg;
    (void)unused;
    leave_room(w, w->replica[id - 1], UINT32_MAX);
}

/* A machine that got a new disk, and has not started with it yet. If that were full there would be no store at all,
 * and the process would say so and end. */
static bool has_new_disk(struct replica *r)
{
    uint8_t byte;
    return fakedisk_durable_read(replica_disk(r), META_PATH, 0, &byte, 1) == 0;
}

/* One disk, or those of all, since equal machines fill in the same minutes. The log of a full one takes no more
 * entries once its segment is used up; that must cost nothing but time. */
static void fill_disks(struct world *w)
{
    const struct replica *only = rng_chance(&w->rng, 0.3) ? NULL : victim(w);
    for (uint32_t i = 0; i < w->replicas; i++) {
        struct replica *r = w->replica[i];
        if ((only && only != r) || has_new_disk(r))
            continue;
        w->count.disks_full++;
        leave_room(w, r, (uint32_t)rng_below(&w->rng, 4));
        uint64_t full_us = rng_between(&w->rng, 100 * MS, 3 * HANG_MAX_US);
        if (w->tune.trim && replica_id(r) == w->tune.replicas && w->tune.replicas >= 3 && only)
            continue; /* It stays full until the faults end, and has only what its group deletes. */
        world_after(w, full_us, on_disk_freed, w, replica_id(r), 0);
    }
}

static void on_power_cut(void *arg, uint64_t id, uint64_t incarnation)
{
    struct world *w = arg;
    struct replica *r = w->replica[id - 1];
    if (w->healing || replica_incarnation(r) != incarnation)
        return;
    w->count.power_cuts++;
    crash(w, r, POWER_CUT);
}

/* Entries that a replica had on disk are to be replaced. That is when most can go wrong on its disk: sometimes
 * the log's disk takes neither the cut nor what follows, and the power goes soon after. */
void faults_on_log_cut(struct world *w, struct replica *r)
{
    uint64_t after_us;
    if (w->healing || !w->tune.power || !rng_chance(&w->rng, POWER_AFTER_CUT))
        return;
    after_us = rng_between(&w->rng, 1 * MS, 300 * MS);
    replica_hang_disk(r, "flush", after_us + 1);
    world_after(w, after_us, on_power_cut, w, replica_id(r), replica_incarnation(r));
}

static void on_heal_time(void *arg, uint64_t unused, uint64_t unused_too)
{
    (void)unused, (void)unused_too;
    network_heal(((struct world *)arg)->network);
}

/* The new list stays in this leader's log alone, until another leader has it cut off. Or somebody cannot save it
 * with term and vote, for so long that the log may forget it, and then loses power. */
void faults_on_change(struct world *w, struct replica *r)
{
    if (w->tune.power && rng_chance(&w->rng, CUT_CHANGE)) {
        struct replica *other = anyone(w);
        replica_hang_disk(other, "meta", HANG_MAX_US + 1);
        world_after(w, HANG_MAX_US, on_power_cut, w, replica_id(other), replica_incarnation(other));
    }
    if (!w->tune.partition || !rng_chance(&w->rng, CUT_CHANGE))
        return;
    cut_off(w, replica_id(r));
    world_after(w, rng_below(&w->rng, 4 * w->tune.election_max_ms * MS), on_heal_time, w, 0, 0);
}

/* It is back soon, so that the next cut can meet what this one has left. */
static void cut_soon(struct world *w, struct replica *r, double chance, uint64_t changes)
{
    if (w->healing || !(w->tune.crash || w->tune.power) || !rng_chance(&w->rng, chance))
        return;
    crash_in_write(w, r, rng_chance(&w->rng, 0.5) ? POWER_CUT : KILL, changes, true);
}

void faults_on_start(struct world *w, struct replica *r, bool installs)
{
    cut_soon(w, r, installs ? CUT_INSTALL : CUT_START, rng_chance(&w->rng, 0.5) ? 15 : 60);
}

void faults_on_rename(struct world *w, struct replica *r)
{
    cut_soon(w, r, CUT_RENAME, 2);
}

/* Fewer than half may be without what they had, counted until they are repaired and have joined again. */
static bool is_minority_with(struct world *w, struct replica *r)
{
    set_t unwell = checks_who_is_blank(w->checks) | rot_who(w->rot);
    return roster_can_spare(w->roster, unwell | set_of(replica_id(r)), 0);
}

static bool can_spare(struct world *w, struct replica *r)
{
    return replica_alive(r) && is_minority_with(w, r);
}

/* No other member is blank, fenced or rotten. That is no minority among two voters, but one fault all the same. */
static bool suffers_alone(struct world *w, struct replica *r)
{
    set_t unwell = checks_who_is_blank(w->checks) | rot_who(w->rot);
    return (unwell & roster_committed(w->roster).members & ~set_of(replica_id(r))) == 0;
}

/* A minority may lose what it has not synced. Any further replica is fenced as well, but its kernel has just written
 * everything back: so somebody has each committed entry, and all rules must hold still. */
bool faults_allow_fence(struct world *w, struct replica *r)
{
    bool loses = is_minority_with(w, r);
    if (!loses) {
        /* Then it may take an operator: docs/operate/runbook.md, "No leader after a power cut". */
        if ((w->tune.rot || w->tune.change_us > 0 || w->tune.standbys > 0 || w->tune.disasters) &&
            !suffers_alone(w, r))
            return false;
        w->count.majorities_fenced++;
        fakedisk_write_back(replica_disk(r));
    }
    checks_on_fence_due(w->checks, r, loses);
    return true;
}

static void rot_on_the_way(struct world *w, struct replica *r)
{
    if (!w->healing && w->tune.rot && rng_chance(&w->rng, ROT_FETCH) && can_spare(w, r))
        rot_snapshot(w->rot, r);
}

void faults_on_fetch(struct world *w, struct replica *r, const struct dl_fetch *fetch)
{
    if (!dl_fetch_is_snapshot(fetch))
        return;
    cut_soon(w, r, fetch->snapshot == 0 ? CUT_MAKE : CUT_FETCH, 60);
    rot_on_the_way(w, r);
}

void faults_on_answer(struct world *w, struct replica *r, const struct dl_fetch *fetch)
{
    if (dl_fetch_is_log(fetch))
        return;
    cut_soon(w, r, dl_fetch_is_snapshot(fetch) ? CUT_FETCH : CUT_REPAIR, 20);
    rot_on_the_way(w, r);
}

static void lose_disk(struct world *w)
{
    struct replica *r = victim(w);
    if (!can_spare(w, r) || replica_id(r) == w->tune.spared)
        return;
    w->count.disks_lost++;
    replica_lose_disk(r, down_us(w));
}

/* Sometimes a start finds it before the scrubber does. */
static void rot_disk(struct world *w)
{
    struct replica *r = victim(w);
    if (!can_spare(w, r))
        return;
    rot_store(w->rot, r);
    if (rng_chance(&w->rng, 0.3))
        crash(w, r, POWER_CUT);
}

/* The leader returns last, so that the damaged replica and the one that was away meet first. */
static void on_last_batch_time(void *arg, uint64_t away, uint64_t unused)
{
    struct world *w = arg;
    struct replica *leader = leader_or_anyone(w), *r = victim(w);
    (void)unused;
    if (w->healing || replica_id(r) == away || replica_id(r) == w->tune.spared || !can_spare(w, r))
        return;
    rot_last_batch(w->rot, r, w->tune.async_flush ? 1.0 : 0.0, 100 * MS);
    if (replica_id(leader) != w->tune.spared)
        replica_crash(leader, 1.0, rng_between(&w->rng, 2 * SECOND, DOWN_MAX_US));
}

static void rot_last_batch_while_one_is_away(struct world *w)
{
    struct replica *away = anyone(w);
    if (replica_leads(away) || replica_id(away) == w->tune.spared)
        return;
    uint64_t us = rng_between(&w->rng, 100 * MS, 1 * SECOND);
    replica_crash(away, 1.0, us + 100 * MS);
    world_after(w, us, on_last_batch_time, w, replica_id(away), 0);
}

struct fault {
    size_t enabled; /* offset of the switch in struct tunables */
    void (*fn)(struct world *w);
};
#define WHEN(field) offsetof(struct tunables, field)
static const struct fault faults[] = {
    {WHEN(crash), kill_one},
    {WHEN(crash), kill_all},
    {WHEN(crash), kill_in_write},
    {WHEN(power), cut_power},
    {WHEN(power), cut_power_everywhere},
    {WHEN(mid_write), cut_power_in_write},
    {WHEN(partition), isolate},
    {WHEN(partition), split},
    {WHEN(partition), heal_links},
    {WHEN(one_way), cut_one_way},
    {WHEN(one_way), heal_links},
    {WHEN(pause), pause_one},
    {WHEN(transfer), hand_over},
    {WHEN(hang_up), hang_up},
    {WHEN(disk_hang), hang_disk},
    {WHEN(disk_full), fill_disks},
    {WHEN(disk_loss), lose_disk},
    {WHEN(rot), rot_disk},
    {WHEN(rot), rot_disk},
    {WHEN(rot), rot_last_batch_while_one_is_away},
};
#define FAULTS (sizeof faults / sizeof faults[0])

static void on_fault(void *arg, uint64_t a, uint64_t b)
{
    struct world *w = arg;
    const struct fault *f = &faults[rng_below(&w->rng, FAULTS)];
    (void)a;
    (void)b;
    if (!w->healing && *(const bool *)((const char *)&w->tune + f->enabled))
        f->fn(w);
    world_after(w, rng_below(&w->rng, 2 * w->tune.fault_every_us + 1), on_fault, w, 0, 0);
}

void faults_start(struct world *w)
{
    world_after(w, rng_below(&w->rng, 2 * w->tune.fault_every_us + 1), on_fault, w, 0, 0);
}

void faults_heal(struct world *w)
{
    if (w->tune.rot) /* for the scrubber: few starts are to come */
        rot_disk(w);
    w->healing = true;
    w->healed_us = w->now_us;
    network_heal(w->network);
    for (uint32_t i = 0; i < w->replicas; i++) {
        replica_pause(w->replica[i], 0);
        /* Say a repair, whose process was killed before it could sync. */
        fakedisk_write_back(replica_disk(w->replica[i]));
        leave_room(w, w->replica[i], UINT32_MAX);
        if (!fakedisk_is_off(replica_disk(w->replica[i])))
            fakedisk_power_off_at(replica_disk(w->replica[i]), 0);
    }
}
