/*
 * forwarded.c - ends the pops of a client that has gone, also those that a follower has forwarded.
 *
 * The leader does not see the connections of a follower's clients. So the follower tells it who has unregistered, and
 * gives back the messages of a pop whose connection has closed. If such a request is lost, its message comes again
 * after the invisible time.
 */
#include "broker/messaging/pop/dispatcher.h"
#include "broker/messaging/pop/wire.h"
#include "broker/pipeline/request/gate.h"
#include "common/protocol/codes.h"
#include "common/protocol/lite.h"
#include "common/protocol/pop.h"

#define LEADER_WAIT_MS 3000u /* It limits how long the leader may take for one request. */

/* It stands for consumerGroup in an UNREGISTER_CLIENT that ends only pops. The member may have other connections. */
#define FIELD_POP_GROUP "popGroup"

/* Sends a request in the name of the client that `relay` describes. Returns false if the leader cannot be reached. */
static bool tell_leader(const struct front *f, struct dl_relay relay, const struct remoting_out *out)
{
    const struct gate_role *role = gate_role(f->gate);
    struct buf *frame;
    if (role->leader == DL_NOBODY || role->leader == f->self || remoting_encode(out, NULL, 0, &frame) != 0)
        return false;
    relay.term = role->term;
    relay.left_ms = LEADER_WAIT_MS;
    relay.frame = buf_str(frame);
    int rc = f->transport->relay(f->transport->impl, role->leader, &relay, 2 * LEADER_WAIT_MS,
                                 dl_ignore_answer, NULL);
    buf_unref(frame);
    return rc == 0;
}

static bool give_back(const struct pending *p, const struct remoting_cmd *request,
                      const struct remoting_cmd *response, const struct message *m)
{
    const struct front *f = p->context;
    struct pop_handle handle = {.broker = str_of(f->settings->broker_name),
                                .queue_id = (uint32_t)m->queue_id,
                                .offset = m->queue_offset,
                                .pop_time_ms = (uint64_t)remoting_i64_or(response, "popTime", 0),
                                .fifo = remoting_i64_or(response, "reviveQid", 0) == POP_FIFO_REVIVE_QID};
    struct ack_request release = {
        .action = ACK_CHANGE,
        .message = {remoting_str(request, "consumerGroup"), remoting_str(request, "topic"), handle},
        .suspends = true};
    if (request->code == POP_LITE_MESSAGE)
        release.lite_topic = message_property(m->properties, PROP_LITE_TOPIC);
    struct remoting_out out;
    remoting_request(&out, REMOTING_JSON, ack_request_code(&release), 0, false);
    ack_put_fields(&release, &out);
    return tell_leader(
        f, (struct dl_relay){.client = p->client, .user = p->identity.user, .connection = p->handle.id},
        &out);
}

void pops_on_unregister(struct pops *pops, const struct request *req)
{
    struct str group = remoting_str(req->cmd, "consumerGroup"),
               client_id = remoting_str(req->cmd, "clientID");
    /* Access control knows only consumerGroup, so the other field counts only from a replica. */
    if (req->origin && group.len == 0)
        group = remoting_str(req->cmd, FIELD_POP_GROUP);
    if (pops->f->stopped || !group_name_ok(group))
        return;
    hold_on_leave(pops->hold, (struct hold_member){group, client_id,
                                                   pending_client(&(struct pending){.client = req->client})});
    if (req->origin)
        return;
    struct remoting_out out;
    remoting_request(&out, REMOTING_JSON, UNREGISTER_CLIENT, 0, false);
    remoting_put_str(&out, "clientID", client_id);
    remoting_put_str(&out, FIELD_POP_GROUP, group);
    (void)tell_leader(
        pops->f,
        (struct dl_relay){.client = req->client, .user = req->identity.user, .connection = req->handle.id},
        &out);
}

void pops_on_response_dropped(struct pending *p, struct str frame)
{
    const struct front *f = p->context;
    if (f->stopped || (p->reply.code != POP_MESSAGE && p->reply.code != POP_LITE_MESSAGE))
        return;
    struct remoting_cmd request = {0}, response = {0};
    struct err err;
    if (remoting_decode(p->frame->data, p->frame->len, &request, &err) == 0 &&
        remoting_decode((const uint8_t *)frame.p, frame.len, &response, &err) == 0 &&
        response.code == RC_SUCCESS) {
        const uint8_t *body = (const uint8_t *)response.body.p;
        struct message m;
        for (size_t at = 0; at < response.body.len; at += m.total_size)
            if (message_decode(body + at, response.body.len - at, false, &m) != 0 ||
                !give_back(p, &request, &response, &m))
                break;
    }
    remoting_release(&request);
    remoting_release(&response);
}
