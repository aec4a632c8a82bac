/* rot.c - see rot.h. */
#include "tests/sim/faults/rot.h"

#include <stdio.h>

#include "common/base/mem.h"
#include "dledger/store/meta.h"
#include "dledger/store/segment.h"
#include "tests/lib/chance.h"
#include "tests/sim/checks/checks.h"
#include "tests/sim/clients/consumers.h"
#include "tests/sim/replica/replica.h"
#include "tests/sim/world/state_file.h"

#define SPOTS_MAX  4u /* on one disk at a time */
#define SPOT_BYTES 8u
#define PATH_BYTES 96u
#define BLOCK_AT   100u /* where in an index block the next text stands instead of a row */
#define BLOCK_ROT  "all rotten"

/* Where the files of a store can be: a snapshot's go from one to the next. */
static const char *const dirs[] = {"incoming/", "install/", ""};

/* Rotten bytes in a file. */
struct spot {
    char path[PATH_BYTES]; /* below one of `dirs` */
    uint64_t offset;
    uint8_t bytes[SPOT_BYTES];
};

struct rot {
    struct world *w;
    set_t who;
    struct spots {
        struct spot at[SPOTS_MAX];
        uint32_t count;
        struct spot last_gone; /* A power cut may undo the removal of its file. */
    } spots[SIM_REPLICAS_MAX];
};

/* ---- is it still there? ---- */

/* A repair reaches the medium sector by sector, so a spot that spans two is there until both are repaired. */
static bool is_partly_equal(const struct spot *spot, const uint8_t *bytes)
{
    size_t first = FAKEDISK_SECTOR - spot->offset % FAKEDISK_SECTOR;
    if (first >= SPOT_BYTES)
        return memcmp(bytes, spot->bytes, SPOT_BYTES) == 0;
    return memcmp(bytes, spot->bytes, first) == 0 ||
           memcmp(bytes + first, spot->bytes + first, SPOT_BYTES - first) == 0;
}

static bool is_there(struct replica *r, const struct spot *spot)
{
    char path[2 * PATH_BYTES];
    uint8_t bytes[SPOT_BYTES];
    for (size_t i = 0; i < sizeof dirs / sizeof dirs[0]; i++) {
        snprintf(path, sizeof path, "%s%s", dirs[i], spot->path);
        if (fakedisk_medium_read(replica_disk(r), path, spot->offset, bytes, SPOT_BYTES) == SPOT_BYTES &&
            is_partly_equal(spot, bytes))
            return true;
    }
    return false;
}

/* How many index blocks the checkpoint keeps, from slot *first on. */
static uint32_t count_blocks(struct memory_checkpoint *m, uint32_t *first)
{
    uint32_t end = *first = memory_checkpoint_door(m).next_slot(m);
    while (*first > 0 && memory_checkpoint_block(m, *first - 1))
        --*first;
    return end - *first;
}

/* Also one that has come from another replica, in a snapshot. */
static bool has_rotten_block(const struct replica *r)
{
    struct memory_checkpoint *m = state_file_of(replica_machine(r));
    uint32_t first, count = count_blocks(m, &first);
    for (uint32_t i = 0; i < count; i++)
        if (memcmp(memory_checkpoint_block(m, first + i) + BLOCK_AT, BLOCK_ROT, sizeof BLOCK_ROT) == 0)
            return true;
    return false;
}

set_t rot_who(struct rot *rot)
{
    for (dl_peer_t id = 1; id <= rot->w->replicas && rot->w->tune.rot; id++) {
        struct replica *r = rot->w->replica[id - 1];
        struct spots *spots = &rot->spots[id - 1];
        if (!replica_alive(r))
            continue;
        for (uint32_t i = spots->count; i-- > 0;) {
            if (is_there(r, &spots->at[i]))
                continue;
            spots->last_gone = spots->at[i];
            spots->at[i] = spots->at[--spots->count];
        }
        bool rotten = spots->count > 0 || state_file_is_rotten(replica_machine(r)) || has_rotten_block(r);
        rot->who = rotten ? rot->who | set_of(id) : rot->who & ~set_of(id);
    }
    return rot->who;
}

void rot_on_start(struct rot *rot, struct replica *r)
{
    struct spots *spots = &rot->spots[replica_id(r) - 1];
    if (!spots->last_gone.path[0] || spots->count == SPOTS_MAX || !is_there(r, &spots->last_gone))
        return;
    spots->at[spots->count++] = spots->last_gone;
    spots->last_gone = (struct spot){0};
    rot->who |= set_of(replica_id(r));
}

