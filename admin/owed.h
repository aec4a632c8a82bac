/*
 * owed.h - reads what a leader's runtime information says of owed messages: those that retention keeps because they are
 * unread. The doctor and the console warn by the same rule. Any thread.
 */
#ifndef ADMIN_OWED_H
#define ADMIN_OWED_H

#include "admin/status.h"
#include "common/model/holders.h"

#define OWED_LEVEL 21 /* Below this feature level, retention deletes unread messages. */

/* The texts are lent by the runtime information. */
struct holder {
    enum holder_kind kind;
    struct str group, topic;
    int64_t messages, bytes;
};

/* Takes the next holder off `list`, which begins as `owed_holders`. The largest comes first. Returns false at the end.
 * It skips rows that are malformed, or of a kind that a later release has added. */
bool owed_next_holder(struct str *list, struct holder *out);

/* Returns true if owed messages have half of their limit, or will reach it within a week of the wall clock `now_ms`. */
bool owed_is_near_limit(const struct runtime_info *info, int64_t now_ms);

/* Asks the group whether it has reached OWED_LEVEL, and blocks meanwhile. Returns false if it does not answer. */
bool owed_is_supported(struct site site, const struct route_broker *group);

#endif
