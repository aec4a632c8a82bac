/*
 * register_body.h - the topic table in a registration, made in pieces (common/runtime/pieces.h). RocketMQ calls it
 * RegisterBrokerBody.
 *
 *   up to REGISTER_PLAIN_MAX_TOPICS, in FRONT_BODY_MAX ....... JSON
 *   up to REGISTER_TEXT_MAX_BYTES, packed in FRONT_BODY_MAX ... packed: one zlib stream (4.9 and 5.x read it)
 *   more ..................................................... without topics: the broker is known to live, topics that
 *                                            were not known before have no route, and the log says so
 */
#ifndef BROKER_REGISTER_BODY_H
#define BROKER_REGISTER_BODY_H

#include "broker/pipeline/context/context.h"
#include "broker/state/state.h"

#define REGISTER_PLAIN_MAX_TOPICS 10000u
#define REGISTER_TEXT_MAX_BYTES   (32u * 1024 * 1024 - 1) /* what our nameserver unpacks */

struct register_body {
    struct buf *buf;
    bool packed;    /* header field "compressed" */
    uint32_t crc32; /* header field "bodyCrc32" */
};

struct body_maker;
/* One reference to the body's buffer is handed over. The maker may be freed within. */
typedef void (*body_made_fn)(void *arg, struct register_body body);

/* For the topics there are, with `version` in the body. Topics that change while it is made are in it as they were
 * before or after: the next version has them. `with_topics`: false for followers, whose table no nameserver takes. */
struct body_maker *body_maker_new(struct front *f, struct data_version version, bool with_topics,
                                  body_made_fn done, void *arg);
/* Make the body; `done` is called once, perhaps before this returns. */
void body_maker_start(struct body_maker *m);
/* Also before the body is made. NULL is allowed. */
void body_maker_free(struct body_maker *m);

#endif
