/*
 * unsupported.h - why LedgerMQ refuses some of RocketMQ's requests, fields and message properties, in words for an
 * operator. Brokers, nameservers, mqspool and mqadmin say the same. Any thread.
 */
#ifndef COMMON_UNSUPPORTED_H
#define COMMON_UNSUPPORTED_H

#include "common/protocol/known_properties.h"
#include "common/protocol/remoting.h"

#define UNSUPPORTED_BATCH_PRIORITY \
    "a batch goes to one queue, so it cannot have the property _SYS_MSG_PRIORITY_"

/* Each function returns static text, or NULL when it has nothing to refuse. */

const char *unsupported_reason(int32_t request_code);
/* For a request that is supported, but has a field that asks for a feature that is not. The text names the field. */
const char *unsupported_field(const struct remoting_cmd *cmd);
/* For a message to `topic` whose properties ask for such a feature; the send is refused with RC_MESSAGE_ILLEGAL. The
 * text names the property. A message to a retry topic always passes: it may have been stored by an earlier release,
 * and its consumer must be able to give it back. */
const char *unsupported_property(struct str topic, const struct known_properties *properties);

#endif
