/*
 * first_pulls.h - which topic of a name a connection first pulled from, for each of its groups.
 *
 * After a topic is deleted and created again, rewind.c learns here who may still hold an offset of the deleted one.
 * The table is in memory only, and drops the entry that was used least recently. Loop thread.
 */
#ifndef BROKER_CONSUME_FIRST_PULLS_H
#define BROKER_CONSUME_FIRST_PULLS_H

#include "broker/pipeline/request/pending.h"
#include "broker/state/state.h"

/* All zeros is an empty table. */
struct first_pulls {
    struct first_pull *rows; /* a hash table, the most recently used last */
};

/* Records that the request's connection pulls from this topic for this group. */
void first_pulls_note(struct first_pulls *table, const struct pending *request, struct str group,
                      const struct topic *topic);
/* Returns true if the request's connection has pulled for this group from an earlier topic of the same name. */
bool first_pulls_precede(const struct first_pulls *table, const struct pending *request, struct str group,
                         const struct topic *topic);
void first_pulls_release(struct first_pulls *table);

#endif
