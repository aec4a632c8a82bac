/* topic_change.h - for deleteSubGroup, which deletes the topics of a group. */
#ifndef TOOLS_MQADMIN_TOPIC_CHANGE_H
#define TOOLS_MQADMIN_TOPIC_CHANGE_H

#include "tools/mqadmin/cli/verb.h"

/* From the brokers of the cluster -c, then from the nameservers. */
int admin_delete_topic(struct admin *a, const char *topic, struct err *err) MUSTCHECK;

#endif
