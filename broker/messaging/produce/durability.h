/*
 * durability.h - which class of durability (common/protocol/durability.h) a send asks for, and which it has reached.
 *
 *   asked for   in a SYNC_FLUSH group            in an ASYNC_FLUSH group
 *   strict      CMD_MESSAGES                     CMD_MESSAGES: each replica syncs before it acknowledges one
 *   majority    CMD_MESSAGES, and so strict      CMD_MESSAGES_LAZY
 *   async       CMD_MESSAGES, answered early     CMD_MESSAGES_LAZY, answered early (gate_async.c)
 *
 * RocketMQ's property WAIT is not looked at: client libraries write it by themselves, and nobody must get less than
 * strict without having asked for it. For send.c.
 */
#ifndef BROKER_FRONT_DURABILITY_H
#define BROKER_FRONT_DURABILITY_H

#include "broker/pipeline/context/context.h"
#include "broker/pipeline/request/pending.h"
#include "common/protocol/known_properties.h"

/* The class that the message's properties name; if none, its topic's; if none, the group's. DURABILITY_UNSET: the
 * message names an unknown class. */
enum durability durability_asked(const struct front *f, const struct topic *t,
                                 const struct known_properties *properties);
/* The request is about to propose messages of this class. Returns the kind for their entry. */
uint32_t durability_prepare(struct pending *p, enum durability asked);
/* For the answer that is given now, about an entry of this kind. */
enum durability durability_reached(const struct pending *p, uint32_t kind);

#endif
