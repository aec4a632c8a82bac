/*
 * durability.h - what the sender of a message waits for, and the names for it in properties, attributes and answers.
 * docs/reference/guarantees.md says what each class survives.
 */
#ifndef COMMON_DURABILITY_H
#define COMMON_DURABILITY_H

#include "common/base/bytes.h"

/* The strongest first. */
enum durability {
    DURABILITY_UNSET,
    DURABILITY_STRICT,   /* synced on a majority of the replicas */
    DURABILITY_MAJORITY, /* written on a majority, perhaps to the page cache only */
    DURABILITY_ASYNC,    /* taken by the leader */
    DURABILITIES
};

#define DURABILITY_RULE "must be strict, majority or async"

static inline const char *durability_name(enum durability d)
{
    static const char *const names[DURABILITIES] = {"", "strict", "majority", "async"};
    return names[d];
}

/* DURABILITY_UNSET for any other text. */
static inline enum durability durability_named(struct str name)
{
    for (enum durability d = DURABILITY_STRICT; d < DURABILITIES; d++)
        if (str_is(name, durability_name(d)))
            return d;
    return DURABILITY_UNSET;
}

#endif
