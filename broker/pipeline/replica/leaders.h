/*
 * leaders.h - who has led the group, as this replica has seen it since its start. For RAFT_STATUS and
 * /metrics. Pure.
 */
#ifndef BROKER_FRONT_LEADERS_H
#define BROKER_FRONT_LEADERS_H

#include "dledger/core/types.h"

#define LEADERS_MAX 64u /* the newest are kept */

/* Times are of the wall clock; 0: not so, or not yet. */
struct office {
    dl_term_t term;
    dl_peer_t leader;
    uint64_t elected_ms; /* when this replica learnt of it */
    uint64_t serving_ms; /* known of its own terms only */
    uint64_t ended_ms;
    const char *why;          /* it has ended, see docs/internals/formats/stats.md */
    uint64_t parked, refused; /* requests and sends, while this replica waited for this leader */
};

/* Zeroed memory is an empty history. */
struct leaders {
    struct office offices[LEADERS_MAX]; /* the oldest first */
    uint32_t count;
    uint64_t parked, refused; /* as in the news that ended the last office */
    uint64_t changes;         /* offices after the first, forgotten ones too */
    uint64_t vacant_ms;       /* all gaps that are over */
};

struct leaders_news {
    dl_term_t term;
    dl_peer_t self, leader; /* leader: DL_NOBODY when none is known */
    bool serving;
    bool last_is_down; /* the connection to the last leader is lost */
    uint64_t now_ms;
    uint64_t parked, refused; /* since this replica's start */
};
void leaders_note(struct leaders *h, const struct leaders_news *n);
/* For how long in all no leader was known, since the first one. */
uint64_t leaders_vacant_ms(const struct leaders *h, uint64_t now_ms);

#endif
