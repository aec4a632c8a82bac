/* consumer.c - a session's consumer record, and the check of the names in a consumer's call; see internal.h. */
#include "broker/protocols/grpc/consume/internal.h"
#include "broker/protocols/grpc/consume/renewal.h"
#include "broker/protocols/grpc/core/resource.h"
#include "common/base/mem.h"

struct consumer *consumer_of(struct session *session)
{
    if (!session->consume)
        session->consume = mem_new(1, sizeof(struct consumer));
    return session->consume;
}

struct holder *consumer_holder(struct session *session)
{
    struct consumer *consumer = consumer_of(session);
    if (!consumer->holder)
        consumer->holder = renewal_join(session->gateway->consume->renewals, session);
    return consumer->holder;
}

bool consumer_check_names(struct call *call, const Mq__Resource *group, const Mq__Resource *topic,
                          struct receipt *names)
{
    Mq__Status *failure = resource_topic(call, topic, &names->topic);
    if (!failure)
        failure = resource_group(call, group, &names->group);
    if (failure)
        call_respond_status(call, failure);
    return !failure;
}
