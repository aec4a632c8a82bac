/*
 * consume.h - the calls of gRPC consumers. Each handler takes over its call and finishes it, at once or later.
 * Loop thread.
 */
#ifndef BROKER_GRPC_CONSUME_CONSUME_H
#define BROKER_GRPC_CONSUME_CONSUME_H

#include "broker/protocols/grpc/core/call.h"

/* Sets gateway->consume and gateway->hooks. */
void consume_open(struct gateway *gateway);
/* Answers the open polls, because the broker begins to shut down. */
void consume_stop(struct gateway *gateway);
/* Frees gateway->consume. All sessions must have ended, and all calls must be finished. */
void consume_close(struct gateway *gateway);

/* Handles QueryAssignment: every consumer gets all broker groups that have the topic. */
void consume_query_assignment(struct call *call);
/* Handles ReceiveMessage. */
void consume_receive_message(struct call *call);
/* Handles AckMessage. */
void consume_ack_message(struct call *call);
/* Handles ChangeInvisibleDuration. */
void consume_change_invisible_duration(struct call *call);
/* Handles ForwardMessageToDeadLetterQueue. */
void consume_forward_to_dead_letter_queue(struct call *call);
/* Handles SyncLiteSubscription. */
void consume_sync_lite_subscription(struct call *call);

/* Makes the termination of a session end its client's lite subscriptions in this group, wherever they were made. */
void consume_before_termination(struct session *session, struct str group_name);

#endif
