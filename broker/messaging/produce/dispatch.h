/* dispatch.h - checks a message that asks to appear in a lite topic or in light queues (common/protocol/lite.h). */
#ifndef BROKER_PRODUCE_DISPATCH_H
#define BROKER_PRODUCE_DISPATCH_H

#include "broker/state/state.h"
#include "common/protocol/known_properties.h"

/* Returns true if a message with these properties, sent to this topic, asks for that. A retry never does. */
bool dispatch_is_wanted(const struct topic *t, const struct known_properties *properties);
/* Returns 0 if such a message may be stored, or else a response code, with its remark in `err`. `is_deferred`: the
 * message is delayed or transactional. */
int32_t dispatch_check(const struct state *s, const struct topic *t,
                       const struct known_properties *properties, bool is_deferred,
                       struct err *err) MUSTCHECK;

#endif
