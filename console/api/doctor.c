/* doctor.c - answers /doctor with the findings of the cluster's checks; see doctor.h. */
#include "console/api/doctor.h"

#include <stdlib.h>

#include "admin/doctor/doctor.h"

void doctor_get(struct api_request *rq)
{
    int64_t backup_hours = DOCTOR_BACKUP_HOURS;
    struct doctor_facts facts;
    struct err err;
    if (!request_number(rq, "backupHours", 1, DOCTOR_BACKUP_HOURS_MAX, &backup_hours))
        return;
    if (doctor_facts_collect(request_site(rq), NULL, &facts, &err) != 0) {
        reply_error(rq, &err);
        return;
    }
    struct doctor_report report = doctor_examine(&facts, backup_hours);
    doctor_report_write(&report, reply_json(rq));
    free(report.findings);
    doctor_facts_release(&facts);
}
