/* disk_space.c - see disk_space.h. */
#include "broker/storage/retention/disk_space.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/base/log.h"
#include "common/base/mem.h"

#define LOOK_MS 1000u
#define MIB     ((uint64_t)1 << 20)

struct disk_space_watch {
    struct loop *loop;
    const struct settings *settings;
    struct dl_store *store;
    struct dl_node *node;
    struct timer timer;
    /* There was room at this loop time. Asking the store for each message would take its lock. */
    uint64_t roomy_ms;
    bool told; /* the log says that messages are refused */
    char why[SETTINGS_DIR_MAX + 256];
};

/* Bytes that must be available for more messages. */
static uint64_t wanted(const struct disk_space_watch *w, const struct dl_space *space)
{
    uint64_t percent = 100 - (uint64_t)w->settings->disk_warning_percent;
    uint64_t by_level = (space->used + space->available) / 100 * percent;
    uint64_t enough = (uint64_t)w->settings->disk_warning_free_bytes;
    uint64_t bytes = by_level < enough ? by_level : enough;
    return bytes > space->needed ? bytes : space->needed;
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

static bool is_short_now(struct disk_space_watch *w, const char **why)
{
    struct dl_space space;
    dl_store_space(w->store, &space);
    uint64_t bytes = wanted(w, &space);
    if (space.room && space.available >= bytes)
        return false;
    snprintf(w->why, sizeof w->why, "%s has %llu MiB free, messages are taken from %llu MiB on",
             w->settings->store_dir, (unsigned long long)(space.available / MIB),
             (unsigned long long)((bytes + MIB - 1) / MIB));
    *why = w->why;
    return true;
}

bool disk_space_is_short(struct disk_space_watch *w, const char **why)
{
    uint64_t now_ms = loop_now_ms(w->loop);
    bool is_short = now_ms != w->roomy_ms && is_short_now(w, why);
    w->roomy_ms = is_short ? UINT64_MAX : now_ms;
    return is_short;
}

static void on_time(void *arg)
{
    struct disk_space_watch *w = arg;
    const char *why = "";
    bool is_short = is_short_now(w, &why);
    if (is_short && !w->told)
        LOG_ERROR("disk is full: no more messages are taken", "why=\"%s\"", why);
    else if (!is_short && w->told)
        LOG_INFO("disk has room: messages are taken again", "dir=%s", w->settings->store_dir);
    w->told = is_short;
    dl_node_set_disk_full(w->node, is_short);
    dl_store_look(w->store);
    timer_start(&w->timer, LOOK_MS);
}

struct disk_space_watch *disk_space_new(struct loop *loop, const struct settings *settings,
                                        struct dl_store *store, struct dl_node *node)
{
    struct disk_space_watch *w = mem_new(1, sizeof *w);
    w->loop = loop;
    w->roomy_ms = UINT64_MAX;
    w->settings = settings;
    w->store = store;
    w->node = node;
    timer_init(&w->timer, loop, on_time, w);
    timer_start(&w->timer, 0);
    return w;
}

void disk_space_stop(struct disk_space_watch *w)
{
    timer_stop(&w->timer);
}

void disk_space_free(struct disk_space_watch *w)
{
    timer_release(&w->timer);
    free(w);
}
