/* registration.c - builds and sends the requests that register a client; see registration.h. */
#include "broker/protocols/grpc/registration.h"

#include "common/json/json_put.h"
#include "common/protocol/codes.h"
#include "common/protocol/grpc_fields.h"

void registration_begin(struct jw *body, const struct session *session)
{
    jw_object(body);
    jw_put_cstr(body, "clientID", session->client_id);
    jw_put_bool(body, FIELD_GRPC, true);
}

void registration_begin_consumer(struct jw *body, struct str group)
{
    jw_object(body);
    jw_put_str(body, "groupName", group);
    jw_put_cstr(body, "consumeType", "CONSUME_POP");
    jw_put_cstr(body, "messageModel", "CLUSTERING");
    jw_put_cstr(body, "consumeFromWhere", "CONSUME_FROM_LAST_OFFSET");
}

void registration_send(struct call *call, struct str body, bridge_fn done, void *arg)
{
    struct remoting_out out;
    bridge_begin(&out, HEART_BEAT);
    out.language = call->session->language;
    bridge_send(call, &out, body, done, arg);
}

/* A copy may be lost: the next heartbeat replaces it, and a member without heartbeats expires. */
void registration_tell_leader(const struct session *session, struct str body)
{
    struct remoting_out out;
    bridge_begin(&out, HEART_BEAT);
    out.language = session->language;
    bridge_tell_leader(session, &out, body);
}

void registration_begin_unregister(struct remoting_out *out, const struct session *session, struct str group)
{
    bridge_begin(out, UNREGISTER_CLIENT);
    remoting_put_str(out, "clientID", str_of(session->client_id));
    if (group.len > 0)
        remoting_put_str(out, "consumerGroup", group);
}

void registration_leave_at_leader(const struct session *session, struct str group)
{
    struct remoting_out out;
    registration_begin_unregister(&out, session, group);
    bridge_tell_leader(session, &out, STR(""));
}
