/* methods.c - lists the methods that the broker serves; see methods.h. */
#include "broker/protocols/grpc/methods.h"

#include "broker/protocols/grpc/consume/consume.h"
#include "broker/protocols/grpc/heartbeat.h"
#include "broker/protocols/grpc/telemetry.h"
#include "broker/protocols/grpc/transaction.h"

#define NAME(text)   {(text), sizeof(text) - 1}
#define SERVICE_PATH "/" METHODS_SERVICE "/"

/* PullMessage, UpdateOffset, GetOffset and QueryOffset are missing, as in RocketMQ's proxy: no SDK calls them. */
static const struct method methods[] = {
    {NAME("SendMessage"), &mq__send_message_request__descriptor, send_message_handle},
    {NAME("AckMessage"), &mq__ack_message_request__descriptor, consume_ack_message},
    {NAME("ReceiveMessage"), &mq__receive_message_request__descriptor, consume_receive_message},
    {NAME("ChangeInvisibleDuration"), &mq__change_invisible_duration_request__descriptor,
     consume_change_invisible_duration},
    {NAME("ForwardMessageToDeadLetterQueue"), &mq__forward_message_to_dead_letter_queue_request__descriptor,
     consume_forward_to_dead_letter_queue},
    {NAME("QueryAssignment"), &mq__query_assignment_request__descriptor, consume_query_assignment},
    {NAME("SyncLiteSubscription"), &mq__sync_lite_subscription_request__descriptor,
     consume_sync_lite_subscription},
    {NAME("QueryRoute"), &mq__query_route_request__descriptor, query_route_handle},
    {NAME("Telemetry"), NULL, telemetry_handle},
    {NAME("Heartbeat"), &mq__heartbeat_request__descriptor, heartbeat_handle},
    {NAME("NotifyClientTermination"), &mq__notify_client_termination_request__descriptor,
     heartbeat_handle_termination},
    {NAME("EndTransaction"), &mq__end_transaction_request__descriptor, transaction_handle_end},
    {NAME("RecallMessage"), &mq__recall_message_request__descriptor, recall_message_handle},
};

const struct method *methods_find(struct str path)
{
    if (!str_starts(path, SERVICE_PATH))
        return NULL;
    struct str name = {path.p + strlen(SERVICE_PATH), path.len - strlen(SERVICE_PATH)};
    for (size_t i = 0; i < sizeof methods / sizeof methods[0]; i++)
        if (str_eq(name, methods[i].name))
            return &methods[i];
    return NULL;
}
