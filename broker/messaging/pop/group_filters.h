/*
 * group_filters.h - keeps a filter in a group's filter_set while its member is connected, also across a failover.
 *
 * The leader replicates the set (broker/state/leases/pop_filters.h): a new filter at once, other changes within a
 * second. Nothing is kept below LEVEL_READERS. Loop thread.
 */
#ifndef BROKER_POP_GROUP_FILTERS_H
#define BROKER_POP_GROUP_FILTERS_H

#include "broker/messaging/pop/filter_set.h"
#include "broker/pipeline/context/context.h"

/* It must not be freed while `saves` is above 0. */
struct group_filters {
    const struct front *f;
    struct filters *filters;
    struct str group; /* It is lent, and has a NUL behind it. */
    uint32_t topic_uid;
    uint64_t *all_bytes; /* See filter_set_add. */
    struct filter_set set;
    dl_term_t loaded_term; /* The set includes what the leaders before this term have stored. */
    uint64_t check_ms;     /* The loop time from which group_filters_check has work again. */
    uint32_t saves;        /* It counts the undecided entries. */
};

/* Returns true on a serving leader at LEVEL_READERS or above. */
bool group_filters_are_recorded(const struct front *f);
/* Returns true if this member's filter is known. Call it only while filters are recorded. */
bool group_filters_have_member(struct group_filters *g, struct str client_id);
/* Notes the filter of a pop or a heartbeat, and returns its id in the set. `client_id` is empty if it is unknown. */
uint64_t group_filters_note(struct group_filters *g, struct filter *filter, struct str expression,
                            struct str client_id, bool is_heartbeat);
/* Expires what no member uses at this loop time, and replicates the changes. Call it about once a second or more. */
void group_filters_check(struct group_filters *g, uint64_t now_ms);

#endif
