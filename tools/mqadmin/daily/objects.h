/* objects.h - what the subcommands for one named topic or consumer group share. They run plans for a whole cluster. */
#ifndef TOOLS_MQADMIN_OBJECTS_H
#define TOOLS_MQADMIN_OBJECTS_H

#include "tools/mqadmin/cli/planning.h"

#define OBJECT_READS   (VERB_READS | VERB_NAMESRV | VERB_ONE_CLUSTER)
#define OBJECT_CHANGES (PLANNING_FLAGS | VERB_ONE_CLUSTER | VERB_SHARES)

#define ONE_CLUSTER_OPTION   {'c', "cluster", OPT_VALUE, "the cluster (the only one)"}
#define IF_NOT_EXISTS_OPTION {'i', "if-not-exists", OPT_FLAG, "succeed and change nothing if it exists"}

/* Writes further arguments of a plan from the options. */
typedef int object_arguments(const struct admin *a, struct jw *w, struct err *err);

/* Runs and reports a plan for the subcommand's name and cluster. `put` may be NULL. */
int objects_change(struct admin *a, plan_preview *preview, object_arguments *put, struct err *err) MUSTCHECK;
/* Makes a plan with a step for each running broker group that has the named object. Free it with plan_free. */
int objects_read(struct admin *a, struct plan **out, struct err *err) MUSTCHECK;
/* Adds to *settings, a value, the rows whose plain names are options of this call. A removal is null. */
int objects_add_settings(const struct admin *a, enum model_kind kind, char **settings,
                         struct err *err) MUSTCHECK;
/* Fails unless an option with one of these letters is given. */
int objects_require_change(const struct admin *a, const char *letters, struct err *err) MUSTCHECK;

#endif
