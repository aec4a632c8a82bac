/* lite.h - what the rest of the broker calls in broker/messaging/lite. Loop thread. */
#ifndef BROKER_LITE_LITE_H
#define BROKER_LITE_LITE_H

#include "broker/messaging/pull/pull.h"
#include "broker/pipeline/context/context.h"

struct ack_request;
struct flows;
struct group_progress;
struct hold;
struct pop_request;
struct pushes;
struct reader_tracker;
struct retention;
struct rewind;
struct stuck;

/* Starts to watch the state and to sweep it. */
struct lite *lite_new(const struct front *f, struct flows *flows, struct hold *hold, struct pushes *pushes,
                      struct rewind *rewind, struct retention *retention,
                      const struct group_progress *group_progress, struct reader_tracker *reader_tracker,
                      const struct pulling *pulling, struct stuck *stuck);

/* Serves a pop of the lite topics to which request->client_id has subscribed, as pop_start does for a topic. */
void lite_pop_start(struct lite *lite, struct request *req, const struct pop_request *request);
/* Serves an ack or a change whose lite_topic is set, as ack_start does for a topic. */
void lite_ack_start(struct lite *lite, struct request *req, const struct ack_request *request);

/* The handlers of requests.def. */
void lite_handle_subscriptions(struct request *req);
void lite_handle_broker_info(struct request *req);
void lite_handle_parent_info(struct request *req);
void lite_handle_topic_info(struct request *req);
void lite_handle_client_info(struct request *req);
void lite_handle_group_info(struct request *req);
void lite_handle_trigger(struct request *req);

/* The operations of a light queue, for broker/protocols/remoting/queue_ops.h. */
void light_start_pull(struct lite *lite, struct request *req, const struct pull_order *order);
/* Serves a request for the queue's bounds, an offset by time or a group's offset, and a commit. */
void light_handle_offsets(struct lite *lite, struct request *req);
void light_delete(struct lite *lite, const struct request *req);
/* Serves a reset or clone of this group's offsets. */
void light_reset(struct request *req, struct str group);
/* Returns true if such a request is for all lite topics of a parent topic; lite_reset_parent serves it then. */
bool lite_names_parent(const struct request *req, struct str group);
void lite_reset_parent(struct request *req, struct str group);

extern const struct module lite_module;

#endif
