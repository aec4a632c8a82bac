/* delivery.c - builds a gRPC message from a stored one, whose properties and body may be any bytes; see delivery.h. */
#include "broker/protocols/grpc/core/delivery.h"

#include <arpa/inet.h>
#include <stdio.h>

#include "broker/protocols/grpc/core/properties.h"
#include "broker/protocols/grpc/core/values.h"
#include "common/auth/md5.h"
#include "common/net/addr.h"
#include "common/protocol/codes.h"
#include "common/protocol/compress.h"
#include "common/protocol/lite.h"

/* The values of the properties that become system properties. */
struct known {
    struct str tag, keys, id, group, lite_topic, priority, trace_context, born_host;
    struct str half, delay_level, deliver_ms, delivered_ms, first_topic, dead_topic, dead_id;
};

/* Returns where the value of this property belongs, or NULL. */
static struct str *known_value(struct known *known, struct str name)
{
    const struct {
        struct str name;
        struct str *value;
    } rows[] = {
        {STR(PROPERTY_TAG), &known->tag},
        {STR(PROPERTY_KEYS), &known->keys},
        {STR(PROP_UNIQ_KEY), &known->id},
        {STR(PROP_SHARDING_KEY), &known->group},
        {STR(PROP_LITE_TOPIC), &known->lite_topic},
        {STR(PROP_PRIORITY), &known->priority},
        {STR(PROPERTY_TRACE_CONTEXT), &known->trace_context},
        {STR(PROPERTY_BORN_HOST), &known->born_host},
        {STR(PROP_HALF), &known->half},
        {STR(PROP_DELAY), &known->delay_level},
        {STR(PROPERTY_DELIVER_MS), &known->deliver_ms},
        {STR(PROP_TIMER_OUT), &known->delivered_ms},
        {STR(PROP_RETRY_TOPIC), &known->first_topic},
        {STR("DLQ_ORIGIN_TOPIC"), &known->dead_topic},
        {STR("DLQ_ORIGIN_MESSAGE_ID"), &known->dead_id},
    };
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++)
        if (str_eq(name, rows[i].name))
            return rows[i].value;
    return NULL;
}

static size_t count_byte(struct str text, char byte)
{
    size_t count = 0;
    for (size_t i = 0; i < text.len; i++)
        count += text.p[i] == byte;
    return count;
}

static void add_property(struct arena *arena, Mq__Message *message, struct str name, struct str value)
{
    Mq__Property *property = arena_message(arena, &mq__property__descriptor);
    property->key = values_utf8(arena, name);
    property->value = values_utf8(arena, value);
    message->user_properties[message->n_user_properties++] = property;
}

/* Fills the message's user properties, with room for one more, and returns the others. */
static struct known split_properties(struct arena *arena, struct str properties, Mq__Message *message)
{
    struct known known = {0};
    message->user_properties =
        (Mq__Property **)arena_new(arena, count_byte(properties, 2) + 2, sizeof(Mq__Property *));
    for (struct str name, value; props_next(&properties, &name, &value);) {
        struct str *slot = known_value(&known, name);
        if (slot)
            *slot = value;
        else if (!properties_is_reserved(name) && !str_is(name, PROP_DISPATCH))
            add_property(arena, message, name, value);
    }
    return known;
}

static void set_keys(struct arena *arena, struct str keys, Mq__SystemProperties *system)
{
    system->keys = arena_new(arena, count_byte(keys, ' ') + 1, sizeof *system->keys);
    for (struct str key; keys.len > 0 && message_next_key(&keys, &key);)
        system->keys[system->n_keys++] = values_utf8(arena, key);
}

static void set_body(struct arena *arena, const struct stored *stored, Mq__Message *message)
{
    Mq__SystemProperties *system = message->system_properties;
    struct str body = stored->body;
    system->body_encoding = MQ__ENCODING__IDENTITY;
    if (stored->sys_flag & SYS_COMPRESSED) {
        struct buf *plain;
        int rc = body_inflate(stored->sys_flag, body.p, body.len, DELIVERY_BODY_MAX, &plain);
        if (rc == 0) {
            body = (struct str){arena_copy(arena, buf_str(plain)), plain->len};
            buf_unref(plain);
        } else if (rc == ERR_TOO_LARGE) {
            system->body_encoding = MQ__ENCODING__GZIP;
        } else {
            add_property(arena, message, STR(DELIVERY_RAW_BODY), STR("true"));
        }
    }
    message->body = (ProtobufCBinaryData){body.len, (uint8_t *)body.p};

    uint8_t hash[MD5_BYTES] = {0}; /* For a corrupt body the digest stays wrong, so that SDKs notice. */
    if (!stored->damaged)
        md5_of(body.p, body.len, hash);
    system->body_digest = arena_message(arena, &mq__digest__descriptor);
    system->body_digest->type = MQ__DIGEST_TYPE__MD5;
    system->body_digest->checksum = arena_new(arena, 2 * sizeof hash + 1, 1);
    for (size_t i = 0; i < sizeof hash; i++)
        hex_put(system->body_digest->checksum + 2 * i, hash[i], 2);
}

