/* send_steps.h - the state of one send, and the steps that single messages and batches share. Only the files of the
 * send operation include it. Loop thread. */
#ifndef BROKER_PRODUCE_SEND_STEPS_H
#define BROKER_PRODUCE_SEND_STEPS_H

#include "broker/messaging/produce/durability.h"
#include "broker/messaging/produce/entry.h"
#include "broker/messaging/produce/send_request.h"
#include "broker/messaging/produce/sending.h"
#include "broker/pipeline/quota/throttle.h"
#include "common/protocol/added_properties.h"
#include "common/protocol/batch_properties.h"

/* Room for a message's properties after each step that rewrites them. */
struct texts {
    uint8_t bound[MESSAGE_PROPERTIES_MAX], complete[MESSAGE_PROPERTIES_MAX], buried[MESSAGE_PROPERTIES_MAX];
    uint8_t cleaned[MESSAGE_PROPERTIES_MAX];
    struct batch_properties inherited;  /* A batch's messages get these, and then lie in `buried`. */
    char dlq_topic[TOPIC_NAME_MAX + 1]; /* in.topic points here for a dead letter. */
};

/* One call of send_start. */
struct send {
    struct request *req;
    const struct front *f;
    const struct sending *sending;
    struct send_request in;
    struct texts *texts;
    const struct topic *topic; /* begin() in send.c sets this and `m`. */
    struct message m;
    struct added_properties added; /* For `m` in the compact form. */
    enum durability durability;    /* the strongest class that one of the messages asks for */
    struct throttle_permit permit;
    uint32_t count; /* The number of messages. */
    bool is_dead_letter;
    /* All messages of the batch can share one header, and keep their properties as sent. send_batch.c sets this. */
    bool is_uniform;
};

/* Returns false, as do all checks of a send when they have refused the request. */
PRINTF_LIKE(3, 4) bool send_refuse(const struct send *s, int32_t code, const char *fmt, ...);
/* The same with the code and the field of common/protocol/full_topic.h. */
PRINTF_LIKE(2, 3) bool send_refuse_full_topic(const struct send *s, const char *fmt, ...);
/* Refuses a message whose topic, properties or body are over their limits. */
void send_refuse_size(const struct send *s);
/* Raises s->durability to the class that this message asks for. */
bool send_find_durability(struct send *s, const struct known_properties *properties);
/* False: the request was refused, because a retry of this message could not be stored. */
bool send_leaves_room_for_retries(struct send *s, const struct known_properties *properties);
/* False: a property asks for a feature that we lack, and the request was answered. */
bool send_is_supported(struct send *s, const struct known_properties *properties);
/* Returns the stored message's flag for light queues, or 0. */
int32_t send_dispatch_flag(const struct send *s, const struct known_properties *properties);
/* Returns false if the message cannot go to the light queues that it names, and the request was refused. */
bool send_may_dispatch(struct send *s, const struct known_properties *properties, bool is_deferred);
/* Completes s->m with these properties. The size of the result is 0 if it is over a limit. */
struct new_message send_build_message(struct send *s, const struct known_properties *known);
/* The sender's properties and what the broker adds to them (SendMessageProcessor), written to `text`, which has
 * MESSAGE_PROPERTIES_MAX bytes; {NULL,0} when they are too long. */
struct str send_complete_properties(const struct sending *sending, const struct pending *p,
                                    const struct known_properties *known, uint8_t *text);
/* A received message that is sent again has its old id, and is no repetition. Its entry does not show that it was
 * received, so the request cannot be remade from it. */
void send_clean_if_received(struct send *s, struct known_properties *known);
/* Refuses the send if `entry` is NULL. Without `remake` the request's frame is kept. */
void send_propose_entry(struct send *s, uint32_t kind, struct buf *entry, pending_remake_fn remake);
/* Counts the send against its quotas. send_propose_entry does that by itself. */
void send_charge(struct send *s);

#endif
