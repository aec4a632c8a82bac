/* disk_space.c - see disk_space.h. */
#include "broker/storage/retention/disk_space.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "broker/state/archive/archive.h"
#include "broker/state/state.h"
#include "broker/state/tables/halves.h"
#include "common/base/log.h"
#include "common/base/mem.h"

#define LOOK_MS        1000u
#define CARRY_SEGMENTS 2u /* One is written before one is freed, and objects have indexes. */
#define HALVES_SHARE   8u /* Undecided transactions may take one part in so many of the disk. */
#define AMPLE_SEGMENTS 4u /* With so much room for sends, carrying may take some of it. */
#define MIB            ((uint64_t)1 << 20)

struct disk_space_watch {
    struct loop *loop;
    const struct settings *settings;
    const struct state *state;
    struct dl_store *store;
    struct dl_node *node;
    const struct front *f;
    struct timer timer;
    /* There was room at this loop time. Asking the store for each message would take its lock. */
    uint64_t roomy_ms;
    uint64_t disk_bytes; /* the size of the disk at that time */
    bool told;           /* the log says that messages are refused */
    char why[SETTINGS_DIR_MAX + 256];
};

/* It is the same on all replicas, or they would hand the leadership back and forth. */
uint64_t disk_space_for_carrying(const struct disk_space_watch *w)
{
    bool carries = state_level(w->state) >= LEVEL_OWED && !settings_archives(w->settings);
    return carries ? CARRY_SEGMENTS * (uint64_t)w->settings->segment_bytes : 0;
}

/* An undecided transaction is copied when it is decided, and may be moved at the same time. */
uint64_t disk_space_for_copies(const struct disk_space_watch *w)
{
    return disk_space_for_carrying(w) +
           (state_level(w->state) >= LEVEL_OWED ? 2 * state_half_bytes(w->state) : 0);
}

bool disk_space_takes_half(const struct disk_space_watch *w)
{
    return state_level(w->state) < LEVEL_OWED || state_half_bytes(w->state) <= w->disk_bytes / HALVES_SHARE;
}

uint64_t disk_space_used_percent(struct dl_store *store)
{
    struct dl_space space;
    dl_store_space(store, &space);
    uint64_t all = space.used + space.available;
    return all > 0 ? space.used * 100 / all : 0;
}

/* Copies take room until the file of their originals is removed. Returns how much that may be now. */
static uint64_t copied_bytes(const struct disk_space_watch *w, const struct dl_space *space)
{
    dl_pos_t begin = state_log_begin(w->state);
    return MIN(begin - MIN(space->look.begin_pos, begin), state_archive(w->state)->carried_bytes);
}

/* Bytes that must be available for more messages. */
static uint64_t wanted(const struct disk_space_watch *w, const struct dl_space *space)
{
    uint64_t percent = 100 - (uint64_t)w->settings->disk_warning_percent;
    uint64_t by_level = (space->used + space->available) / 100 * percent;
    uint64_t enough = (uint64_t)w->settings->disk_warning_free_bytes;
    uint64_t bytes = by_level < enough ? by_level : enough;
    uint64_t needed = space->needed + disk_space_for_copies(w);
    return MAX(bytes, needed) - MIN(copied_bytes(w, space), disk_space_for_carrying(w));
}

uint64_t disk_space_shortfall(const struct disk_space_watch *w, const struct dl_space *space)
{
    uint64_t bytes = wanted(w, space);
    return bytes > space->available ? bytes - space->available : 0;
}

uint64_t disk_space_headroom(const struct disk_space_watch *w)
{
    struct dl_space space;
    dl_store_space(w->store, &space);
    uint64_t bytes = wanted(w, &space);
    return space.available > bytes ? space.available - bytes : 0;
}

bool disk_space_allows_carrying(const struct disk_space_watch *w, uint64_t bytes)
{
    struct dl_space space;
    dl_store_space(w->store, &space);
    dl_pos_t kept = dl_store_segment_of(w->store, dl_store_first_at(w->store, state_log_begin(w->state)));
    return kept <= space.look.begin_pos ||
           disk_space_headroom(w) >= AMPLE_SEGMENTS * (uint64_t)w->settings->segment_bytes ||
           copied_bytes(w, &space) + bytes <= disk_space_for_carrying(w);
}

bool disk_space_is_short_here(struct disk_space_watch *w, const char **why)
{
    struct dl_space space;
    dl_store_space(w->store, &space);
    uint64_t bytes = wanted(w, &space);
    w->disk_bytes = space.used + space.available;
    if (space.room && space.available >= bytes)
        return false;
    snprintf(w->why, sizeof w->why, "%s has %llu MiB free, messages are taken from %llu MiB on",
             w->settings->store_dir, (unsigned long long)(space.available / MIB),
             (unsigned long long)((bytes + MIB - 1) / MIB));
    *why = w->why;
    return true;
}

/* Sends must not use up the reserve of a follower without which nothing is committed, not even a deletion. */
static bool needs_full_follower(struct disk_space_watch *w, const char **why)
{
    const struct front *f = w->f;
    uint32_t voters = 0, roomy = 1;
    dl_peer_t full = DL_NOBODY;
    for (uint32_t i = 0; i < f->members->count; i++) {
        dl_peer_t id = f->members->id[i];
        struct dl_peer_view v;
        voters += f->members->voter[i];
        if (!f->members->voter[i] || id == f->self || !dl_node_peer_view(f->node, id, &v) || !v.joined)
            continue;
        if (v.lacks_room)
            full = id;
        else
            roomy += v.caught_up;
    }
    if (full == DL_NOBODY || roomy > voters / 2)
        return false;
    snprintf(w->why, sizeof w->why, "replica n%u has no room for its log, and the quorum needs it", full - 1);
    *why = w->why;
    return true;
}

bool disk_space_is_short(struct disk_space_watch *w, const char **why)
{
    uint64_t now_ms = loop_now_ms(w->loop);
    bool is_short =
        now_ms != w->roomy_ms && (disk_space_is_short_here(w, why) || needs_full_follower(w, why));
    w->roomy_ms = is_short ? UINT64_MAX : now_ms;
    return is_short;
}

static void on_time(void *arg)
{
    struct disk_space_watch *w = arg;
    const char *why = "";
    bool is_short = disk_space_is_short_here(w, &why);
    if (is_short && !w->told)
        LOG_ERROR("disk is full: no more messages are taken", "why=\"%s\"", why);
    else if (!is_short && w->told)
        LOG_INFO("disk has room: messages are taken again", "dir=%s", w->settings->store_dir);
    w->told = is_short;
    dl_node_set_disk_full(w->node, is_short);
    dl_store_look(w->store);
    timer_start(&w->timer, LOOK_MS);
}

struct disk_space_watch *disk_space_new(const struct front *f)
{
    struct disk_space_watch *w = mem_new(1, sizeof *w);
    w->loop = f->loop;
    w->roomy_ms = UINT64_MAX;
    w->settings = f->settings;
    w->state = f->state;
    w->store = f->store;
    w->node = f->node;
    w->f = f;
    timer_init(&w->timer, f->loop, on_time, w);
    timer_start(&w->timer, 0);
    return w;
}

/* It looks no more: the store may be closed. */
static void disk_space_stop(void *self, const struct front_event *)
{
    struct disk_space_watch *w = self;
    timer_stop(&w->timer);
}

static void disk_space_free(void *self, const struct front_event *)
{
    struct disk_space_watch *w = self;
    timer_release(&w->timer);
    free(w);
}

const struct module disk_space_module = {{
    [EVENT_STOP] = disk_space_stop,
    [EVENT_FREE] = disk_space_free,
}};
