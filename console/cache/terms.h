/*
 * terms.h - who has led a broker group, put together from the histories of its replicas (RAFT_STATUS). Each of them
 * knows only what it has seen since its own start; what was heard once stays here when that replica ends. Pure.
 */
#ifndef CONSOLE_MIRROR_TERMS_H
#define CONSOLE_MIRROR_TERMS_H

#include "admin/figure.h"
#include "client/route/route.h"
#include "common/status/replica_status.h"

#define TERMS_MAX      64u /* the newest are kept */
#define REPLICA_ID_MAX 24u /* bytes with the NUL */

/* Doubles are figures. */
struct term {
    double number, elected_ms, serving_ms, ended_ms;
    char leader[REPLICA_ID_MAX];
    const char *cause; /* why the leader before it went; NULL: nobody has seen that */
    double gap_ms;     /* from noticing that to this leader's first answer, both by one replica's clock */
    uint32_t parked[ROUTE_REPLICAS_MAX], refused[ROUTE_REPLICAS_MAX]; /* by witness */
};

/* Zeroed memory is empty. */
struct terms {
    uint32_t count;
    struct term at[TERMS_MAX]; /* the oldest first */
};

/* `history` is that of a replica_status.
 * `witness`: any number below ROUTE_REPLICAS_MAX that stays the same for the replica called `self`. */
void terms_hear(struct terms *all, const struct json *history, const char *self, uint32_t witness);
/* The sum of `parked` or `refused`. */
double term_total(const struct term *t, const uint32_t *by_witness);

#endif
