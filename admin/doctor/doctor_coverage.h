/* doctor_coverage.h - reports what could not be checked, so that silence never lowers the exit status. Pure. */
#ifndef ADMIN_DOCTOR_COVERAGE_H
#define ADMIN_DOCTOR_COVERAGE_H

#include "admin/doctor/doctor_facts.h"
#include "admin/doctor/doctor_report.h"

/* Gives each missing source of facts a critical finding, because its answer could have shown a critical fault. A
 * finding that already says why the source is missing becomes critical; otherwise CHECK_NOT_CHECKED is added.
 * Call it after all other checks. */
void doctor_coverage_check(const struct doctor_facts *facts, struct doctor_report *report);

#endif
