/* topic_walker.h - finds the messages of one topic, or those for it in the outbox. It is private to topic_source.c. */
#ifndef BROKER_RECOVERY_TOPIC_WALKER_H
#define BROKER_RECOVERY_TOPIC_WALKER_H

#include "tools/mqrecover/salvage.h"
#include "tools/mqrecover/topic_source_types.h"

#define NO_QUEUE  UINT64_MAX /* of a message that was dropped */
#define NO_OFFSET UINT64_MAX /* of a message that was found without an index */

struct located {
    uint64_t position, size, queue_id, offset;
};

struct walker {
    const struct topic_source *source;
    struct state *state;
    uint32_t uid;
    uint64_t *next;       /* For each possible queue, the first offset that has not been found yet. */
    struct rows arrivals; /* the ids of the queues that the last entry has added to */
    struct rows located;  /* Messages in the log, by position, ... */
    uint32_t visited;     /* ... of which so many are done. */
    dl_pos_t lost_to;     /* The last object that was passed over ends here. */
    dl_pos_t log_from;    /* From here on, messages come from the log and not from objects. */
    bool is_stopped;      /* A function of the source has failed. */
    bool is_outbox;
    struct salvage salvage;
};

/* Returns NULL once the topic is deleted. */
const struct topic *walker_topic(const struct walker *w);
/* Returns `rc`, or 0 if it is damage that the source wants passed. */
int walker_pass_damage(struct walker *w, int rc, struct err *err) MUSTCHECK;
/* Passes a message, as the log has it, to the source. */
int walker_visit(struct walker *w, const uint8_t *bytes, struct located at, struct err *err) MUSTCHECK;
/* Returns the stored messages of an entry, and sets the command that carries them. */
struct rd walker_split_entry(const struct chunk_entry *entry, struct str *command);
/* Returns the position in the log of a byte of the entry. */
dl_pos_t walker_position_in(const struct chunk_entry *entry, const uint8_t *bytes);
/* Visits a message of any topic if it is the walker's. `at` has NO_QUEUE if that topic was deleted before. */
int walker_visit_if_own(struct walker *w, const uint8_t *bytes, struct located at, struct err *err) MUSTCHECK;
/* Does the same for each message of an entry. */
int walker_scan_entry(struct walker *w, const struct chunk_entry *entry, bool is_deleted,
                      struct err *err) MUSTCHECK;
/* Reads what the topic has in the present state. Of the outbox, that is what it has not forwarded. */
int walker_read_present(struct walker *w, const struct topic *t, struct err *err) MUSTCHECK;
/* Visits what the entry, which was applied last, has added to the queues in `arrivals`. */
int walker_visit_arrivals(struct walker *w, const struct chunk_entry *entry, struct err *err) MUSTCHECK;
/* Returns a walker that has no topic yet. */
struct walker walker_of(const struct topic_source *source, bool is_outbox);
/* Frees what it holds. */
void walker_release(struct walker *w);

#endif
