/* heartbeat.c - translates Heartbeat and NotifyClientTermination; see heartbeat.h. */
#include "broker/protocols/grpc/heartbeat.h"

#include "broker/pipeline/clients/clients.h"
#include "broker/protocols/grpc/consume/consume.h"
#include "broker/protocols/grpc/core/resource.h"
#include "broker/protocols/grpc/core/status.h"
#include "broker/protocols/grpc/gossip.h"
#include "broker/protocols/grpc/registration.h"
#include "broker/protocols/grpc/telemetry.h"
#include "common/json/json_put.h"
#include "common/protocol/codes.h"

#define BODY_MAX_BYTES 4096u /* This holds a client id of escaped characters and one group. */

/* Go's producers send a group without a name. */
static bool is_named(const Mq__Resource *group)
{
    return group && group->name[0] != '\0';
}

/* Sets `group`, which is empty for a producer. */
static Mq__Status *read_group(struct call *call, const Mq__Resource *resource, struct str *group)
{
    *group = STR("");
    return is_named(resource) ? resource_group(call, resource, group) : NULL;
}

/* Returns true if the client is registered through another session, which may have its Telemetry stream. */
static bool is_member_elsewhere(const struct session *session, struct str name)
{
    const struct client_group *group = clients_group(session->gateway->front->clients, CLIENT_CONSUMER, name);
    const struct client *member = group ? clients_member(group, str_of(session->client_id)) : NULL;
    return member && member->handle.id != session->handle.id && client_handle_is_open(&member->handle);
}

static void on_heartbeat(void *arg, const struct remoting_cmd *response)
{
    struct call *call = arg;
    const Mq__HeartbeatRequest *request = call->request;
    if (response->code == RC_SUCCESS && is_named(request->group) && !call->session->ended) {
        /* The session lasts even if another has the registration: gossip.c must find this sign of life. */
        call->session->is_kept |= !call->session->telemetry;
        if (call->data && !telemetry_refresh(call->session))
            registration_tell_leader(call->session, str_of(call->data));
    }
    call_respond_status(call, status_of_response(&call->arena, response));
}

/* A Telemetry stream keeps its own registration alive. A heartbeat also registers a consumer that has none here, as
 * after a failover, but no producer: that could not be asked about transactions. */
void heartbeat_handle(struct call *call)
{
    const Mq__HeartbeatRequest *request = call->request;
    struct str group;
    Mq__Status *failure = read_group(call, request->group, &group);
    if (failure) {
        call_respond_status(call, failure);
        return;
    }
    if (request->client_type != MQ__CLIENT_TYPE__CLIENT_TYPE_UNSPECIFIED)
        call->session->type = request->client_type;
    struct bld text = bld_of(BODY_MAX_BYTES);
    struct jw body = jw_of(&text);
    registration_begin(&body, call->session);
    bool joins = group.len > 0 && !is_member_elsewhere(call->session, group);
    if (joins) {
        jw_put_bool(&body, "withoutSub", true);
        jw_put_array(&body, "consumerDataSet");
        registration_begin_consumer(&body, group);
        jw_end_object(&body);
        jw_end_array(&body);
    }
    jw_end_object(&body);
    call->data = joins ? arena_copy(&call->arena, buf_str(text.b)) : NULL;
    registration_send(call, buf_str(text.b), on_heartbeat, call);
    bld_drop(&text);
}

static void on_unregistered(void *arg, const struct remoting_cmd *response)
{
    struct call *call = arg;
    if (response->code == RC_SUCCESS) {
        if (call->data) {
            registration_leave_at_leader(call->session, str_of(call->data));
            consume_before_termination(call->session, str_of(call->data));
        }
        gossip_terminate(call->session);
    }
    call_respond_status(call, status_of_response(&call->arena, response));
}

void heartbeat_handle_termination(struct call *call)
{
    const Mq__NotifyClientTerminationRequest *request = call->request;
    struct str group;
    Mq__Status *failure = read_group(call, request->group, &group);
    if (failure) {
        call_respond_status(call, failure);
        return;
    }
    struct remoting_out out;
    registration_begin_unregister(&out, call->session, group);
    call->data = group.len > 0 ? arena_copy(&call->arena, group) : NULL;
    bridge_send(call, &out, STR(""), on_unregistered, call);
}
