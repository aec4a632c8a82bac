/* typed_send.c - checks a message's type, and hashes its message group; see typed_send.h. */
#include "broker/messaging/produce/typed_send.h"

#include <stdlib.h>

#include "broker/pipeline/config/settings.h"
#include "broker/pipeline/context/context.h"
#include "broker/state/static/static.h"
#include "broker/state/tables/resizes.h"
#include "common/base/cut.h"
#include "common/protocol/attribute_names.h"
#include "common/protocol/codes.h"
#include "common/protocol/grpc_fields.h"
#include "common/protocol/lite.h"

/* The attributes are JSON that the broker has written, without blanks. Parsing them for each send would be slow. */
static struct str type_of(const struct topic *topic)
{
    static const char member[] = "\"" ATTR_MESSAGE_TYPE "\":\"";
    const char *at = topic->attributes ? strstr(topic->attributes, member) : NULL;
    struct str rest = at ? str_of(at + strlen(member)) : STR("");
    return str_cut(&rest, '"');
}

/* Lamping and Veach's jump consistent hash, with the rounding and the overflow of Guava's version. */
uint32_t typed_send_consistent_hash(struct str key, uint32_t count)
{
    uint64_t state = (uint64_t)(int64_t)message_tag_hash(key);
    for (uint32_t bucket = 0;;) {
        state = state * UINT64_C(2862933555777941757) + 1;
        uint64_t random = (state >> 33) + 1;
        double next = (bucket + 1) / ((double)random / 0x1p31);
        if (random > INT32_MAX || next >= count)
            return bucket;
        bucket = (uint32_t)next;
    }
}

uint32_t typed_send_queue_of_key(const struct settings *settings, struct str key, uint32_t count)
{
    if (settings->grpc_placement == PLACEMENT_MODULO) /* as Java's SelectMessageQueueByHash */
        return (uint32_t)abs(message_tag_hash(key) % (int32_t)count);
    return typed_send_consistent_hash(key, count);
}

/* SDKs hash a group differently in each language, so their choice is ignored. */
static int32_t queue_of_group(const struct request *req, const struct topic *topic, struct str group)
{
    const struct front *f = req->context;
    int64_t chosen = remoting_i64_or(req->cmd, FIELD_CHOSEN_QUEUE, -1);
    if (chosen >= 0 && chosen <= INT32_MAX && !topic->static_topic)
        return (int32_t)chosen;
    if (topic->static_topic)
        return (int32_t)typed_send_queue_of_key(f->settings, group, topic->static_topic->mapping.queue_count);
    bool keeps_old_count = f->settings->grpc_placement != PLACEMENT_MODULO && topic->resize &&
                           topic->resize->phase == RESIZE_ANNOUNCED;
    return (int32_t)typed_send_queue_of_key(f->settings, group,
                                            keeps_old_count ? topic->resize->from : topic->write_queues);
}

bool typed_send_prepare(const struct request *req, struct str type, struct send_request *in)
{
    const struct front *f = req->context;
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
    struct str group = message_property(in->properties, PROP_SHARDING_KEY);
    if (group.len == 0)
        group = message_property(in->properties, PROP_LITE_TOPIC);
    if (group.len > 0 && topic->write_queues > 0)
        in->queue_id = queue_of_group(req, topic, group);
    return true;
}
