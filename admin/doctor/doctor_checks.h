/* doctor_checks.h - the checks that doctor.c calls in other files. Each is a pure function of the facts. */
#ifndef ADMIN_DOCTOR_DOCTOR_CHECKS_H
#define ADMIN_DOCTOR_DOCTOR_CHECKS_H

#include "admin/doctor/doctor_facts.h"
#include "admin/doctor/doctor_report.h"

#define DOCTOR_DIFFERENCES_MAX \
    50u /* Limits the settings that are named for a cluster, and its disabled users. */

/* Checks that broker groups and nameservers agree with each other. */
void doctor_cluster_check(const struct doctor_facts *facts, struct doctor_report *report);
/* Checks the owed messages that a leader reports. `now_ms` is that leader's wall clock. */
void doctor_owed_check(const struct runtime_info *info, int64_t now_ms, const struct doctor_place *at,
                       struct doctor_report *report);
/* Checks static topics and retirements. */
void doctor_scaling_check(const struct doctor_facts *facts, struct doctor_report *report);
/* Checks a group's zones and standbys. `leader` is the status of its serving replica. */
void doctor_sites_check(const struct group_facts *g, const struct replica_status *leader,
                        struct doctor_report *report);
/* Adds a finding for each consumer group that waits on a topic which no broker group has, up to a limit. */
void doctor_topics_check(const struct doctor_facts *facts, struct doctor_report *report);
/* Gives each missing source of facts a critical finding, because its answer could have shown a critical fault. A
 * finding that already says why the source is missing becomes critical; otherwise CHECK_NOT_CHECKED is added.
 * Call it after all other checks. */
void doctor_coverage_check(const struct doctor_facts *facts, struct doctor_report *report);

#endif
