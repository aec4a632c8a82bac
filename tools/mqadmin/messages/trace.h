/* trace.h - prints a message's history, for messageLife and `message describe`. */
#ifndef TOOLS_MQADMIN_TRACE_H
#define TOOLS_MQADMIN_TRACE_H

#include "tools/mqadmin/cli/verb.h"

#define LIFE_OPTIONS                                                                         \
    {'r', "traceTopic", OPT_VALUE, "topic of the clients' trace records (" TOPIC_TRACE ")"}, \
        {'o', "otlp", OPT_FLAG, "print OpenTelemetry spans, as OTLP/JSON"}

/* Prints the message with this id, or each with this key. `topic` may be NULL. The subcommand has LIFE_OPTIONS. */
int trace_message_life(struct admin *a, const char *id, const char *topic, struct err *err) MUSTCHECK;

#endif
