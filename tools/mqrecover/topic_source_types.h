/* topic_source_types.h - says which topic is read from an archive, and how its messages are passed on. */
#ifndef BROKER_RECOVERY_TOPIC_SOURCE_TYPES_H
#define BROKER_RECOVERY_TOPIC_SOURCE_TYPES_H

#include "common/protocol/message.h"
#include "tools/mqrecover/replay.h"

struct topic;

struct source_message {
    /* It is as a consumer of its physical queue got it. A dropped message has the queue -1. */
    struct stored stored;
    uint32_t queue_id; /* It is the logical one in a static topic. */
    bool is_waiting;   /* It is a timer or an undecided transaction, and has the queue -1 too. */
    uint64_t due_ms;   /* It is 0 unless the message is a waiting timer. */
};

struct topic_source {
    const struct shipped_log *log;
    struct replay *replay; /* It stands at the moment, and has the topic. */
    const char *topic, *broker;
    const bool *is_wanted; /* For each of the first wanted_count queues; NULL wants every message. */
    uint32_t wanted_count;
    bool has_ended; /* No group continues this history, so what waits at its end is read too. */
    const char *scratch_dir;
    uint64_t
        *given_up; /* It counts the transactions that were given up without a commit. They are not visited. */
    bool
        *has_later_losses; /* It is set if a later topic of that name was deleted, or has expired messages. */
    /* It is called before each entry with which the state may lose the topic. */
    void (*on_deletion)(void *arg, const struct topic *t);
    /* The message is lent. Any result but 0 ends the reading. */
    int (*visit)(void *arg, const struct source_message *m, struct err *err);
    /* `err` names damage. If this returns 0, the reading goes on with what the archive still has. */
    int (*on_damage)(void *arg, struct err *err);
    void *arg;
};

#endif
