/* retry.h - the properties of a message that is stored again as a retry or as a dead letter. A pure function. */
#ifndef BROKER_MESSAGE_RETRY_H
#define BROKER_MESSAGE_RETRY_H

#include "common/protocol/message.h"

/* Returns the message's properties with its first topic and id, which stay however often it comes back. They are
 * written to `text`, which has MESSAGE_PROPERTIES_MAX bytes. Returns {NULL, 0} if they do not fit. */
struct str retry_properties(const struct sockaddr_in *store_host, const struct message *m, bool dead,
                            uint8_t *text);

#endif
