/* added_properties.h - the properties of a received message that say how it has travelled, not what it is. Pure. */
#ifndef COMMON_PROTOCOL_ADDED_PROPERTIES_H
#define COMMON_PROTOCOL_ADDED_PROPERTIES_H

#include "common/base/bytes.h"

/* The C library leaves all of them out of a copy. Other clients send them again, and the broker decides by the kind. */
enum added_kind {
    ADDED_NONE,        /* The application's own property. */
    ADDED_NOTE,        /* It has no effect on a new message, and applications may read it there. */
    ADDED_STALE,       /* It would mislead a broker, a client or a tool about a new message. */
    ADDED_TRANSACTION, /* These and the following may be left over, or set anew by the application. */
    ADDED_DELAY_LEVEL,
    ADDED_DELAY_SECONDS,
    ADDED_DELAY_MS,
    ADDED_DELIVERY_TIME,
    ADDED_DURABILITY,
};

/* Of a relative timer: when its delay began, in ms. */
#define PROP_TIMER_ENQUEUED "TIMER_ENQUEUE_MS"
/* mqspool sets this. With MESSAGE_BY_BODY, a message is a duplicate only of one with the same value: a random scope,
 * the separator, and a digest of the flags and properties. Release 0.7.0 sends one number, without a separator. */
#define PROP_DEDUP_SCOPE      "LMQ_DEDUP_SCOPE"
#define DEDUP_SCOPE_SEPARATOR '-'

/* Returns the kind of the property with this name. */
enum added_kind added_kind_of(struct str name);
/* Returns true if the broker, a tool or a tracing hook writes this property anew for each attempt of a send. */
bool added_varies_between_attempts(struct str name);

#endif
