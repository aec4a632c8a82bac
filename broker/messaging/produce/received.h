/*
 * received.h - a message that an application has received and sends again, as in m.setTopic(next); producer.send(m).
 *
 * RocketMQ's remoting clients send all its properties along. What is left over from its first trip must not override
 * what the application asks now. docs/clients/rocketmq-errors.md lists where the two cannot be told apart. Pure.
 */
#ifndef BROKER_PRODUCE_RECEIVED_H
#define BROKER_PRODUCE_RECEIVED_H

#include "broker/messaging/produce/send_request.h"
#include "common/protocol/copies.h"
#include "common/protocol/known_properties.h"

/* A message without any of these properties is new. */
#define RECEIVED_SIGNS (1u << KNOWN_CLUSTER | 1u << KNOWN_TIMER_OUT | 1u << KNOWN_HALF)

/* This is the part of received_is_sent_again that is not inlined. */
bool received_has_leftovers(const struct send_request *in, const struct known_properties *known);

/* Returns true if a broker has stored this message before, and an application now sends it again. */
static inline bool received_is_sent_again(const struct send_request *in, const struct known_properties *known)
{
    return known->present & RECEIVED_SIGNS && received_has_leftovers(in, known);
}

/* Returns true if the message is sent again and looks like a half message, but its sender has begun no transaction. */
bool received_has_old_transaction(const struct send_request *in, const struct known_properties *known);

/* Returns the properties that count for a send to `t` at this wall time. `text` has MESSAGE_PROPERTIES_MAX bytes. */
struct str received_clean(const struct send_request *in, const struct known_properties *known,
                          const struct topic *t, uint64_t now_ms, uint8_t *text);

#endif
