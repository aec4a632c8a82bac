/* internal.h - what the files of this folder share. Loop thread. */
#ifndef BROKER_GRPC_CONSUME_INTERNAL_H
#define BROKER_GRPC_CONSUME_INTERNAL_H

#include "broker/protocols/grpc/consume/consume.h"
#include "broker/protocols/grpc/consume/receipt.h"

#define INVISIBLE_MAX_MS \
    43200000 /* This limits an invisible duration to 12 hours, as RocketMQ's proxy does. */

struct grpc_consume {
    struct renewals *renewals;
    struct job_queue *large_responses;
    LIST_HEAD(, receive) receives; /* These ReceiveMessage calls are not finished. */
};

/* A session's `consume`. */
struct consumer {
    struct holder *holder;         /* Its renewed leases; NULL until it receives with auto_renew. */
    char *lite_group, *lite_topic; /* Its last lite group and parent topic, or NULL. */
    uint64_t active_ms; /* The loop time of its last delivery here, or at which this record was made. */
    /* While a topic's messages overfill responses, its pops ask for fewer; see stream.c. */
    uint64_t limited_topic;  /* It is a hash of the name. */
    uint32_t batch_limit;    /* 0 stands for none. */
    bool lacked_memory;      /* The last response of that topic has exceeded a memory limit. */
    uint32_t open_questions; /* See other_groups.c. */
};

/* Returns the record of an open session, and creates it at the first use. */
struct consumer *consumer_of(struct session *session);
/* Returns the renewed leases of an open session, and creates their holder at the first use. */
struct holder *consumer_holder(struct session *session);
/* Returns true if the call's client consumes lite topics. This replica may lack the group, or lag behind, and then the
 * leader corrects a receive. The front must not have stopped. */
bool consumer_is_lite(const struct call *call, struct str group_name);
/* Sets the names of a call's group and topic and returns true, or finishes the call with the cause. */
bool consumer_check_names(struct call *call, const Mq__Resource *group, const Mq__Resource *topic,
                          struct receipt *names);

/* Answers every open ReceiveMessage with MESSAGE_NOT_FOUND. */
void receive_end_all(struct grpc_consume *consume);

/* Notes that an open session consumes this lite group, so that its termination can end its subscriptions. */
void lite_sync_remember(struct session *session, struct str group, struct str topic);
/* Removes the subscriptions of a client that has terminated. */
void lite_sync_remove_all(struct session *session, struct str group, struct str topic);
/* Turns NOTIFY_UNSUBSCRIBE_LITE into a Telemetry command. Returns false for any other request. */
bool lite_sync_on_request(struct session *session, const struct remoting_cmd *request);

#endif
