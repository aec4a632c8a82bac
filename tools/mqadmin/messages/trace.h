/* trace.h - prints a message's history, for messageLife and `message describe`. */
#ifndef TOOLS_MQADMIN_TRACE_H
#define TOOLS_MQADMIN_TRACE_H

#include "tools/mqadmin/cli/verb.h"

#define LIFE_OPTIONS                                                                         \
    {'r', "traceTopic", OPT_VALUE, "topic of the clients' trace records (" TOPIC_TRACE ")"}, \
        {'o', "otlp", OPT_FLAG, "print OpenTelemetry spans, as OTLP/JSON"}

/* Runs a subcommand that has the id as -i, the topic as -t, and LIFE_OPTIONS. */
int trace_message_life(struct admin *a, struct err *err) MUSTCHECK;

#endif
