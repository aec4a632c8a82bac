/*
 * feed.h - keeps the census up to date with one broker group. Its leader is asked for what has changed (STATS_CHANGES).
 * One that does not know this request is asked row by row on a thread, first about the topics that somebody looks at.
 * Loop thread.
 */
#ifndef CONSOLE_MIRROR_FEED_H
#define CONSOLE_MIRROR_FEED_H

#include "admin/stats/census.h"
#include "client/route/route.h"
#include "console/cache/poll.h"

#define WANTED_FOR_MS 10000u /* after somebody has looked */

/* What all feeds share. */
struct feeds {
    struct loop *loop;
    struct census *census;
    uint64_t stale_ms;  /* numbers count for so long after the last answer */
    uint64_t wanted_ms; /* when somebody last looked at anything, by clock_mono_ms */
    uint32_t count;
    struct worker *threads; /* made when first needed; the owner frees it before any feed */
};

struct feed {
    struct source source;
    struct poll poll;
    bool on_thread; /* it must not be released now, unless the threads are gone */
    /* private */
    struct feeds *all;
    struct change_cursor cursor;
    uint64_t complete_ms; /* when a pass last ended, by clock_mono_ms */
    uint64_t anew_ms;     /* when all topics were last asked for */
    uint32_t pages[2];    /* of the last two passes */
    struct round *round;  /* NULL: the leader is not known to lack STATS_CHANGES */
};

void feed_init(struct feed *f, struct feeds *all, const char *name);
/* Takes its part out of the census. */
void feed_release(struct feed *f);
/* Asks the first address of `leader` if that is due. `why`: there is none, for this reason. */
void feed_tick(struct feed *f, const struct route_broker *leader, const char *why);

#endif
