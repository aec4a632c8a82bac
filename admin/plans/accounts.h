/*
 * accounts.h - plans for the brokers' users, and for the rules of users and roles (docs/security/acl.md).
 *
 * A step's subject is "User:NAME" or "Role:NAME". A user's value is {roles, userStatus, userType}, and never has the
 * password. Each rule has a step of its own, with the value {actions, decision, policyType, resource, sourceIps}.
 * Values are spelt as brokers spell them. A role's first rule must precede its users, and a user its own rules.
 *
 * The catalogue does not show accounts, so groups that are down have no steps, and no step can be undone.
 */
#ifndef ADMIN_PLANS_ACCOUNTS_H
#define ADMIN_PLANS_ACCOUNTS_H

#include "admin/plans/plan.h"

extern const struct step_kind user_kind, rule_kind;

/* The arguments are user, password and settings. All five previews also take cluster, and refuse other arguments.
 * Those for users also make direct plans (direct.h), which leave it to the broker to check what exists. */
plan_preview preview_create_user, preview_change_user;
plan_preview preview_delete_user; /* user */
plan_preview preview_set_rule;    /* subject, rule */
plan_preview preview_delete_rule; /* subject, and a rule of which only policyType and resource count */
/* subject, rules [updates] [adds]. A rule without a decision is deleted, and {} deletes all. With adds, a rule keeps
 * the actions of the present one for its resource. If one rule cannot say both, the change is refused. */
plan_preview preview_direct_rules;
/* Refuses a plan with adds if sharing it could change an action that was not named. `first` is the first group's. */
int accounts_check_additions(const struct plan *first, const struct plan *p, struct err *err) MUSTCHECK;

/* Sets `after` to `before` with these settings, which may be NULL. An empty password leaves the present one. */
int accounts_change_user(struct step *s, const struct json *settings, struct str password,
                         struct err *err) MUSTCHECK;
/* Sets `after`. The step must be new, or one for the same policy type and resource. Its named.at[0] is then the
 * catalogue's field, such as "rule:Custom:Topic:orders". */
int accounts_set_rule(struct step *s, const struct json *rule, struct err *err) MUSTCHECK;
struct rule;
/* Parses the value of a rule's step into *out and returns that, or NULL if there is none. */
const struct rule *accounts_rule_of(const char *value, struct rule *out);
/* Adds a step with its `before` for each user and each rule of a running broker group. */
int accounts_gather(struct plan *p, const char *broker, struct err *err) MUSTCHECK;

#endif
