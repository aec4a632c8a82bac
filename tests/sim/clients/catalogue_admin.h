/*
 * catalogue_admin.h - operators who create, change and delete topics, consumer groups and users. Each sends a request
 * to one group, and then often has that group share the result with the cluster. They do not wait for each other.
 */
#ifndef TESTS_SIM_CATALOGUE_ADMIN_H
#define TESTS_SIM_CATALOGUE_ADMIN_H

#include "tests/sim/checks/catalogue_history.h"

void catalogue_admins_start(struct sim_cluster *c, struct catalogue_history *history);

#endif
