/* inquiry.h - asks a cluster for all that is known about one message. */
#ifndef TOOLS_MQADMIN_INQUIRY_H
#define TOOLS_MQADMIN_INQUIRY_H

#include "client/admin/life.h"
#include "client/admin/traces.h"
#include "tools/mqadmin/find.h"

/* The joined records about s->key in the trace topic s->topic; after an error, those found until then. Release both. */
int inquire_traces(struct admin *a, struct search *s, struct traces *out, struct err *err) MUSTCHECK;
/* `id`: its sender's or a broker's. `topic` NULL: any. ERR_NOT_FOUND says what was searched; a failure after the
 * message is found only leaves a gap in its life. Call life_release in any case. */
int inquire_life(struct admin *a, const char *id, const char *topic, const char *trace_topic,
                 struct life *out, struct err *err) MUSTCHECK;

#endif
