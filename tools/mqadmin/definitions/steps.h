/*
 * steps.h - relates the steps of a plan to the entries of a file. An entry has one step at each broker group, and one
 * more for each of its rules; a role has only those. Pure.
 */
#ifndef TOOLS_MQADMIN_DEFINITIONS_STEPS_H
#define TOOLS_MQADMIN_DEFINITIONS_STEPS_H

#include "admin/plans/plan.h"
#include "tools/mqadmin/definitions/file.h"

/* Steps are sorted by these members, in this order. The texts are lent. */
struct step_key {
    enum section section;
    const char *name, *broker;
    const char *rule; /* This is a rule's field, or "". In a search, NULL matches any. */
};

/* Returns the key of a step, whose texts stay the step's. */
struct step_key steps_key(const struct step *s);
/* Sorts the plan's steps by their keys. */
void steps_sort(struct plan *p);
/* Searches the first `count` steps, which are sorted. Returns NULL if none has the key. */
const struct step *steps_find(const struct plan *p, uint32_t count, struct step_key key);
/* Adds an empty step for each of the file's roles and users, or else of its other entries, that the first `sorted`
 * steps lack. */
void steps_add_missing(struct plan *p, uint32_t sorted, const struct definitions_file *f, bool of_accounts);
/* Returns the step's entry, or NULL. That of a static topic is for all groups, because its queues can move. */
const struct definition *steps_definition(const struct definitions_file *f, const struct step *s);

#endif
