/*
 * drained_stop.h - SIGUSR1 drains this replica (broker/pipeline/replica/replica_drain.h), and then stops it as SIGTERM
 * does.
 *
 * A service manager needs no key or certificate for that. A signal cannot be refused, so a replica that the quorum
 * needs stops without a drain. With a group address, or as the only replica, it stops at once. Loop thread.
 */
#ifndef BROKER_DRAINED_STOP_H
#define BROKER_DRAINED_STOP_H

#include "broker/pipeline/context/context.h"

struct audit;

struct drained_stop {
    const struct front *front; /* It is NULL until the signal. */
    struct replica_drain *replica_drain;
    const struct raft_status *raft_status;
    void (*stop)(void *arg);
    void *arg;
    struct timer step;
    uint64_t quorum_ms; /* The quorum was last known to hold at this time. */
    uint64_t deadline_ms;
};

/* `stop(arg)` will be called when the drain is over. */
void drained_stop_init(struct drained_stop *s, struct loop *loop, void (*stop)(void *arg), void *arg);
/* Begins the drain. A second call does nothing. */
void drained_stop_begin(struct drained_stop *s, const struct front *f, struct audit *audit,
                        struct replica_drain *replica_drain, const struct raft_status *raft_status);
void drained_stop_release(struct drained_stop *s);

#endif
