/* handle_send.c - the remoting form of the send operation (broker/produce/send.h): codes 10, 310 and 320 (batch). */
#include "broker/remoting/handle_send.h"

#include "broker/config/settings.h"
#include "broker/context/context.h"
#include "broker/produce/typed_send.h"
#include "broker/remoting/handlers.h"
#include "common/protocol/grpc_fields.h"
#include "common/protocol/send_header.h"

/* The request header of 10 and of 310/320, which has one-letter names (SendMessageRequestHeaderV2). */
enum send_field {
    F_GROUP,
    F_TOPIC,
    F_TEMPLATE,
    F_QUEUES,
    F_QUEUE,
    F_SYS,
    F_BORN,
    F_FLAG,
    F_PROPS,
    F_RECONSUME,
    F_TRIES,
    F_COUNT
};
static const char *const field_names[2][F_COUNT] = {
    {"producerGroup", "topic", "defaultTopic", "defaultTopicQueueNums", "queueId", "sysFlag", "bornTimestamp",
     "flag", "properties", "reconsumeTimes", "maxReconsumeTimes"},
    {"a", "b", "c", "d", "e", "f", "g", "h", "i", "j", "l"},
};

struct str send_decode_group(const struct remoting_cmd *cmd)
{
    return remoting_str(cmd, field_names[send_has_long_names(cmd) ? 0 : 1][F_GROUP]);
}

bool send_decode(const struct request *req, struct send_request *in)
{
    const struct front *f = req->user;
    const struct remoting_cmd *cmd = req->cmd;
    const char *const *names = field_names[send_has_long_names(cmd) ? 0 : 1];
    *in = (struct send_request){.group = send_decode_group(cmd),
                                .topic = remoting_str(cmd, names[F_TOPIC]),
                                .properties = remoting_str(cmd, names[F_PROPS]),
                                .body = cmd->body,
                                .template_topic = remoting_str(cmd, names[F_TEMPLATE]),
                                .claimed_user = f->admission ? remoting_str(cmd, "AccessKey") : STR(""),
                                .queue_id = -1,
                                .born_ms = remoting_i64_or(cmd, names[F_BORN], 0),
                                .again = cmd->flag & REMOTING_AGAIN,
                                .batch_next = send_is_batch(cmd) ? message_batch_next : NULL};
    if (in->topic.len == 0) {
        reply_code(&req->reply, RC_INVALID_PARAMETER, "field %s (topic) is missing", names[F_TOPIC]);
        return false;
    }
    int32_t *const numbers[F_COUNT] = {[F_QUEUES] = &in->queues,
                                       [F_QUEUE] = &in->queue_id,
                                       [F_SYS] = &in->sys_flag,
                                       [F_FLAG] = &in->flag,
                                       [F_RECONSUME] = &in->reconsume_times};
    for (int i = 0; i < F_COUNT; i++) {
        int rc = numbers[i] ? remoting_i32(cmd, names[i], numbers[i]) : 0;
        if (rc != 0 && rc != ERR_NOT_FOUND) {
            reply_code(&req->reply, RC_INVALID_PARAMETER, "field %s is no number (topic %.*s)", names[i],
                       (int)in->topic.len, in->topic.p);
            return false;
        }
    }
    if (str_starts(in->topic, RETRY_PREFIX)) {
        in->from_consumer = remoting_has(cmd, names[F_TRIES]);
        in->has_max_tries =
            cmd->version >= SENDS_TRIES_MAX && remoting_i64(cmd, names[F_TRIES], &in->max_tries) == 0;
    }
    return true;
}

/* Encodes the request for a message that was not stored, so that it can wait or go to the next leader. */
static struct buf *ask_again(const struct pending *p)
{
    uint8_t text[MESSAGE_PROPERTIES_MAX];
    struct send_request in = send_request_of_entry(p, text);
    struct remoting_out out;
    struct buf *frame;
    remoting_request(&out, p->reply.form, SEND_MESSAGE_V2, p->reply.opaque, p->reply.oneway);
    out.flag |= (int32_t)(p->chain << REMOTING_CHAIN_SHIFT);
    const char *const *names = field_names[1];
    remoting_put_str(&out, names[F_GROUP], in.group);
    remoting_put_str(&out, names[F_TOPIC], in.topic);
    remoting_put_i64(&out, names[F_QUEUE], in.queue_id);
    remoting_put_i64(&out, names[F_SYS], in.sys_flag);
    remoting_put_i64(&out, names[F_BORN], in.born_ms);
    remoting_put_i64(&out, names[F_FLAG], in.flag);
    remoting_put_str(&out, names[F_PROPS], in.properties);
    remoting_put_i64(&out, names[F_RECONSUME], in.reconsume_times);
    ENSURE(remoting_encode(&out, in.body.p, in.body.len, &frame) == 0);
    return frame;
}

static void answer(struct pending *p, const struct send_result *r)
{
    const struct front *f = p->user;
    struct remoting_out out;
    reply_begin(&p->reply, &out, RC_SUCCESS, (struct str){NULL, 0});
    remoting_put_str(&out, "msgId", r->ids);
    if (r->recall_handle.len > 0)
        remoting_put_str(&out, "recallHandle", r->recall_handle);
    remoting_put_i64(&out, "queueId", r->queue_id);
    remoting_put_i64(&out, "queueOffset", (int64_t)r->queue_offset);
    if (r->is_single)
        remoting_put_str(&out, "transactionId", message_property(r->first.properties, PROP_UNIQ_KEY));
    remoting_put_str(&out, PROP_REGION, str_of(f->settings->region_id));
    remoting_put_bool(&out, PROP_TRACE_ON, r->traced);
    if (r->repeated)
        remoting_put_bool(&out, FIELD_REPEATED, true);
    remoting_put_str(&out, FIELD_DURABILITY, str_of(durability_name(r->durability)));
    reply_out(&p->reply, &out, NULL);
}

void handle_send(struct request *req)
{
    struct send_request in;
    if (!send_decode(req, &in))
        return;
    struct str type = in.queue_id < 0 ? remoting_str(req->cmd, FIELD_MESSAGE_TYPE) : STR("");
    if (type.len > 0 && !typed_send_prepare(req, type, &in))
        return;
    in.remake = ask_again;
    in.done = answer;
    send_start(req, &in);
}
