/*
 * producer.h - the producer of a workload's topic. It has one send under way, of one message or a batch, and repeats it
 * with the same ids until it knows the outcome. It stops when all is well.
 */
#ifndef TESTS_SIM_PRODUCER_H
#define TESTS_SIM_PRODUCER_H

#include "tests/sim/checks/quota_history.h"
#include "tests/sim/checks/topic_history.h"
#include "tests/sim/clients/topic_admin.h"

/* This says what a message's key stands for. */
enum key_use {
    KEY_IN_ANY_QUEUE, /* It is a FIFO key, and the queue is chosen by chance. */
    KEY_CHOOSES_QUEUE,
    KEY_IS_PRIORITY,
    KEY_IS_LITE_TOPIC,
};

struct producer_opts {
    struct topic_history *topic;
    const struct topic_route *route;
    enum key_use key_use;
    uint64_t pause_us;           /* This is the mean pause between two sends. */
    struct quota_history *quota; /* It is told of each send, unless it is NULL. */
};

void producer_start(struct world *w, const struct producer_opts *opts);

#endif
