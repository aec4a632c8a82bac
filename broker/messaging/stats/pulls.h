/*
 * pulls.h - who reads which queue: the last pull of each group on each queue, and when its offset last moved.
 *
 * This answers "which client has this queue?" and "how much has it fetched and not finished?" for clients of every
 * language, without asking them. It is in the leader's memory only: the next leader begins anew,
 * and pulls that a follower answers itself (slaveReadEnable) are not in it. Beyond PULLS_MAX rows the one that was
 * unused for longest is forgotten. Times are the loop's. Loop thread.
 */
#ifndef BROKER_FRONT_PULLS_H
#define BROKER_FRONT_PULLS_H

#include "common/protocol/diagnosis.h"

#define PULLS_MAX 100000u /* of about 370 bytes each */

struct pulls;

struct group_queue {
    struct str group; /* at most GROUP_NAME_MAX bytes */
    uint32_t topic_uid, queue_id;
};

struct last_pull {
    const char *client; /* see clients_name; NULL: no pull is known. Lent until the next news */
    uint64_t offset;    /* the client has been given everything before it */
    uint64_t pulled_ms; /* when the pull came */
    uint64_t moved_ms;  /* the group has committed no other offset since then */
    struct lag_trend trend;
    /* The last pull asked for this offset, so its client has received everything before it. */
    uint64_t asked;
    uint32_t rewinds; /* So many pulls since moved_ms have gone back to messages that were given before. */
};

/* Deliveries that have failed inside the broker since the one at `offset`; see broker/messaging/consume/failures.h. */
struct failure_series {
    uint64_t count, offset;
    uint64_t first_wall_ms, last_ms;
};

/* A message that waits for another member; see broker/messaging/consume/withholding.h. */
struct withheld {
    uint64_t offset, store_ms;
    uint64_t until_ms; /* It is reported until this loop time. */
};

/* See broker/messaging/pull/unmatched.h. */
struct unmatched {
    uint64_t from, to;             /* No message from..to-1 matches the group's filter. */
    uint64_t matched_end;          /* The message before it may have been delivered. */
    uint64_t edition, term, reset; /* The stretch holds for this filter, term and reset. */
    uint64_t due_ms;               /* From then on a pull may commit again. */
    bool is_loading;
};

struct pulls *pulls_new(void);
void pulls_free(struct pulls *p);

struct last_pull pulls_last(const struct pulls *p, struct group_queue q);
/* Returns the queue's newest series, which is lent until the next news and may be empty; or NULL. */
const struct failure_series *pulls_failures(const struct pulls *p, struct group_queue q);
/* The same for the message that was last withheld. */
const struct withheld *pulls_withheld(const struct pulls *p, struct group_queue q);
/* The same for the stretch without a match. */
const struct unmatched *pulls_unmatched(const struct pulls *p, struct group_queue q);
/* Returns true if the group's unannounced pops of the topic go on, and sets *since_ms to when they began. */
bool pulls_is_popping(const struct pulls *p, struct str group, uint32_t topic_uid, uint64_t now_ms,
                      uint64_t *since_ms);
/* Calls `fn` for each group and topic for which a producer's spool has waited within the last seconds. */
void pulls_each_awaited(const struct pulls *p, uint64_t now_ms, void (*fn)(void *arg, struct group_queue q),
                        void *arg);

/* ---- news ---- */

/* A pull has come. True: the last one was of another client, or ended at another offset; and once a minute. */
bool pulls_on_pull(struct pulls *p, struct group_queue q, const char *client, uint64_t offset,
                   uint64_t now_ms);
/* It is answered with the messages before `next`. */
void pulls_on_answer(struct pulls *p, struct group_queue q, uint64_t next);
/* The client of the last pull has no offset of its own yet, and was told to go on at `next`. */
void pulls_expect(struct pulls *p, struct group_queue q, uint64_t next);
/* Returns true if this client was told to go on at `offset`, and the group has committed nothing since. */
bool pulls_is_expected(const struct pulls *p, struct group_queue q, const char *client, uint64_t offset);
/* The group commits another offset than before, or is held back. The result is lent for lag_trend_note. */
struct lag_trend *pulls_on_move(struct pulls *p, struct group_queue q, uint64_t now_ms);
/* A delivery has failed. The queue's newest series is lent for the caller to change. */
struct failure_series *pulls_on_failure(struct pulls *p, struct group_queue q);
/* These lend the queue's record for the caller to change. */
struct withheld *pulls_on_withheld(struct pulls *p, struct group_queue q);
struct unmatched *pulls_on_unmatched(struct pulls *p, struct group_queue q);
/* A group pops a topic to which no member subscribes. Apache's proxy sends no heartbeats for its consumers, and gRPC
 * consumers do not name their retry topic. */
void pulls_on_unannounced_pop(struct pulls *p, struct str group, uint32_t topic_uid, uint64_t now_ms);
/* A producer's spool waits until the group has consumed a backlog of the topic. */
void pulls_on_awaited(struct pulls *p, struct str group, uint32_t topic_uid, uint64_t now_ms);

extern const struct module pulls_module;

#endif
