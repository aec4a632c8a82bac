/*
 * pieces.h - long work on a loop's thread, done a piece at a time.
 *
 * A loop must come back to its sockets within milliseconds. Example: a leader that writes one answer for 80 ms sends
 * no heartbeat in that time, and every other client waits. Such work is split into pieces of at most some tenths of
 * a millisecond each. All works together get PIECES_TURN_US of every turn, one piece each in rotation. The works
 * of one client have one place in that rotation between them, so its thousand slow ones delay others as one does.
 *
 * A request passes through several turns. So while works are left over from the last turn, they get only as much time
 * as everything else has taken since, but at least PIECES_TURN_MIN_US. An otherwise idle loop then turns quickly.
 *
 * Tables may change between two pieces: walk.h goes through them all the same. Loop thread only.
 */
#ifndef COMMON_PIECES_H
#define COMMON_PIECES_H

#include <sys/queue.h>

#include "common/runtime/loop.h"

#define PIECES_TURN_US     2000u
#define PIECES_TURN_MIN_US 200u

/* One long work; its owner's memory. */
struct piecework {
    /* Do the next piece. False: that was the last one, and the work may be gone now. */
    bool (*next)(void *arg);
    void (*drop)(void *arg); /* pieces_release finds it waiting: free it. NULL: its owner does */
    void *arg;
    uint64_t client; /* any number for whom it is done; 0: it has a place of its own */
    bool waits;      /* private, as the rest: it is in a list */
    struct share *share;
    TAILQ_ENTRY(piecework) link;
};

/* The works of one loop. */
struct pieces {
    struct loop *loop;
    struct timer again;
    TAILQ_HEAD(, piecework) waiting;
    struct share *shares;       /* by client */
    uint64_t turn_ms, spent_us; /* in the turn that began at turn_ms */
    uint64_t cut_us;            /* A turn gets so much less than PIECES_TURN_US. */
    uint64_t paused_us;         /* The monotonic time at which the last run ended. */
    bool running;
};

void pieces_init(struct pieces *p, struct loop *loop); /* *p must stay where it is */
/* The works that still wait are dropped. */
void pieces_release(struct pieces *p);
/* Begin: pieces are done at once as long as this turn has time for them, so that short work is over when this
 * returns. The rest follows in the next turns. */
void pieces_start(struct pieces *p, struct piecework *w);
/* Its owner needs it no longer. Not from inside its own next(), which returns false instead. */
void pieces_stop(struct pieces *p, struct piecework *w);

#endif
