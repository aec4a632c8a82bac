/*
 * comparable.h - the settings of one object on one member, in a form in which equal meanings are equal texts.
 *
 * A setting that has its default is left out, and so is all that may differ in a healthy cluster. Pure.
 */
#ifndef BROKER_CLUSTER_COMPARABLE_H
#define BROKER_CLUSTER_COMPARABLE_H

#include "broker/state/catalogue/catalogue.h"
#include "common/protocol/catalogue_status.h"

#define DISABLED_CAUSE_SIZE (OBJECT_NAME_SIZE + 64)

struct comparable {
    bool exists;
    bool is_wanted_everywhere;             /* A member that lacks the object differs from this one. */
    bool may_be_missing;                   /* This member has no use for the object. */
    struct object_view settings;           /* Passwords and rules are as the catalogue has them. */
    char disabled_by[DISABLED_CAUSE_SIZE]; /* It is empty unless the catalogue has disabled this user. */
};

/* The caller clears the result's settings. */
struct comparable comparable_of(const struct catalogue *c, struct str object, const char *member);
/* Writes a setting for people, but never a password. `value` may be NULL. */
void comparable_describe(struct str name, const struct view_field *value, struct bld *out);
/* Returns true if this change of a setting may allow what was refused. Both values may be NULL. */
bool comparable_widens(struct str name, const struct view_field *from, const struct view_field *to);

#endif
