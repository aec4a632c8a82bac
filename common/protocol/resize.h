/* resize.h - what brokers, tools and producers agree on when the queues of a topic change. */
#ifndef COMMON_PROTOCOL_RESIZE_H
#define COMMON_PROTOCOL_RESIZE_H

#define RESIZE_GRACE_MS 45000 /* All producers learn a new route within this time: they ask every 30 s. */

/* With this flag, requests 17 and 18 set any queue counts at once, even if that hides messages or moves keys. */
#define FIELD_FORCE "force"

/* These are the fields of ORDERED_BACKLOG and its response (docs/internals/formats/backlog.md). */
#define FIELD_IS_ORDERED    "ordered"
#define FIELD_AWAITED_GROUP "waitsFor"
#define FIELD_FENCED_FROM   "fencedFrom"
#define FIELD_FENCED_TO     "fencedTo"

#endif
