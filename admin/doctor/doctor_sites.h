/* doctor_sites.h - the checks of a group's zones and standbys. Pure. */
#ifndef ADMIN_DOCTOR_DOCTOR_SITES_H
#define ADMIN_DOCTOR_DOCTOR_SITES_H

#include "admin/doctor/doctor_facts.h"
#include "admin/doctor/doctor_report.h"

/* Adds the findings of one group. `leader` is the status of its serving replica. */
void doctor_sites_check(const struct group_facts *g, const struct replica_status *leader,
                        struct doctor_report *report);

#endif