bool rot_may_have(const struct rot *rot, const struct replica *r)
{
    return rot->who & set_of(replica_id(r));
}

/* ---- files ---- */

/* Somewhere from `from` to before `end`. False: nothing of that is on the medium. */
static bool spoil(struct rot *rot, struct replica *r, const char *dir, const char *name, uint64_t from,
                  uint64_t end)
{
    struct spots *spots = &rot->spots[replica_id(r) - 1];
    struct spot spot = {0};
    char path[2 * PATH_BYTES];
    if (spots->count == SPOTS_MAX || from + SPOT_BYTES > end)
        return false;
    snprintf(spot.path, sizeof spot.path, "%s", name);
    snprintf(path, sizeof path, "%s%s", dir, name);
    spot.offset = rng_between(&rot->w->rng, from, end - SPOT_BYTES);
    if (fakedisk_medium_read(replica_disk(r), path, spot.offset, spot.bytes, SPOT_BYTES) != SPOT_BYTES)
        return false;
    bool cached = !dir[0] && rng_chance(&rot->w->rng, 0.5);
    for (uint32_t i = 0; i < SPOT_BYTES; i++) {
        uint8_t mask = (uint8_t)rng_between(&rot->w->rng, 1, 255);
        (cached ? fakedisk_flip_medium : fakedisk_flip)(replica_disk(r), path, spot.offset + i, mask);
        spot.bytes[i] ^= mask;
    }
    world_note(rot->w, "n%u: %s rots at %llu, cached=%d", replica_id(r) - 1, path,
               (unsigned long long)spot.offset, cached);
    spots->at[spots->count++] = spot;
    return true;
}

static uint64_t size_of(struct replica *r, const char *path)
{
    int64_t size = fakedisk_file_size(replica_disk(r), path);
    return size > 0 ? (uint64_t)size : 0;
}

/* The slot that knows less. False in the middle of saving a vote, and when a slot is rotten already. */
static bool read_hard(struct replica *r, struct meta_slot *slot)
{
    uint8_t blocks[2][META_BLOCK_BYTES];
    struct meta_slot other;
    bool good = fakedisk_medium_read(replica_disk(r), META_PATH, 0, blocks, sizeof blocks) == sizeof blocks &&
                meta_slot_decode(blocks[0], slot) == 0 && meta_slot_decode(blocks[1], &other) == 0 &&
                dl_hard_equal(slot->hard, other.hard);
    if (good && other.commit < slot->commit)
        *slot = other;
    return good;
}

/* Consumers ask for it before the scrubber comes by. A segment is named after its position in the log. */
static void rot_record(struct rot *rot, struct replica *r, const struct dl_segment_file *file)
{
    const struct spots *spots = &rot->spots[replica_id(r) - 1];
    if (!spoil(rot, r, "", file->path, SEGMENT_HEAD_BYTES, file->bytes))
        return;
    dl_pos_t begin = strtoull(strrchr(file->path, '/') + 1, NULL, 10);
    rot->w->count.rot_in_records++;
    if (rot->w->consumers)
        consumers_read_again(rot->w->consumers,
                             begin + spots->at[spots->count - 1].offset - SEGMENT_HEAD_BYTES);
}

/* Up to the commit point that the disk knows of; rot_last_batch is for what lies behind it. */
static void rot_segment(struct rot *rot, struct replica *r, const struct meta_slot *hard)
{
    struct world *w = rot->w;
    uint32_t count;
    struct dl_segment_file *files = dl_store_segments(
        replica_store(r), &(struct dl_place){.index = hard->commit, .end = hard->commit_end}, &count);
    if (!files)
        return;
    const struct dl_segment_file *file =
        &files[rng_chance(&w->rng, 0.3) ? count - 1 : rng_below(&w->rng, count)];
    if (rng_chance(&w->rng, 0.25))
        w->count.rot_in_heads += spoil(rot, r, "", file->path, 0, SEGMENT_HEAD_BYTES);
    else if (file->complete && rng_chance(&w->rng, 0.4))
        w->count.rot_in_index_files += spoil(rot, r, "", file->index_path, 0, size_of(r, file->index_path));
    else
        rot_record(rot, r, file);
    free(files);
}

