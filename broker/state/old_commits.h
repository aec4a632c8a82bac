/*
 * old_commits.h - reads the offset commits that the first release (ecca32b2) wrote to the log. Private to broker/state.
 *
 * That release named the topic of a commit, in the field that now holds the topic's uid. The two wire types differ, so
 * no entry of a later release can be taken for an old one, and no old one parses as an OffsetsCommit. The first release
 * had no levels: its entries are all at level 1. It wrote every other command as it is written today.
 */
#ifndef BROKER_STATE_OLD_COMMITS_H
#define BROKER_STATE_OLD_COMMITS_H

#include "broker/state/internal.h"

/* Returns the entry as today's OffsetsCommit, with the uids that its topics have at this point of the log, or NULL if
 * it is not an old commit. The caller frees it with protobuf_c_message_free_unpacked. */
ProtobufCMessage *old_commits_unpack(const struct state *s, const struct entry *e);

#endif
