/*
 * holders.h - the kinds of those for whom retention keeps messages, and the command that gives each one's up.
 * Brokers name it when they refuse a send, and tools when they warn. deploy/prometheus/make_rules.py has it for alerts.
 */
#ifndef COMMON_MODEL_HOLDERS_H
#define COMMON_MODEL_HOLDERS_H

#include "common/base/buf.h"

#define HOLDER_COMMAND_SIZE 1280u /* It fits the longest names of a group and a light queue, with quotes. */

enum holder_kind {
    HOLDER_GROUP,    /* A reset moves it on: it has offsets, or running members. */
    HOLDER_READER,   /* It is absent and has no offsets, or it reads light queues or lite topics. */
    HOLDER_TRIAL,    /* A trial group: its messages are deleted before sends are refused. */
    HOLDER_OPERATOR, /* Dead letters, or transactions that were given up. It has no group. */
    HOLDER_POLICY,   /* The topic's own retention. It has no group. */
    HOLDER_KINDS,
};

/* Returns the word that runtime information, metrics and the console's API use. */
const char *holder_kind_name(enum holder_kind kind);
/* Writes the mqadmin command that gives the holder's messages up, quoted for a shell. Returns `text`, which is empty
 * if the command does not fit. A reset leaves the backlog on other broker groups than `broker` alone. */
const char *holder_format_command(enum holder_kind kind, struct str group, struct str topic,
                                  struct str broker, char text[HOLDER_COMMAND_SIZE]);

#endif
