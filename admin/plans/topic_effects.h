/* topic_effects.h - asks the brokers what a plan's changes of topics would do, for effects.h to judge. */
#ifndef ADMIN_PLANS_TOPIC_EFFECTS_H
#define ADMIN_PLANS_TOPIC_EFFECTS_H

#include "admin/plans/plan.h"
#include "admin/resize.h"

/* Records in each step of a topic which messages it takes away (deletion.h). */
int topic_effects_count(struct plan *p, struct err *err) MUSTCHECK;
/* Does that, and asks whether the queues can be changed safely (admin/resize.h). Two arguments count in every plan:
 * [keepOrder], and [discard], without which no queue with kept messages may go. */
int topic_effects_examine(struct plan *p, struct err *err) MUSTCHECK;
/* Returns false if the group says that it has no message of the topic. */
bool topic_effects_has_messages(struct plan *p, const char *broker, const char *topic);
/* Sets *out to the queues that the step wants. Returns true if it asks the broker for a safe resize. */
bool topic_effects_resize(const struct plan *p, const struct step *s, struct resize_order *out);
/* Returns the number of logical queues that the topic has on any group that answers, or 0 if it is not static. */
int64_t topic_effects_static_queues(struct plan *p, const struct step *s);

#endif
