/* doctor.h - the checks of `mqadmin doctor` and of the console's page Doctor (docs/reference/errors/doctor.md).
 * Pure. */
#ifndef CLIENT_ADMIN_DOCTOR_H
#define CLIENT_ADMIN_DOCTOR_H

#include "admin/doctor/doctor_facts.h"
#include "admin/doctor/doctor_report.h"

#define DOCTOR_BACKUP_HOURS     48
#define DOCTOR_BACKUP_HOURS_MAX 100000

/* A backup may be `backup_hours` old, 1 to DOCTOR_BACKUP_HOURS_MAX. free(report.findings). */
struct doctor_report doctor_examine(const struct doctor_facts *facts, int64_t backup_hours);

#endif
