/* reply_push.c - pushes a stored reply to its requester, as RocketMQ's ReplyMessageProcessor does; see reply_push.h. */
#include "broker/messaging/produce/reply_push.h"

#include <arpa/inet.h>
#include <stdio.h>

#include "broker/messaging/produce/reply_address.h"
#include "broker/pipeline/clients/around.h"
#include "broker/pipeline/clients/clients.h"
#include "broker/pipeline/clients/push.h"
#include "broker/pipeline/message/parking.h"
#include "common/base/clock.h"
#include "common/base/mem.h"
#include "common/protocol/codes.h"

#define CONFIRM_MS     1000u /* The requester has this long to confirm a reply. */
#define REPLICA_MS     2000u /* Another replica has this long to say what became of it. */
#define HOST_TEXT_MAX  (INET_ADDRSTRLEN + sizeof ":65535")
#define PROP_PUSH_TIME "PUSH_REPLY_TIME"

/* A reply whose responder waits for the outcome. */
struct delivery {
    const struct front *f;
    struct reply_to responder;
    struct send_result stored; /* Only its numbers stay valid. */
    char requester[CLIENT_ID_MAX + 1];
};

/* ---- the leader ---- */

static void confirm(const struct delivery *d)
{
    char id[MESSAGE_ID_CHARS + 1];
    struct remoting_out out;
    message_id_format(&d->f->store_host, d->stored.position, id);
    reply_begin(&d->responder, &out, RC_SUCCESS, (struct str){NULL, 0});
    remoting_put_str(&out, "msgId", str_of(id));
    remoting_put_i64(&out, "queueId", d->stored.queue_id);
    remoting_put_i64(&out, "queueOffset", (int64_t)d->stored.queue_offset);
    remoting_put_str(&out, PROP_REGION, str_of(d->f->settings->region_id));
    remoting_put_bool(&out, PROP_TRACE_ON, d->f->settings->trace_on);
    reply_out(&d->responder, &out, NULL);
}

/* `failure` is NULL after a success. After RC_SYSTEM_ERROR clients try another broker group, which may know the
 * requester. */
static void finish(struct delivery *d, const char *failure)
{
    if (d->f->stopped) /* The responder's connection, or the one to its replica, is gone. */
        d->responder.oneway = true;
    if (failure)
        reply_code(&d->responder, RC_SYSTEM_ERROR, "the reply was not delivered: client %s %s", d->requester,
                   failure);
    else
        confirm(d);
    free(d);
}

static void on_confirmation(const struct front *f, void *ctx, int err, const struct remoting_cmd *response)
{
    (void)f;
    finish(ctx, err == 0 && response->code == RC_SUCCESS ? NULL : "has not confirmed it");
}

static bool on_replica_response(void *ctx, const struct remoting_cmd *response)
{
    if (response && response->code == RC_QUERY_NOT_FOUND)
        return true;
    if (response)
        on_confirmation(NULL, ctx, 0, response);
    else
        finish(ctx, "is not connected to this broker group");
    return false;
}

static struct str host_text(const struct sockaddr_in *host, char text[HOST_TEXT_MAX])
{
    char ip[INET_ADDRSTRLEN];
    inet_ntop(AF_INET, &host->sin_addr, ip, sizeof ip);
    snprintf(text, HOST_TEXT_MAX, "%s:%u", ip, ntohs(host->sin_port));
    return str_of(text);
}

/* Holds the texts that the header of a push refers to. */
struct header_texts {
    char born[HOST_TEXT_MAX], store[HOST_TEXT_MAX];
    uint8_t properties[MESSAGE_PROPERTIES_MAX];
};

/* Writes RocketMQ's ReplyMessageRequestHeader. */
static void write_header(struct remoting_out *out, struct str producer_group, const struct message *m,
                         struct header_texts *texts)
{
    char push_time[64];
    snprintf(push_time, sizeof push_time, PROP_PUSH_TIME "\1%llu\2", (unsigned long long)clock_wall_ms());
    remoting_request(out, REMOTING_JSON, PUSH_REPLY_MESSAGE_TO_CLIENT, 0, false);
    remoting_put_str(out, "producerGroup", producer_group.p ? producer_group : STR(""));
    remoting_put_str(out, "topic", m->topic);
    remoting_put_str(out, "defaultTopic", STR("TBW102"));
    remoting_put_i64(out, "defaultTopicQueueNums", 4);
    remoting_put_i64(out, "queueId", m->queue_id);
    remoting_put_i64(out, "sysFlag", m->sys_flag);
    remoting_put_i64(out, "bornTimestamp", (int64_t)m->born_ms);
    remoting_put_i64(out, "flag", m->flag);
    remoting_put_str(out, "properties",
                     properties_with(m->properties, (const char *[]){PROP_PUSH_TIME, NULL}, str_of(push_time),
                                     texts->properties));
    remoting_put_i64(out, "reconsumeTimes", m->reconsume_times);
    remoting_put_bool(out, "unitMode", false);
    remoting_put_str(out, "bornHost", host_text(&m->born, texts->born));
    remoting_put_str(out, "storeHost", host_text(&m->store, texts->store));
    remoting_put_i64(out, "storeTimestamp", (int64_t)m->store_ms);
}

void reply_push(const struct front *f, struct pushes *pushes, const struct reply_to *responder,
                struct str producer_group, const struct send_result *stored)
{
    struct message message, *reply = &message;
    ENSURE(message_decode((const uint8_t *)stored->messages.p, stored->messages.len, false, reply) == 0);
    struct delivery *d = mem_new(1, sizeof *d);
    *d = (struct delivery){.f = f, .responder = *responder, .stored = *stored};
    (void)client_id_shorten(reply_address_client(reply->properties), d->requester);
    struct header_texts texts;
    struct remoting_out out;
    write_header(&out, producer_group, reply, &texts);
    const struct client *requester = reply_address_find(f, reply->properties);
    if (requester)
        push_call(pushes, &requester->handle, &out, reply->body, CONFIRM_MS, on_confirmation, d);
    else
        around_ask(f, &out, reply->body, REPLICA_MS, on_replica_response, d);
}

/* ---- another replica ---- */

static void tell_leader(const struct front *f, void *ctx, int err, const struct remoting_cmd *response)
{
    struct reply_to *leader = ctx;
    (void)f;
    if (err == 0 && response->code == RC_SUCCESS)
        reply_ok(leader);
    else
        reply_code(leader, RC_SYSTEM_ERROR, "the requester has not confirmed the reply");
    free(leader);
}

void reply_push_for_leader(struct request *req)
{
    struct pushes *pushes = req->user;
    const struct front *f = req->context;
    const struct remoting_cmd *cmd = req->cmd;
    const struct client *requester = reply_address_find(f, remoting_str(cmd, "properties"));
    if (!requester) {
        reply_code(&req->reply, RC_QUERY_NOT_FOUND, "the requester is not connected to this replica");
        return;
    }
    struct remoting_out out;
    remoting_request(&out, REMOTING_JSON, PUSH_REPLY_MESSAGE_TO_CLIENT, 0, false);
    out.field_count = cmd->field_count;
    memcpy(out.fields, cmd->fields, cmd->field_count * sizeof cmd->fields[0]);
    push_call(pushes, &requester->handle, &out, cmd->body, CONFIRM_MS, tell_leader,
              mem_copy(&req->reply, sizeof req->reply));
}
