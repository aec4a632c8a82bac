/* consumer.c - a session's consumer record, and the check of the names in a consumer's call; see internal.h. */
#include "broker/protocols/grpc/consume/internal.h"
#include "broker/protocols/grpc/consume/renewal.h"
#include "broker/protocols/grpc/core/resource.h"
#include "broker/state/light/config.h"
#include "common/base/mem.h"

struct consumer *consumer_of(struct session *session)
{
    if (!session->consume) {
        struct consumer *consumer = session->consume = mem_new(1, sizeof *consumer);
        consumer->active_ms = loop_now_ms(session->gateway->front->loop);
    }
    return session->consume;
}

struct holder *consumer_holder(struct session *session)
{
    struct consumer *consumer = consumer_of(session);
    if (!consumer->holder)
        consumer->holder = renewal_join(session->gateway->consume->renewals, session);
    return consumer->holder;
}

bool consumer_is_lite(const struct call *call, struct str group_name)
{
    Mq__ClientType type = call->session->type;
    if (type == MQ__CLIENT_TYPE__LITE_PUSH_CONSUMER || type == MQ__CLIENT_TYPE__LITE_SIMPLE_CONSUMER)
        return true;
    const struct group *group = state_group(call->gateway->front->state, group_name);
    return group && lite_group_config(group).topic[0];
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
