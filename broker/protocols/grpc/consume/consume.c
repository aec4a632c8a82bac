/* consume.c - the state of the consumer calls, the end of a consumer's session, and QueryAssignment. */
#include "broker/messaging/groups/policy.h"
#include "broker/pipeline/config/settings.h"
#include "broker/protocols/grpc/consume/internal.h"
#include "broker/protocols/grpc/consume/renewal.h"
#include "broker/protocols/grpc/consume/spare.h"
#include "broker/protocols/grpc/core/status.h"
#include "broker/state/light/config.h"
#include "common/base/mem.h"
#include "common/runtime/job_queue.h"

static void on_session_end(struct session *session)
{
    struct consumer *consumer = session->consume;
    if (!consumer)
        return;
    if (consumer->holder)
        renewal_leave(consumer->holder);
    if (consumer->lite_group && session->terminated)
        lite_sync_remove_all(session, str_of(consumer->lite_group), str_of(consumer->lite_topic));
    free(consumer->lite_group);
    free(consumer->lite_topic);
    free(consumer);
    session->consume = NULL;
}

void consume_before_termination(struct session *session, struct str group_name)
{
    const struct front *front = session->gateway->front;
    const struct group *group = front->stopped ? NULL : state_group(front->state, group_name);
    if (!group || session->ended)
        return;
    struct lite_group_config config = lite_group_config(group);
    if (config.topic[0])
        lite_sync_remember(session, group_name, str_of(config.topic));
}

void consume_open(struct gateway *gateway)
{
    gateway->consume = mem_new(1, sizeof *gateway->consume);
    gateway->consume->renewals = renewal_new(gateway->front);
    gateway->consume->large_responses = job_queue_new(gateway->front->loop, gateway->front->pieces);
    gateway->hooks =
        (struct gateway_hooks){.on_session_end = on_session_end, .on_request = lite_sync_on_request};
}

void consume_stop(struct gateway *gateway)
{
    receive_end_all(gateway->consume);
    job_queue_flush(gateway->consume->large_responses);
}

void consume_close(struct gateway *gateway)
{
    ENSURE(LIST_EMPTY(&gateway->consume->receives));
    renewal_free(gateway->consume->renewals);
    job_queue_free(gateway->consume->large_responses);
    free(gateway->consume);
    gateway->consume = NULL;
}

/* ---- QueryAssignment ---- */

/* An SDK works through the FIFO messages of one assignment in sequence, so a FIFO group gets one for each queue. Only
 * the parallelism depends on that: the leader keeps the order, whichever assignment a receive names. */
static bool is_assigned_by_queue(const struct group *group)
{
    return group && !lite_group_config(group).topic[0] && policy_is_ordered(group);
}

static uint32_t count_assignments(const struct route_group *group, bool by_queue)
{
    if (!group->readable || group->read_queues == 0)
        return 0;
    return by_queue ? group->read_queues : 1;
}

static Mq__Assignment *new_assignment(struct call *call, const struct route_group *group, int32_t queue_id)
{
    const Mq__QueryAssignmentRequest *request = call->request;
    Mq__MessageQueue *queue = arena_message(&call->arena, &mq__message_queue__descriptor);
    queue->topic = request->topic;
    queue->id = queue_id;
    queue->permission = group->writable ? MQ__PERMISSION__READ_WRITE : MQ__PERMISSION__READ;
    queue->broker = group->broker;
    Mq__Assignment *assignment = arena_message(&call->arena, &mq__assignment__descriptor);
    assignment->message_queue = queue;
    return assignment;
}

static void on_route(struct call *call, const struct route *route, Mq__Status *failure)
{
    if (!route) {
        call_respond_status(call, failure);
        return;
    }
    const struct receipt *names = call->data;
    bool by_queue = !call->gateway->front->stopped &&
                    is_assigned_by_queue(state_group(call->gateway->front->state, names->group));
    size_t count = 0;
    for (uint32_t i = 0; i < route->count; i++)
        count += count_assignments(&route->groups[i], by_queue);
    if (count == 0) {
        call_fail(call, MQ__CODE__FORBIDDEN, "topic %s has no readable queue", names->topic.p);
        return;
    }
    Mq__QueryAssignmentResponse response = MQ__QUERY_ASSIGNMENT_RESPONSE__INIT;
    response.status = status_ok();
    response.assignments = (Mq__Assignment **)arena_new(&call->arena, count + 1, sizeof(Mq__Assignment *));
    for (const struct route_group *group = route->groups; group < route->groups + route->count; group++)
        for (uint32_t id = 0; id < count_assignments(group, by_queue); id++)
            response.assignments[response.n_assignments++] =
                new_assignment(call, group, by_queue ? (int32_t)id : -1);
    /* An orderly group's SDK waits for each ack before it goes on with a batch, however long that takes. With a spare,
     * it would finish newer messages of those keys meanwhile, and handle the batch's outdated copies after them. */
    Mq__Broker *spare = by_queue ? NULL : spare_broker(call, route, names->group);
    if (spare) {
        Mq__Assignment *assignment = new_assignment(call, &route->groups[0], -1);
        assignment->message_queue->broker = spare;
        response.assignments[response.n_assignments++] = assignment;
    }
    call_respond(call, &response.base);
}

void consume_query_assignment(struct call *call)
{
    const Mq__QueryAssignmentRequest *request = call->request;
    struct receipt *names = arena_new(&call->arena, 1, sizeof *names);
    call->data = names;
    if (consumer_check_names(call, request->group, request->topic, names))
        route_query(call, names->topic, request->endpoints, on_route);
}
