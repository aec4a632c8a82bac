/*
 * stop.h - from the signal to end until the loop stops, so that nobody waits for a broker that has gone: it hands its
 * leadership over, answers the requests that it took, leaves the nameservers, and writes a last checkpoint.
 *
 * With a group address it goes on serving until new connections go elsewhere and another replica leads. Only then does
 * it stop reading, and it closes the connections as soon as it owes no answer: their clients come back at once.
 *
 * None of this is needed for safety: after kill -9 the others elect a leader, and the log has everything.
 */
#ifndef BROKER_STOP_H
#define BROKER_STOP_H

#include "broker/cluster/address/disconnect.h"
#include "broker/cluster/address/group_address.h"
#include "broker/cluster/registration/register.h"
#include "broker/pipeline/context/context.h"
#include "broker/protocols/grpc/messaging.h"

struct stop_parts {
    struct front *front;
    struct go_polls *go_polls;
    struct hold *hold;
    struct member_copies *member_copies;
    struct listener *clients, *vip; /* vip: NULL when there is none */
    struct registrar *registrar;
    struct group_address *group_address; /* NULL: the group has none */
    struct messaging *messaging;         /* NULL: gRPC is off */
    bool removed;                        /* it can forward nothing any more */
};

struct stop {
    struct stop_parts parts;
    struct disconnect_list connections; /* It is empty unless groupAddressMode is external. */
    struct timer step, finish, log_late;
    uint64_t hand_over_until_ms, read_until_ms, answer_until_ms; /* loop time; 0: not yet */
    bool begun, paused;
};

void stop_init(struct stop *s, struct loop *loop);
/* Begin; the loop stops some moments later, at most after shutdownHandoverMs or shutdownDrainMs, then
 * shutdownResponseMs and about a second. Once is enough. */
void stop_begin(struct stop *s, const struct stop_parts *parts);
void stop_release(struct stop *s);

#endif
