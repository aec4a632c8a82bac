/*
 * sorted.h - the names of a table in ascending order, kept in order all the time: sorting 200,000 of them when
 * somebody asks would take a turn of 100 ms. Adding or removing one moves at most 1.6 MB. Private to broker/state.
 *
 * A name stands at the very beginning of its item, so that its address is the item's.
 */
#ifndef BROKER_STATE_SORTED_H
#define BROKER_STATE_SORTED_H

#include "common/base/bytes.h"

/* Zeroed memory is empty. */
struct sorted {
    char **names; /* lent */
    uint32_t count, cap;
};

void sorted_add(struct sorted *s, char *name);
void sorted_remove(struct sorted *s, const char *name);
/* How many names come before this one, or are the same. */
uint32_t sorted_behind(const struct sorted *s, struct str name);
/* The item's name; NULL: there is none. */
char *sorted_find(const struct sorted *s, struct str name);
void sorted_release(struct sorted *s);

#endif
