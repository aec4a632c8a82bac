/*
 * catalogue_history.h - what must hold of the catalogue of a cluster (tests/sim/README.md):
 *
 *   C1  once faults end, all groups are members and have the same copy
 *   C2  a change for the cluster holds on each member that its answer names, and on all once the copies are equal,
 *       unless a later or a concurrent change has replaced it
 *   C3  a change for one group stays with that group
 *   C4  a password that was replaced, disabled or deleted never returns, and concurrent changes give no access
 *
 * The checker follows a few topics, consumer groups and users through each group's committed entries. It reads them
 * from the tables that serve clients, and does not use the catalogue's rules of precedence.
 */
#ifndef TESTS_SIM_CATALOGUE_HISTORY_H
#define TESTS_SIM_CATALOGUE_HISTORY_H

#include "tests/sim/checks/monitors.h"
#include "tests/sim/world/cluster.h"

/* Each request sets a value that no other does: a topic's sysFlag, a group's retryMaxTimes or a user's password. */
#define WATCHED_OBJECTS     6u
#define OBJECT_REQUESTS_MAX 63u /* for one object in a run */
#define PASSWORD_PREFIX     "password-"

/* Their names in the catalogue. The users are last. */
extern const char *const watched_objects[WATCHED_OBJECTS];

/* It lasts as long as the cluster. */
struct catalogue_history *catalogue_history_new(struct sim_cluster *c);

/* Call it before a share is sent. Returns a mark for catalogue_history_shared. */
uint32_t catalogue_history_mark(const struct catalogue_history *h, uint32_t object);
/* The group `source` has acknowledged the share. `committed` has a bit for each group that it says has it. */
void catalogue_history_shared(struct catalogue_history *h, uint32_t object, uint32_t mark, uint32_t source,
                              uint32_t committed);

/* Returns true, and the cause, while C1 is not reached. */
bool catalogue_history_is_waiting(const struct catalogue_history *h, char why[MONITOR_TEXT_MAX]);

#endif
