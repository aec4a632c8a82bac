/*
 * absent.h - broker groups that have left the routes with their last replica.
 *
 * Clients must not be sent to such a group. But an operator must hear of it: a sum of lags, or a search, would look
 * complete without it. So it is remembered here, with its topics, until it has a leader again, an operator says that it
 * is gone for good, or ABSENT_KEEP_MS have passed. In memory only. Pure, as routes.h, whose table owns this one.
 *
 * The members of a catalogue are also known without this memory. Callers pass those in as struct absent_members.
 */
#ifndef ROUTES_ABSENT_H
#define ROUTES_ABSENT_H

#include "common/base/buf.h"

#define ABSENT_KEEP_MS      (7ull * 24 * 3600 * 1000)
#define ABSENT_GROUPS_MAX   64u           /* then the oldest goes */
#define ABSENT_TOPICS_BYTES (256u * 1024) /* of names; a group that had more is taken to have every topic */

struct absent;
struct jw;

/* A member of the catalogue that is down. Its texts are lent. */
struct absent_member {
    const char *broker, *cluster;
    uint64_t absent_ms;
    uint32_t ordered_queues; /* So many write queues stay in the route of the topic that was asked about. */
    const char *zone;
};

/* Zeroed memory is empty; free(at). */
struct absent_members {
    struct absent_member *at;
    uint32_t count, cap;
};

/* Does nothing if the list has this name already. */
void absent_members_add(struct absent_members *list, const struct absent_member *member);
/* Writes one element of the answer to ABSENT_BROKERS. `leader` is empty if no address is known. */
void absent_member_json(struct jw *w, const struct absent_member *member, const char *leader);

struct absent *absent_new(void);
void absent_free(struct absent *a);

/* A group has gone; `leader` is the address of its last one. absent_add_topic is about the group added last. */
void absent_add(struct absent *a, const char *broker, const char *cluster, const char *leader);
void absent_add_topic(struct absent *a, const char *topic, uint32_t write_queues);
/* Returns how many queues of the topic took sends when the group left, or 0 if that is not known. */
uint32_t absent_write_queues(const struct absent *a, const char *broker, struct str topic);
/* Forgets those numbers for a topic that is deleted. An empty cluster stands for any. */
void absent_forget_queues(struct absent *a, struct str topic, struct str cluster);
/* Notes whether any route of the group added last took sends. No catalogue knows of wipeWritePerm. */
void absent_set_writable(struct absent *a, bool was_writable);
/* Returns false if the group is remembered, and none of its routes took sends. */
bool absent_took_sends(const struct absent *a, const char *broker);
/* Notes the cluster id of the group added last. */
void absent_set_cluster_id(struct absent *a, uint64_t cluster_id);
/* Returns `preferred` if a remembered group of this cluster name has that id, else any other such id, else 0. */
uint64_t absent_cluster_id(const struct absent *a, struct str cluster, uint64_t preferred);
bool absent_has(const struct absent *a, struct str broker);
/* False: no absent group has this name. */
bool absent_forget(struct absent *a, struct str broker);
/* Tell the time, which is this table's only clock. */
void absent_expire(struct absent *a, uint64_t now_ms);

/* The answer to ABSENT_BROKERS (docs/internals/formats/remoting.md). An empty topic or cluster stands for any.
 * `members` are listed too, and may be NULL. */
void absent_json(const struct absent *a, const struct absent_members *members, struct str topic,
                 struct str cluster, struct bld *out);

#endif
