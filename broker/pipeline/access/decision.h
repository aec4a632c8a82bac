/*
 * decision.h - do the rules of a user meet one need? As in RocketMQ's AclAuthorizationHandler, with roles added.
 *
 * The user's own rules and those of its roles count alike. Of those that fit resource, action and address the strongest
 * decides: Custom before Default; then the whole name, the longer prefix, "Topic:*", "*"; then Deny before Allow.
 * (RocketMQ's comment says the same of a tie, but its code lets Allow win.) Where no rule fits, the answer is no.
 *
 * Some topics hold messages of other topics. "Allow Topic:*, Deny Topic:salaries" must not let salaries be read from
 * there, so stars do not reach them. For %RETRY%g and %DLQ%g a rule with the whole name decides; without one the rules
 * for Group:g do, and Pub counts as Sub. For internal names, common/protocol/internal_names.c says which rules count.
 * Pure; any thread.
 */
#ifndef BROKER_ACCESS_DECISION_H
#define BROKER_ACCESS_DECISION_H

#include "broker/pipeline/access/needs.h"
#include "broker/state/tables/accounts.h"

/* Who asks, from where, and in which cluster. */
struct applicant {
    const struct account *user;
    const union addr *peer; /* NULL: not known. A rule with addresses then fits only if it denies */
    struct str cluster, trace_topic;
};

/* Whether the user is Super or disabled is not looked at. *judged: the need by which it was decided, to be told to the
 * user; its name lies in the name of `need`, or of the cluster. */
bool decision_allows(const struct applicant *who, const struct need *need, struct need *judged);
/* Returns true if the rules meet this need for some other group that `is_usable`, and none names the need's own group,
 * in full or by a prefix. */
bool decision_allows_other_group(const struct applicant *who, const struct need *need,
                                 bool (*is_usable)(const void *arg, struct str group), const void *arg);

#endif
