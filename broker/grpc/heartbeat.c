/* heartbeat.c - translates Heartbeat and NotifyClientTermination; see heartbeat.h. */
#include "broker/grpc/heartbeat.h"

#include "broker/clients/clients.h"
#include "broker/grpc/core/resource.h"
#include "broker/grpc/core/status.h"
#include "common/json/json_put.h"
#include "common/protocol/codes.h"
#include "common/protocol/grpc_fields.h"

#define BODY_MAX_BYTES 4096u /* This holds a client id of escaped characters and one group. */

void heartbeat_begin(struct jw *body, const struct session *session)
{
    jw_object(body);
    jw_put_cstr(body, "clientID", session->client_id);
    jw_put_bool(body, FIELD_GRPC, true);
}

void heartbeat_begin_consumer(struct jw *body, struct str group)
{
    jw_object(body);
    jw_put_str(body, "groupName", group);
    jw_put_cstr(body, "consumeType", "CONSUME_POP");
    jw_put_cstr(body, "messageModel", "CLUSTERING");
    jw_put_cstr(body, "consumeFromWhere", "CONSUME_FROM_LAST_OFFSET");
}

void heartbeat_send(struct call *call, struct str body, bridge_fn done, void *arg)
{
    struct remoting_out out;
    bridge_begin(&out, HEART_BEAT);
    out.language = call->session->language;
    bridge_send(call, &out, body, done, arg);
}

/* Sets `group`, which is empty for a producer. Go's producers send a group without a name. */
static Mq__Status *read_group(struct call *call, const Mq__Resource *resource, struct str *group)
{
    *group = STR("");
    return resource && resource->name[0] != '\0' ? resource_group(call, resource, group) : NULL;
}

/* Returns true if the client is registered through another connection, which then has its Telemetry stream. */
static bool is_member_elsewhere(const struct session *session, struct str name)
{
    const struct client_group *group = clients_group(session->gateway->front->clients, CLIENT_CONSUMER, name);
    const struct client *member = group ? clients_member(group, str_of(session->client_id)) : NULL;
    return member && member->handle.id != session->handle.id && client_handle_is_open(&member->handle);
}

static void on_heartbeat(void *arg, const struct remoting_cmd *response)
{
    struct call *call = arg;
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
    heartbeat_begin(&body, call->session);
    if (group.len > 0 && !is_member_elsewhere(call->session, group)) {
        jw_put_bool(&body, "withoutSub", true);
        jw_put_array(&body, "consumerDataSet");
        heartbeat_begin_consumer(&body, group);
        jw_end_object(&body);
        jw_end_array(&body);
    }
    jw_end_object(&body);
    heartbeat_send(call, buf_str(text.b), on_heartbeat, call);
    bld_drop(&text);
}

static void on_unregistered(void *arg, const struct remoting_cmd *response)
{
    struct call *call = arg;
    if (response->code == RC_SUCCESS) {
        clients_on_close(call->gateway->front->clients, call->session->handle.id);
        session_terminate(call->session);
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
    bridge_begin(&out, UNREGISTER_CLIENT);
    remoting_put_str(&out, "clientID", str_of(call->session->client_id));
    if (group.len > 0)
        remoting_put_str(&out, "consumerGroup", group);
    bridge_send(call, &out, STR(""), on_unregistered, call);
}