/* Both slots only of a process that has ended: while one runs, the checkers read its vote there. */
static void rot_hard(struct rot *rot, struct replica *r)
{
    struct world *w = rot->w;
    bool both = replica_id(r) != w->tune.spared && rng_chance(&w->rng, 0.4);
    uint64_t one = rng_below(&w->rng, 2);
    if (both)
        replica_crash(r, 0.0, 10 * MS);
    for (uint64_t slot = 0; slot < 2; slot++)
        if (both || slot == one)
            w->count.rot_in_hard_state +=
                spoil(rot, r, "", META_PATH, slot * META_BLOCK_BYTES, (slot + 1) * META_BLOCK_BYTES);
}

static void rot_state(struct rot *rot, struct replica *r)
{
    struct world *w = rot->w;
    struct memory_checkpoint *m = state_file_of(replica_machine(r));
    uint32_t first, count = count_blocks(m, &first);
    if (count > 0 && rng_chance(&w->rng, 0.7)) {
        world_note(w, "n%u: an index block rots", replica_id(r) - 1);
        memcpy(memory_checkpoint_block(m, first + (uint32_t)rng_below(&w->rng, count)) + BLOCK_AT, BLOCK_ROT,
               sizeof BLOCK_ROT);
        w->count.rot_in_blocks++;
    } else if (replica_id(r) != w->tune.spared) {
        world_note(w, "n%u: the checkpoint rots", replica_id(r) - 1);
        state_file_rot(replica_machine(r));
        w->count.rot_in_checkpoints++;
    }
}

void rot_store(struct rot *rot, struct replica *r)
{
    struct meta_slot hard;
    if (!read_hard(r, &hard))
        return;
    if (rng_chance(&rot->w->rng, 0.6))
        rot_segment(rot, r, &hard);
    else if (rng_chance(&rot->w->rng, 0.6))
        rot_state(rot, r);
    else
        rot_hard(rot, r);
    rot->who |= set_of(replica_id(r));
}

/* Sometimes the flush mark behind the entry is hit too, as when both share a sector. */
void rot_last_batch(struct rot *rot, struct replica *r, double keep, uint64_t down_us)
{
    struct world *w = rot->w;
    struct dl_store_view log;
    struct dl_entry e;
    dl_store_view(replica_store(r), &log);
    if (log.persisted == 0 || dl_store_entry(replica_store(r), log.persisted, &e) != 0)
        return;
    buf_unref(e.buf);
    uint32_t count;
    struct dl_segment_file *files = dl_store_segments(
        replica_store(r), &(struct dl_place){.index = e.index, .end = e.pos + e.len}, &count);
    if (!files)
        return;
    const struct dl_segment_file *file = &files[count - 1];
    replica_crash(r, keep, down_us);
    if (spoil(rot, r, "", file->path, file->bytes - e.len, file->bytes)) {
        rot->who |= set_of(replica_id(r));
        checks_on_last_batch_damaged(w->checks, r);
        if (rng_chance(&w->rng, 0.3) && size_of(r, file->path) > file->bytes)
            fakedisk_flip(replica_disk(r), file->path, file->bytes, 0xff);
    }
    free(files);
}

/* ---- snapshots ---- */

struct choice {
    struct rng *rng;
    uint64_t count;
    char name[PATH_BYTES];
};

static void consider(void *arg, const char *name)
{
    struct choice *c = arg;
    if (rng_below(c->rng, ++c->count) == 0)
        snprintf(c->name, sizeof c->name, "log/%s", name);
}

void rot_snapshot(struct rot *rot, struct replica *r)
{
    struct disk *disk = fakedisk_disk(replica_disk(r));
    struct choice c = {&rot->w->rng, 1, "state/data.mdb"};
    bool fetches = disk->ops->list(disk, "incoming/log", consider, &c) == 0;
    uint64_t from = strstr(c.name, ".seg") ? SEGMENT_HEAD_BYTES : 0;
    if (!spoil(rot, r, fetches ? "incoming/" : "snapshot/", c.name, from, from + DL_RECORD_HEAD))
        return;
    rot->who |= set_of(replica_id(r));
    rot->w->count.rot_in_snapshots++;
}

struct rot *rot_new(struct world *w)
{
    struct rot *rot = mem_new(1, sizeof *rot);
    rot->w = w;
    return rot;
}
