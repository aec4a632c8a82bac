/*
 * skip.h - an operator makes one message a dead letter of one group.
 *
 *   find the members --> read the message --> plan (skip_plan.h) --> one entry --> tell its consumer --> answer
 *                                                                '--- dry run ----------------------------'
 *
 * A repeated request stores no second letter. docs/internals/formats/remoting.md describes the answer. Loop thread.
 */
#ifndef BROKER_SKIP_SKIP_H
#define BROKER_SKIP_SKIP_H

#include "broker/messaging/skip/skip_plan.h"

struct skip_args {
    char group[GROUP_NAME_MAX + 1], topic[TOPIC_NAME_MAX + 1];
    uint32_t queue_id;
    int64_t offset; /* -1 stands for the message that the queue waits for. */
    /* Unless this is -1, it names a retry that waits to enter `topic`, instead of the offset. */
    int64_t position;
    bool dry_run;
    /* The last four are what the consumer that has pulled the message has told the operator's tool. */
    char client[CLIENT_ID_MAX + 1];
    bool client_drops;     /* It drops a message when it is told to. */
    uint64_t finished_end; /* It has finished all other messages before this offset. */
    int64_t rewinds;       /* The dry run before it was asked had this number. */
};

/* The module that serves skips. */
struct skipping {
    const struct front *f;
    const struct resetting *resetting;
    const struct delay_levels *delays;
};

/* Skips the message, and answers the request, now or later. The group's name is valid. */
void skip_start(const struct skipping *skipping, const struct request *req, const struct skip_args *args);
/* The handler of SKIP_MESSAGE in requests.def. */
void handle_skip(struct request *req);

#endif
