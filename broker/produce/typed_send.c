/* typed_send.c - checks a message's type, and hashes its message group; see typed_send.h. */
#include "broker/produce/typed_send.h"

#include "broker/context/context.h"
#include "broker/state/state.h"
#include "common/base/cut.h"
#include "common/protocol/codes.h"

/* The attributes are JSON that the broker has written, without blanks. Parsing them for each send would be slow. */
static struct str type_of(const struct topic *topic)
{
    static const char member[] = "\"message.type\":\"";
    const char *at = topic->attributes ? strstr(topic->attributes, member) : NULL;
    struct str rest = at ? str_of(at + strlen(member)) : STR("");
    return str_cut(&rest, '"');
}

bool typed_send_prepare(const struct request *req, struct str type, struct send_request *in)
{
    const struct front *f = req->user;
    const struct topic *topic = state_topic(f->state, in->topic);
    if (!topic)
        return true;
    struct str accepted = type_of(topic);
    if (accepted.len > 0 && !str_eq(accepted, type) && !str_is(accepted, "MIXED") &&
        !str_is(accepted, "UNSPECIFIED")) {
        reply_code(&req->reply, RC_ILLEGAL_OPERATION,
                   "topic %s has message.type %.*s, but the message is of type %.*s", topic->name,
                   (int)accepted.len, accepted.p, (int)type.len, type.p);
        return false;
    }
    /* SDKs hash a group differently in each language. This is the queue of Java's SelectMessageQueueByHash. */
    struct str group = message_property(in->properties, PROP_SHARDING_KEY);
    if (group.len > 0 && topic->write_queues > 0) {
        int32_t queue_id = message_tag_hash(group) % (int32_t)topic->write_queues;
        in->queue_id = queue_id < 0 ? -queue_id : queue_id;
    }
    return true;
}
