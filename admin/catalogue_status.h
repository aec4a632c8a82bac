/* catalogue_status.h - asks a broker group about its cluster's members, and about the settings in which they differ. */
#ifndef ADMIN_CATALOGUE_STATUS_H
#define ADMIN_CATALOGUE_STATUS_H

#include "admin/site.h"
#include "common/protocol/catalogue_status.h"

/* With `refreshes` the group first fetches from the others, and the asker has ASK_TIMEOUT_MS afterwards.
 * json_free(*out); it is NULL after an error. */
int catalogue_status_load(struct site site, const struct route_broker *b, bool refreshes,
                          struct json_doc **out, struct err *err) MUSTCHECK;
bool catalogue_status_has_member(const struct json_doc *status, const char *name);
/* Joins the differences of retention.h and all pages of the others into {"differences": [...], "hidden": N}.
 * `status` is that of `b`. json_free(*out); it is NULL after an error. */
int catalogue_differences_load(struct site site, const struct route_broker *b, const struct json_doc *status,
                               struct json_doc **out, struct err *err) MUSTCHECK;

#endif
