/*
 * skip_plan.h - finds out where a group stands with one stored message, and how an operator's skip lets it go on.
 *
 * A leased message only loses its lease, and one that nobody has yet is dropped when it is read. But a consumer that
 * has pulled it keeps it in memory. libledgermq drops one message when it is told to. RocketMQ's clients can only be
 * made to start the queue again, by a reset that passes nothing unfinished. The leader's loop thread.
 */
#ifndef BROKER_SKIP_SKIP_PLAN_H
#define BROKER_SKIP_SKIP_PLAN_H

#include "broker/messaging/consume/reset_plan.h"
#include "broker/pipeline/clients/client_id.h"
#include "broker/pipeline/message/parking.h"

enum skip_state {
    SKIP_WAITING,   /* No consumer has the message. */
    SKIP_DELIVERED, /* A consumer has it, or may have it. */
    SKIP_RETRYING,  /* It is a retry that waits for its delay. */
    SKIP_SKIPPED,
    SKIP_FINISHED, /* The group has gone past it otherwise. */
};

/* The message and its group. All is lent. */
struct skip_target {
    struct str group;
    const struct topic *topic; /* It stores the message, and is TOPIC_DELAYED for a retry that waits. */
    uint32_t queue_id;
    uint64_t offset;
    const struct message *message;
    uint64_t position;            /* of the message's index row */
    const struct clients *remote; /* The members that only other replicas have. */
};

struct skip_plan {
    enum skip_state state;
    char client[CLIENT_ID_MAX + 1]; /* It has the message, or has last pulled the queue. It may be "". */
    bool is_client_java;
    uint32_t attempts;    /* These are the leased deliveries so far. */
    uint32_t batch_mates; /* So many later messages of a FIFO batch are open, and may wait behind this one. */
    /* The next six describe a group that pulls. */
    bool is_in_memory;      /* A consumer may keep the message. */
    bool resets;            /* Unless that consumer drops it by itself, the group goes on at resume_offset. */
    uint64_t resume_offset; /* It passes only skipped messages. */
    uint64_t given_end;     /* No consumer has been given a message from here on. */
    uint64_t received_end;  /* `client` has received what it wants before this offset; 0 if unknown. */
    uint32_t rewinds;       /* It changes when a consumer starts the queue again; see struct last_pull. */
    struct due retry;       /* This is the row of a retry that waits. */
    struct str lite_topic;  /* It is lent by the message, and empty unless the group consumes lite topics. */
    uint64_t lite_offset;
};

/* Fills *plan. Fails with ERR_INVALID if this group cannot skip the message, and says why. */
int skip_plan_make(const struct resetting *resetting, const struct delay_levels *delays,
                   const struct skip_target *target, struct skip_plan *plan, struct err *err) MUSTCHECK;
/* Returns a member of the target's group, here or at another replica, or NULL. */
const struct client *skip_plan_member(const struct front *f, const struct clients *remote, struct str group,
                                      struct str client);

#endif
