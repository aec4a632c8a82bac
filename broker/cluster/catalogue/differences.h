/* differences.h - finds the settings in which the members of a catalogue differ, a slice at a time. Pure. */
#ifndef BROKER_CLUSTER_DIFFERENCES_H
#define BROKER_CLUSTER_DIFFERENCES_H

#include "broker/cluster/catalogue/comparable.h"
#include "common/json/json.h"

/* It is lent to the visitor. A NUL follows each text. */
struct difference {
    const struct catalogue *catalogue;
    struct str object, setting;
    struct member_value {
        bool is_compared;
        struct view_field field;
    } *values; /* one for each member */
};

struct difference_scan {
    uint32_t shard_count;
    /* The scan resumes here; both begin at 0. Clients see this cursor, so it must not contain an account's name. */
    uint32_t shard, position;
    /* It may be NULL. Otherwise later scans skip the shards that had no difference and are unchanged. */
    uint64_t *clean_digests;
    bool needs_groups; /* Brokers create no consumer group by themselves, so every member needs each. */
    void (*visit)(void *arg, const struct difference *difference);
    void *arg;
};

/* Works for a few milliseconds, and returns true at the end. The catalogue may change between two calls.
 * An object is missed or repeated only if a slice has ended within its shard, and that shard changes. */
bool differences_scan(const struct catalogue *c, struct difference_scan *scan);
/* Writes one element of the response's "differences". */
void difference_write(const struct difference *d, struct jw *w);

#endif