/* Returns the address, with its port unless that is 0. */
static char *host_text(struct arena *arena, const uint8_t *ip, uint32_t ip_len, uint32_t port)
{
    char host[INET6_ADDRSTRLEN] = "", text[ADDR_TEXT_MAX];
    if (ip)
        (void)inet_ntop(ip_len == sizeof(struct in6_addr) ? AF_INET6 : AF_INET, ip, host, sizeof host);
    if (port == 0)
        return arena_copy(arena, str_of(host));
    addr_join(host, (uint16_t)port, text, sizeof text);
    return arena_copy(arena, str_of(text));
}

static Mq__MessageType type_of(const struct known *known)
{
    int64_t level;
    if (str_is(known->half, "true"))
        return MQ__MESSAGE_TYPE__TRANSACTION;
    if (known->deliver_ms.len > 0 || known->delivered_ms.len > 0 ||
        (str_to_i64(known->delay_level, &level) && level > 0))
        return MQ__MESSAGE_TYPE__DELAY;
    if (known->group.len > 0)
        return MQ__MESSAGE_TYPE__FIFO;
    if (known->priority.len > 0)
        return MQ__MESSAGE_TYPE__PRIORITY;
    return known->lite_topic.len > 0 ? MQ__MESSAGE_TYPE__LITE : MQ__MESSAGE_TYPE__NORMAL;
}

/* Fills what only some messages have. */
static void set_optional(struct arena *arena, const struct stored *stored, const struct known *known,
                         Mq__SystemProperties *system)
{
    int64_t number;
    if (str_to_i64(known->deliver_ms, &number) || str_to_i64(known->delivered_ms, &number))
        system->delivery_timestamp = values_timestamp(arena, number);
    if (str_to_i64(known->priority, &number) && number >= 0 && number <= INT32_MAX) {
        system->has_priority_case = MQ__SYSTEM_PROPERTIES__HAS_PRIORITY_PRIORITY;
        system->priority = (int32_t)number;
    }
    struct str origin = known->dead_topic.len > 0 ? known->dead_topic : known->first_topic;
    if (origin.len > 0 && str_starts(stored->topic, DLQ_PREFIX)) {
        system->dead_letter_queue = arena_message(arena, &mq__dead_letter_queue__descriptor);
        system->dead_letter_queue->topic = values_string(arena, origin);
        system->dead_letter_queue->message_id =
            values_string(arena, known->dead_id.len > 0 ? known->dead_id : known->id);
    }
}

Mq__Message *delivery_convert(struct arena *arena, const struct stored *stored, Mq__Resource *topic)
{
    Mq__Message *message = arena_message(arena, &mq__message__descriptor);
    Mq__SystemProperties *system = arena_message(arena, &mq__system_properties__descriptor);
    message->system_properties = system;
    message->topic = topic;
    if (!topic) {
        message->topic = arena_message(arena, &mq__resource__descriptor);
        message->topic->name = values_string(arena, stored->topic);
    }
    struct known known = split_properties(arena, stored->properties, message);
    if (known.id.len == 0 && stored->store_ip) {
        char *id = arena_new(arena, OFFSET_ID_MAX + 1, 1);
        offset_id_format(stored->store_ip, stored->store_ip_len, stored->store_port,
                         (uint64_t)stored->physical_offset, id);
        known.id = str_of(id);
    }
    if (known.born_host.len == 0)
        known.born_host = str_of(host_text(arena, stored->born_ip, stored->born_ip_len, 0));
    system->message_id = values_utf8(arena, known.id);
    system->message_type = type_of(&known);
    system->tag = values_utf8(arena, known.tag);
    system->message_group = values_utf8(arena, known.group);
    system->lite_topic = values_utf8(arena, known.lite_topic);
    system->trace_context = values_utf8(arena, known.trace_context);
    system->born_host = values_utf8(arena, known.born_host);
    system->born_timestamp = values_timestamp(arena, stored->born_ms);
    system->store_host = host_text(arena, stored->store_ip, stored->store_ip_len, stored->store_port);
    system->store_timestamp = values_timestamp(arena, stored->store_ms);
    system->queue_id = stored->queue_id;
    system->has_queue_offset_case = MQ__SYSTEM_PROPERTIES__HAS_QUEUE_OFFSET_QUEUE_OFFSET;
    system->queue_offset = stored->queue_offset;
    system->delivery_attempt =
        stored->reconsume_times > 0 && stored->reconsume_times < INT32_MAX ? stored->reconsume_times + 1 : 1;
    set_keys(arena, known.keys, system);
    set_optional(arena, stored, &known, system);
    set_body(arena, stored, message);
    return message;
}
