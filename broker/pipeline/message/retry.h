/* retry.h - the properties of a message that is stored again as a retry or as a dead letter. It changes no state. */
#ifndef BROKER_MESSAGE_RETRY_H
#define BROKER_MESSAGE_RETRY_H

#include "common/protocol/message.h"

struct state;

/* Returns the topic that the properties of a group's retry or dead letter name as its first, or an empty text. Java's
 * orderly consumer cuts its namespace off, so that is restored from the group's name if such a topic exists. The result
 * is lent by `properties`, or by the state until its next change. */
struct str retry_named_topic(const struct state *state, struct str group, struct str properties);
/* Returns the message's properties with its first topic and id, which stay however often it comes back. They are
 * written to `text`, which has MESSAGE_PROPERTIES_MAX bytes. Returns {NULL, 0} if they do not fit. */
struct str retry_properties(const struct sockaddr_in *store_host, const struct message *m, bool dead,
                            uint8_t *text);
/* Returns true if a retry or dead letter says to which topic it was sent first. */
bool retry_names_topic(const struct message *m);
/* As retry_properties, for a message that an operator delivers again. `mark` becomes its PROP_REDELIVERY. If its sender
 * gave it no id, it keeps its first offset id as that. */
struct str retry_redelivered_properties(const struct message *m, const char *offset_id, const char *mark,
                                        uint8_t *text);

#endif
