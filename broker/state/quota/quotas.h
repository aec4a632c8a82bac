/*
 * quotas.h - the replicated limits of topics and users. Apply only stores them; broker/pipeline/quota enforces them.
 *
 * A quota belongs to a name, and outlives its topic or user. Otherwise a tenant could lift a quota by deleting the
 * topic and creating it again. Quotas are lent until the next entry is applied. Loop thread.
 */
#ifndef BROKER_STATE_QUOTA_QUOTAS_H
#define BROKER_STATE_QUOTA_QUOTAS_H

#include "broker/state/tables/accounts.h"
#include "common/protocol/quota.h"

#define QUOTAS_MAX         10000u /* This limits the quotas of topics and users together. */
#define QUOTA_SUBJECT_SIZE (sizeof QUOTA_TOPIC + ACCOUNT_NAME_MAX)

struct quota {
    char subject[QUOTA_SUBJECT_SIZE];
    uint64_t limits[QUOTA_LIMITS]; /* 0 means no limit. At least one is set. */
};

/* Returns 0 if the table can hold such a quota, or ERR_INVALID with the reason. `err` may be NULL. */
int quota_check(struct str subject, const uint64_t limits[QUOTA_LIMITS], struct err *err) MUSTCHECK;
/* Returns the name in a subject that begins with `prefix`, or else an empty string. */
struct str quota_name(struct str subject, const char *prefix);

/* Returns the quota of a subject, or NULL. */
const struct quota *state_quota(const struct state *s, struct str subject);
/* Returns the quota of the subject that consists of QUOTA_TOPIC or QUOTA_USER and any name, or NULL. */
const struct quota *state_quota_of(const struct state *s, const char *prefix, struct str name);
/* Returns the first quota whose subject sorts after this one, or NULL. "" gives the first of all. */
const struct quota *state_quota_after(const struct state *s, struct str subject);

#endif
