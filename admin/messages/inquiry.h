/* inquiry.h - asks a cluster for all that is known about one message. */
#ifndef CLIENT_ADMIN_INQUIRY_H
#define CLIENT_ADMIN_INQUIRY_H

#include "admin/messages/find.h"
#include "admin/messages/life.h"
#include "admin/messages/traces.h"

/* The joined records about s->key in the trace topic s->topic; after an error, those found until then. Release both. */
int inquire_traces(struct site site, struct search *s, struct traces *out, struct err *err) MUSTCHECK;
/* `id`: its sender's or a broker's, or else a key, whose newest message is taken.
 * `topic` NULL: any. ERR_NOT_FOUND says what was searched; a failure after the
 * message is found only leaves a gap in its life. A gap that `out` has already stands for copies that cannot be
 * searched. Call life_release in any case. */
int inquire_life(struct site site, const char *id, const char *topic, const char *trace_topic,
                 struct life *out, struct err *err) MUSTCHECK;

#endif
