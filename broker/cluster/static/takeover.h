/*
 * takeover.h - gives this group the queues of a group that will never run again.
 *
 * No owner can seal them, so the operator's word stands for the seal. All other groups must have answered, because the
 * lost one may have handed a queue to any of them. Loop thread.
 */
#ifndef BROKER_STATIC_TAKEOVER_H
#define BROKER_STATIC_TAKEOVER_H

#include "broker/cluster/static/exchange.h"

/* It begins with an initialized `put`, and is otherwise zeroed. */
struct takeover {
    Ledgermq__Command__StaticPut put; /* It gets a handover for each queue. */
    char **groups;                    /* The handovers share these consumer groups. */
    uint32_t group_count, group_cap;
};

/* Appends a local piece to each chain in exchange->known that only `lost` could continue. */
int takeover_plan(struct takeover *takeover, const struct front *f, struct exchange_result *exchange,
                  const char *lost, struct err *err) MUSTCHECK;
void takeover_release(struct takeover *takeover);

#endif
