/* registration.c - builds and sends the requests that register a client; see registration.h. */
#include "broker/grpc/registration.h"

#include "broker/request/gate.h"
#include "common/json/json_put.h"
#include "common/protocol/codes.h"
#include "common/protocol/grpc_fields.h"

#define COPY_WAIT_MS 3000u /* A new leader may keep a copy waiting this long. */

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

static void ignore_response(void *arg, int err, const uint8_t *frame, uint32_t len)
{
    (void)arg;
    (void)err;
    (void)frame;
    (void)len;
}

/* A copy may be lost: the next heartbeat replaces it, and a member without heartbeats expires. */
static void copy_to_leader(const struct session *session, const struct remoting_out *out, struct str body)
{
    const struct front *front = session->gateway->front;
    const struct gate_role *role = gate_role(front->gate);
    struct buf *frame;
    if (front->stopped || role->leader == DL_NOBODY || role->leader == front->self ||
        remoting_encode(out, body.p, body.len, &frame) != 0)
        return;
    struct dl_relay relay = {.term = role->term,
                             .client = session->peer,
                             .user = str_of(session->signer.user),
                             .connection = session->handle.id,
                             .left_ms = COPY_WAIT_MS,
                             .frame = buf_str(frame)};
    const struct dl_transport *transport = front->transport;
    int rc = transport->relay(transport->impl, role->leader, &relay, 2 * COPY_WAIT_MS, ignore_response, NULL);
    (void)rc;
    buf_unref(frame);
}

void registration_tell_leader(const struct session *session, struct str body)
{
    struct remoting_out out;
    bridge_begin(&out, HEART_BEAT);
    out.language = session->language;
    copy_to_leader(session, &out, body);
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
    copy_to_leader(session, &out, STR(""));
}
