/*
 * sharing.h - a member of a consumer group says which queues of a topic it has, and is told which it is to have
 * (docs/internals/design/consuming.md). No I/O, and no state but the members' claims.
 *
 * allocation.h makes the plan, anew for each question. A member gets its part of the plan, except for queues that
 * another one still has. So a queue moves in two phases:
 *
 *   A asks, and is told to do without q  ->  A finishes, commits, and asks again, without q  ->  B asks, and gets q
 *
 * Whoever has something to do is *called*: told to ask now. Nothing moves on old knowledge: a new leader has none, and
 * members may have asked another broker meanwhile. So unless all is as planned, members that have not asked within
 * SHARING_FRESH_MS are called first, and until they have asked, everybody keeps what it has.
 *
 * A member that hangs must not hold up the others. When it has not asked SHARING_SILENT_MS after a call, it is
 * *silent*: it keeps its share as long as it is in the group, but what it should give up goes to others without it.
 */
#ifndef BROKER_FRONT_SHARING_H
#define BROKER_FRONT_SHARING_H

#include "broker/pipeline/clients/claims.h"
#include "common/rpc/client_handle.h"

#define SHARING_FRESH_MS  5000u
#define SHARING_SILENT_MS 3000u

enum holding { HOLDS_NOT, HOLDS_KEEPS, HOLDS_LEAVES };

/* The queues of the topic at one broker are numbers first .. first + count - 1 of the question. */
struct sharing_broker {
    uint32_t name; /* as held.broker */
    uint32_t first, count;
};

/* A member that wants a share of the topic. */
struct sharing_seat {
    const char *id;
    const struct client_handle *handle;
    struct claims *claims;
    struct claim *claim;
    bool to_call; /* result */
};

struct sharing_question {
    struct sharing_seat *seats; /* in the same order for each question */
    uint32_t seat_count, asker;
    const struct sharing_broker *brokers; /* as the asker's route has them; no name twice */
    uint32_t broker_count, queues;
    int64_t round;
    uint64_t now_ms; /* not 0 */
    uint8_t
        *holds; /* by queue, enum holding: what the asker has. Result: it is to have those with HOLDS_KEEPS */
    bool waits; /* result: this is not its whole share yet, and it should ask again soon */
};

/* ERR_BUSY: there is no room for the claim, or a later question of this member has overtaken this one. */
int sharing_answer(struct sharing_question *q, struct err *err) MUSTCHECK;

#endif
