/* group_verdicts.h - what each consumer group has done with one message, as MESSAGE_FACTS tells it. Loop thread. */
#ifndef BROKER_CONSUME_GROUP_VERDICTS_H
#define BROKER_CONSUME_GROUP_VERDICTS_H

#include "broker/pipeline/context/context.h"
#include "common/json/json.h"
#include "common/protocol/message.h"

/* Writes the members `groups` and `more`, and for a dead letter that no longer waits `letter`
 * (docs/internals/formats/trace.md). `log_position` is where the log has the message. */
void group_verdicts_put(const struct front *f, struct jw *w, const struct message *m, dl_pos_t log_position);

#endif
