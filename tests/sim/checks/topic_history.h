/*
 * topic_history.h - the messages of one workload's topic, from their send until its consumer group has finished them.
 * B1 to B3, B7, B13 and B20 of history.h hold for them too. The further rules (tests/sim/README.md):
 *
 *   B28 A batch is stored whole or not at all: in one queue, in its order, at consecutive offsets, and once even if it
 *       is repeated. Its response names every message.
 *   B46 A message that is stored after its group has subscribed is owed: retention never deletes it before the group
 *       has finished it. So B20, B33 and L4 excuse no such message, however long the group stays away.
 *   L4  Once the faults have stopped, the group finishes every message or makes it a dead letter, unless retention may
 *       delete it. Retention would also hide a group that stands still, so progress must never pause for long.
 */
#ifndef TESTS_SIM_TOPIC_HISTORY_H
#define TESTS_SIM_TOPIC_HISTORY_H

#include "tests/sim/checks/monitors.h"

#define TOPIC_QUEUES_MAX 8u
#define TOPIC_KEYS       4u
#define TOPIC_BODY_BYTES 24u
#define TOPIC_ANY_QUEUE  UINT32_MAX

struct topic_message {
    /* Its producer sets these. */
    uint32_t key;
    uint32_t queue; /* It must be stored there, unless this is TOPIC_ANY_QUEUE. Then it is where it lies. */
    uint32_t batch_count; /* Its send has so many messages, with consecutive numbers. */
    uint64_t batch_first;
    /* Stored before then, it is in order with its key's messages in other queues. */
    uint64_t ordered_until_us;
    bool is_poison; /* Every consumer fails at it. */

    uint64_t number, sent_us, offset;
    uint64_t stored_us; /* Each of the times may be NEVER. */
    dl_pos_t position;
    bool was_seen;   /* topic_history_find has found it: the group has got it, or it is a dead letter. */
    bool is_refused; /* Its producer knows that it is not stored. */

    /* The checker of its consumers sets these. */
    dl_pos_t newest_position; /* It differs from `position` once the message has been copied for a retry. */
    uint64_t finished_us; /* A consumer has finished it then, and the broker has confirmed that if it must. */
    uint64_t dead_us;
    bool was_sent_back, is_read_as_dead_letter;
};

/* Returns the history of a topic whose consumer group has the same name. The name must last. Once all is well, the
 * group must make progress every `stall_us`; 0 says that there is no group. */
struct topic_history *topic_history_new(struct world *w, const char *name, uint64_t stall_us, bool is_lite);
const char *topic_history_name(const struct topic_history *h);

/* Records a message that is sent now, and returns its number. history_fill_body gives its body. */
uint64_t topic_history_sent(struct topic_history *h, struct topic_message m);
/* These take the number of a send's first message. `ids` is the response's list of message ids. */
void topic_history_acked(struct topic_history *h, uint64_t first, uint64_t queue, uint64_t offset,
                         struct str ids);
void topic_history_refused(struct topic_history *h, uint64_t first);

/* Messages are lent until the next one is sent. */
uint64_t topic_history_count(const struct topic_history *h);
struct topic_message *topic_history_at(const struct topic_history *h, uint64_t number);
/* Returns the stored message with this body. Otherwise it fails the run, and returns NULL. */
struct topic_message *topic_history_find(struct topic_history *h, struct str body);
/* Returns the first message from this offset on that retention must have kept, or NULL. */
const struct topic_message *topic_history_next(const struct topic_history *h, uint32_t queue,
                                               uint64_t offset);
/* Returns true if retention may have deleted the message. */
bool topic_history_is_deleted(const struct topic_history *h, const struct topic_message *m);
/* Returns true if an ordered consumer must get `a` before `b`. */
bool topic_history_precedes(const struct topic_message *a, const struct topic_message *b);

/* Checks the response to a pull from `offset`, which has these messages and goes on at `next`. */
void topic_history_pulled(struct topic_history *h, uint32_t queue, uint64_t offset, struct str messages,
                          uint64_t next);
/* Checks that the queues from this one on, which a request from `since_us` has found removed, hide nothing (B33). */
void topic_history_check_removed(struct topic_history *h, uint32_t first_queue, uint64_t since_us);
/* Records that the broker has confirmed something of the group on this topic, which is owed all later messages. */
void topic_history_subscribed(struct topic_history *h);
bool topic_history_has_subscriber(const struct topic_history *h);
/* Records that the group has made progress now. */
void topic_history_progress(struct topic_history *h);

/* Takes the next message off the body of a response. Returns false at its end, or after it has failed the run. */
bool messages_next(struct world *w, struct str *left, struct message *m);

#endif
