/* acl.h - what `user describe` shares with getAcl. */
#ifndef TOOLS_MQADMIN_ACL_H
#define TOOLS_MQADMIN_ACL_H

#include "tools/mqadmin/cli/planning.h"

#define ACTIONS_MEANING "some of Pub,Sub,Create,Update,Delete,Get,List; or All"
#define SOURCES_OPTION                         \
    {'i', "sourceIp", OPT_VALUE | LIST_COMMAS, \
     "only from these addresses or ranges, such as 10.1.0.0/16,::1 (all)"}

struct acl_change {
    const char *subject;
    const char *resources; /* This list has commas. NULL stands for all, in a deletion. */
    const char *decision;  /* NULL deletes the rules. */
    bool updates, adds;    /* See preview_direct_rules. */
    /* With NULL, it reports as createAcl does. */
    void (*report)(struct admin *a, const struct plan *p, const char *address);
};

/* Sets or deletes a rule for each resource, with the actions -a, the sources -i and the policy type -p. */
int acl_run(struct admin *a, const struct acl_change *change, struct err *err) MUSTCHECK;

/* Reports the rules of a subject, or with NULL of all, as the table `key` (report.h). */
int acl_report(struct admin *a, const char *key, const char *subject, struct err *err) MUSTCHECK;

#endif
