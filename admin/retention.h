/*
 * retention.h - compares the settings that decide how long messages live (common/model/retention.def) between the
 * members of a cluster. Brokers cannot do that, since a value may stand in a broker.conf alone.
 */
#ifndef ADMIN_RETENTION_H
#define ADMIN_RETENTION_H

#include "admin/site.h"

#define OBJECT_RETENTION "Retention"
#define SETTING_ARCHIVE  "archive" /* Whether a group has an archiveUrl. */

/* Writes rows in the form of CATALOGUE_DIFFERENCES, for the members that a CATALOGUE_STATUS calls current. */
int retention_write_differences(struct site site, const struct json_doc *status, struct jw *w,
                                struct err *err) MUSTCHECK;

#endif
