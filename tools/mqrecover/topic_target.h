/* topic_target.h - sees to it that the running cluster has a topic that can take restored messages. It blocks. */
#ifndef BROKER_RECOVERY_TOPIC_TARGET_H
#define BROKER_RECOVERY_TOPIC_TARGET_H

#include "broker/state/state.h"
#include "tools/mqrecover/live_cluster.h"

struct topic_target {
    const struct live_cluster *cluster;
    const char *name;
    const struct topic *model; /* It is the topic as it was. */
    bool may_create;           /* The own group runs, and is not being retired. */
    bool must_keep;            /* It is an error if the target keeps messages less long than the model. */
    bool confirmed;
};

/* Creates the topic on the own group if that lacks it. An existing one is never changed; this prints how it differs.
 * Sets *is_absent if no group has it, which can be only without `confirmed`. */
int topic_target_prepare(const struct topic_target *t, bool *is_absent, struct err *err) MUSTCHECK;

#endif
