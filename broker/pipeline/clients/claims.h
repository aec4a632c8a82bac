/*
 * claims.h - which queues a member of a consumer group has, as far as this broker knows: one claim for each topic
 * that the member wants the broker to share out (sharing.h).
 *
 * The member's heartbeat names the topics, and each of its questions says what it has of one. All this is in memory,
 * and goes with the member (clients.c). Loop thread.
 */
#ifndef BROKER_FRONT_CLAIMS_H
#define BROKER_FRONT_CLAIMS_H

#include "common/base/table.h"
#include "common/json/json.h"

#define CLAIMS_MAX_BYTES (64u << 20) /* of all members together */

/* A queue that a member has. */
struct held {
    uint32_t broker; /* CRC-32C of the broker's name */
    uint32_t id;
    bool leaves; /* it is being given up, and its last offset is not committed yet */
};

struct claim {
    struct held *held;
    uint32_t held_count;
    uint32_t route;     /* equal for members that see the same queues in the topic */
    int64_t round;      /* of the member's last question; a later one has a higher number */
    uint64_t heard_ms;  /* loop time of that question; 0: there was none, or it no longer holds */
    uint64_t called_ms; /* when the member was told to ask; 0: not since its last question */
    /* of claims.c */
    bool named; /* by the heartbeat under way */
    UT_hash_handle hh;
    char topic[];
};

/* Those of one member. */
struct claims {
    bool sticky; /* it lets the broker share queues out */
    struct claim *by_topic;
    uint64_t *all_bytes; /* of all members; set by the owner */
};

/* A heartbeat has come with this array of topics. NULL, or no room: the member is not sticky. True: it has a topic more
 * or less now, or has begun or ceased to be sticky. */
bool claims_renew(struct claims *c, const struct json *topics);
void claims_clear(struct claims *c);
/* NULL: the member wants no share of this topic. */
struct claim *claims_find(const struct claims *c, struct str topic);
/* Make claim->held an array of `count`, to be filled in. False: no room, and nothing has changed. */
bool claims_resize(struct claims *c, struct claim *claim, uint32_t count);

#endif
