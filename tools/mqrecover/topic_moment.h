/* topic_moment.h - chooses the moment from which a topic is restored, and makes the state of that moment. It blocks. */
#ifndef BROKER_RECOVERY_TOPIC_MOMENT_H
#define BROKER_RECOVERY_TOPIC_MOMENT_H

#include "tools/mqrecover/download.h"

/* The moment is the one that the options name, or the newest with --carry. Otherwise it is the last one before the
 * topic's last deletion, or else the oldest that the archive has. If the topic did not exist yet, it is its creation.
 * That oldest moment is refused if an earlier origin may have lost messages of the restore window.
 * `options` are those of `d`, and their last entry is changed. The state lies in `dir`, and has the topic.
 * `replay` is zeroed; close it in any case. With --force, damage in the log can make the moment earlier. `passed`
 * names any damage before the creation. */
int topic_moment_open(struct download *d, struct command_options *options, const char *dir,
                      struct replay *replay, struct err *passed, struct err *err) MUSTCHECK;
/* A topic on one broker group. */
struct topic_name {
    const char *topic, *broker;
};

/* Returns true if the entry asks that group to delete the topic, and then sets its time. Only the state can tell
 * whether it did. */
bool topic_moment_may_delete(const struct chunk_entry *entry, struct topic_name name, uint64_t *time_ms);

#endif
