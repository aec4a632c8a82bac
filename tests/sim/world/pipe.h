/*
 * pipe.h - one direction of a TCP connection: what is written arrives later and in order, or not at all from some
 * point on. A pipe must last as long as its world.
 */
#ifndef TESTS_SIM_PIPE_H
#define TESTS_SIM_PIPE_H

#include <sys/queue.h>

#include "common/base/buf.h"
#include "tests/sim/world/world.h"

/* The beginning of a writer's own record, which is allocated. The pipe frees it and releases its frame. */
struct parcel {
    STAILQ_ENTRY(parcel) link;
    uint64_t at_us;
    struct buf *frame; /* May be NULL. */
};

struct pipe {
    struct world *w;
    /* Hands over a parcel and returns 0, or returns after how many microseconds to try again. */
    uint64_t (*deliver)(void *arg, const struct parcel *p);
    void *arg;
    STAILQ_HEAD(, parcel) parcels;
    bool is_scheduled;
};

void pipe_init(struct pipe *p, struct world *w, uint64_t (*deliver)(void *arg, const struct parcel *p),
               void *arg);
void pipe_write(struct pipe *p, struct parcel *parcel, uint64_t delay_us);
/* Drops all that is under way. */
void pipe_clear(struct pipe *p);

/* Joins the two parts of a frame, and takes over both references. Either may be NULL. */
struct buf *frame_join(struct buf *head, struct buf *body);

#endif
