/* full_topic.h - the refusal of a send to a topic whose unread messages fill the disk, or of a transaction while the
 * undecided ones do. Its code is "not available", but the broker group is up and takes other sends, and the refusal
 * lasts until somebody acts. */
#ifndef COMMON_PROTOCOL_FULL_TOPIC_H
#define COMMON_PROTOCOL_FULL_TOPIC_H

#include "common/protocol/codes.h"
#include "common/protocol/remoting.h"

#define FIELD_TOPIC_FULL "lmqTopicFull"

/* Returns true if the response, which may be NULL, is that refusal. */
static inline bool says_topic_is_full(const struct remoting_cmd *response)
{
    return response && response->code == RC_SERVICE_NOT_AVAILABLE &&
           remoting_bool_or(response, FIELD_TOPIC_FULL, false);
}

#endif
