/*
 * topic_source.h - reads from a group's archive the messages that one topic had at a moment, or got later.
 *
 *   objects that the moment's state names --> the log up to the moment --> the log after it, applied entry by entry
 *
 * So each queue comes in its order. The last part also has the timers that fell due while the topic did not exist,
 * its commits that were given up, and its messages that the outbox (broker/cluster/static/outbox.c) has dropped.
 * No state can be replayed over damage. What it hides comes from salvage.h, with messages that the topic never got.
 * Memory holds the state, one chunk of the log and one block of an object. It only reads the archive, and blocks.
 */
#ifndef BROKER_RECOVERY_TOPIC_SOURCE_H
#define BROKER_RECOVERY_TOPIC_SOURCE_H

#include "tools/mqrecover/topic_source_types.h"

/* Reads up to the entry `last`, and leaves the state there, or before damage in the log. */
int topic_source_read(const struct topic_source *source, dl_index_t last, struct err *err) MUSTCHECK;

#endif
