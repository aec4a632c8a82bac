/*
 * mirror.h - all that the console knows of the cluster without asking: it asks all the time, in the background.
 *
 *     fleet -> broker -> node    nameservers; broker groups; their processes
 *                     -> feed -> census (admin)    topics, groups, offsets
 *     rules  -> problems         what is wrong with these two
 *     curves -> history          and how they were
 *
 * Loop thread. What is read from here is lent until the loop's next turn.
 */
#ifndef CONSOLE_MIRROR_MIRROR_H
#define CONSOLE_MIRROR_MIRROR_H

#include "console/cache/fleet.h"
#include "console/cache/history.h"
#include "console/cache/problems.h"
#include "console/cache/silence_file.h"

struct mirror {
    struct fleet fleet;
    struct census census;
    struct problems problems;
    struct silence_file *silence_file;
    struct history history;
    /* private */
    struct timer tick;
    uint64_t judged_ms;
};

struct mirror *mirror_new(struct loop *loop, const struct settings *settings, struct namesrv_list *namesrv);
/* The loop must not turn afterwards. */
void mirror_free(struct mirror *m);

#endif
