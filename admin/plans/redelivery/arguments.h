/* arguments.h - reads the arguments that letters.c and replay.c share. Private to admin/plans/redelivery. */
#ifndef ADMIN_PLANS_REDELIVERY_ARGUMENTS_H
#define ADMIN_PLANS_REDELIVERY_ARGUMENTS_H

#include "admin/messages/scan.h"
#include "admin/plans/redelivery.h"

/* Copies an argument that may be absent. *out is NULL then, and otherwise `text`. */
int redelivery_read_text(const struct plan *p, const char *key, char *text, size_t size, const char **out,
                         struct err *err) MUSTCHECK;

/* The texts of the conditions that all of these plans have. */
struct redelivery_texts {
    char group[PLAN_NAME_MAX + 1], tags[PLAN_NAME_MAX + 1], key[PLAN_NAME_MAX + 1], broker[PLAN_NAME_MAX + 1];
};
/* Reads them into a filter without a topic, which borrows `texts`. Call charset_close(out->charset) in any case. */
int redelivery_read_filter(const struct plan *p, struct redelivery_texts *texts, struct scan_filter *out,
                           struct err *err) MUSTCHECK;

#endif
