/*
 * rules.h - the actions allow, deny and revoke, which users and roles share. They are about the subcommand's name,
 * whose option is called "user" or "role".
 */
#ifndef TOOLS_MQADMIN_RULES_H
#define TOOLS_MQADMIN_RULES_H

#include "tools/mqadmin/cluster/accounts.h"
#include "tools/mqadmin/cluster/acl.h"

#define RULES_SUBJECT_SIZE (sizeof "User:" + PLAN_NAME_MAX)
#define RULES_CHANGES      (ACCOUNTS_CHANGES | VERB_NAMESRV | VERB_ONE_CLUSTER)

#define RESOURCE_OPTIONS                                                                   \
    {'t', "topic", OPT_VALUE | LIST_COMMAS, "topics, with commas; a name may end with *"}, \
        {'g', "group", OPT_VALUE | LIST_COMMAS, "consumer groups, in the same form"},      \
        {'r', "resources", OPT_VALUE | LIST_COMMAS, "other resources, such as Cluster:*"}
#define ALLOW_OPTIONS \
    RESOURCE_OPTIONS, {'a', "actions", OPT_REQUIRED | LIST_COMMAS, ACTIONS_MEANING}, SOURCES_OPTION
#define DENY_OPTIONS \
    RESOURCE_OPTIONS, {'a', "actions", OPT_VALUE | LIST_COMMAS, ACTIONS_MEANING " (All)"}, SOURCES_OPTION

/* Looks at the subject after the options were checked. An error stops the change. */
typedef int rules_check(struct admin *a, struct err *err);

/* Returns `text`, with "User:NAME" or "Role:NAME". */
const char *rules_subject(const struct admin *a, char text[RULES_SUBJECT_SIZE]);
/* Asks the running broker groups for the subject. It fails only if none answers. */
int rules_find_subject(struct admin *a, bool *exists, struct err *err) MUSTCHECK;
/* Fails with ERR_NOT_FOUND unless a running broker group has the subject. */
rules_check rules_require_subject;
/* Runs a deletion at all groups, and then fails with ERR_NOT_FOUND if no running one had the subject. */
int rules_delete_subject(struct admin *a, int (*delete)(struct admin *a, struct err *err),
                         struct err *err) MUSTCHECK;

/* These change the rules for the resources that the options above name. */
int rules_allow(struct admin *a, rules_check *check, struct err *err) MUSTCHECK;
int rules_deny(struct admin *a, rules_check *check, struct err *err) MUSTCHECK;
/* With the option -A, it removes all rules. */
int rules_revoke(struct admin *a, struct err *err) MUSTCHECK;

#endif
