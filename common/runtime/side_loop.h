/*
 * side_loop.h - a loop on a thread of its own that works for another loop, its *home*. The two exchange letters:
 * *orders* go to the thread, *reports* go home. Each side gathers what it writes during a turn and hands it over at
 * the turn's end, so a lock is taken once a turn and not once a letter. Letters arrive in their order.
 *
 * Home reads one batch of reports a turn, and a batch is limited, so that no turn is long. If home is behind, the
 * thread waits for it and reads no socket meanwhile. Home waits only in side_sync. Its orders have no limit here:
 * their writers count what they have under way.
 *
 * For the network threads (net_threads.h).
 */
#ifndef COMMON_SIDE_LOOP_H
#define COMMON_SIDE_LOOP_H

#include "common/runtime/letters.h"
#include "common/runtime/loop.h"

#define SIDE_BATCH_BYTES (512u * 1024) /* a batch ends with the letter that reaches this */
#define SIDE_NOTICE_MS   5u

struct side_loop;

struct side_ops {
    const char *name;     /* of the thread, at most 15 characters */
    uint32_t reports_max; /* in one batch */
    /* The letter is lent for the call. */
    void (*on_order)(void *arg, struct letter *order);   /* on the thread */
    void (*on_report)(void *arg, struct letter *report); /* at home */
};

/* ---- at home ---- */

/* `ops` must outlive it. A thread that cannot be started ends the process. */
struct side_loop *side_loop_start(struct loop *home, const struct side_ops *ops, void *arg);
/* Write an order; returns where its `len` bytes are to be put, at once. */
void *side_order(struct side_loop *side, uint32_t kind, size_t len);
void side_send_orders(struct side_loop *side);
/* Sends the orders, and waits until the thread has carried them out. That takes at most one more of its turns. */
void side_sync(struct side_loop *side);
/* The thread carries out all orders and ends; its last reports are read inside this call, and must not lead to
 * orders. Only while `home` is being freed: work that was posted to it still points here. */
void side_loop_free(struct side_loop *side);

/* ---- on the thread ---- */

struct loop *side_loop_loop(const struct side_loop *side);
/* Write a report, as side_order writes an order. It may wait for home first. */
void *side_report(struct side_loop *side, uint32_t kind, size_t len);
/* A report that is not worth waking home for. It goes with the next one that is, or after SIDE_NOTICE_MS. */
void *side_notice(struct side_loop *side, uint32_t kind, size_t len);

#endif
