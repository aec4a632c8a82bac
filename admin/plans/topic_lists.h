/* topic_lists.h - the topics of all running broker groups, for a plan that would else ask about each of its own. */
#ifndef ADMIN_PLANS_TOPIC_LISTS_H
#define ADMIN_PLANS_TOPIC_LISTS_H

#include "admin/site.h"

/* It reads a group's list when that is first needed, and keeps it. */
struct topic_lists *topic_lists_new(struct site site);
void topic_lists_free(struct topic_lists *t); /* NULL is allowed */
/* Returns false if no group other than `except` has this topic, or with `as_static` has it as a static one. A group
 * that does not tell its list may have any topic. */
bool topic_lists_may_have(struct topic_lists *t, const char *topic, bool as_static, const char *except);

#endif
