/* named.h - what plans for topics, consumer groups and quotas have in common. `kind` is one of their three kinds. */
#ifndef CLIENT_ADMIN_PLANS_NAMED_H
#define CLIENT_ADMIN_PLANS_NAMED_H

#include "admin/plans/plan.h"

const char *named_name(const struct step *s);
struct step *named_add_one(struct plan *p, const struct step_kind *kind, const char *broker, struct str name);
/* Into an empty plan: a step with its `before` for each name at each broker group that is meant. The argument "topic"
 * is one name, and "topics" an array of them; so are "group" and "groups". A quota has "subject". */
int named_add(struct plan *p, const struct step_kind *kind, struct err *err) MUSTCHECK;
/* The same where it exists. ERR_NOT_FOUND names one that is nowhere. */
int named_add_existing(struct plan *p, const struct step_kind *kind, struct err *err) MUSTCHECK;
/* Gives each step of named_add the value that `change` makes of these settings for a new object. ERR_EXISTS, unless the
 * object is nowhere, or an interrupted creation has left it with this very value on only some broker groups. */
int named_create(struct plan *p, int (*change)(struct step *, const struct json *, struct err *),
                 const struct json *settings, struct err *err) MUSTCHECK;
/* ERR_INVALID: the step would make something whose name no broker takes. */
int named_check_new(const struct step *s, enum model_kind kind, struct err *err) MUSTCHECK;
/* Set `after` to `before` with the members of `settings`, which may be NULL. */
int named_merge(struct step *s, const struct json *settings, struct err *err) MUSTCHECK;

#endif
