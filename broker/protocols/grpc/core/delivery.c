/* delivery.c - encodes a gRPC message from a stored one, whose properties and body may be any bytes; see delivery.h. */
#include "broker/protocols/grpc/core/delivery.h"

#include <arpa/inet.h>
#include <stdio.h>

#include "broker/protocols/grpc/core/properties.h"
#include "broker/protocols/grpc/core/values.h"
#include "broker/protocols/grpc/core/wire.h"
#include "common/auth/md5.h"
#include "common/base/crc.h"
#include "common/net/addr.h"
#include "common/protocol/codes.h"
#include "common/protocol/compress.h"
#include "common/protocol/lite.h"

#define FIXED_MAX_BYTES 1024u /* A message takes at most so much besides its body and its texts. */
#define TEXT_GROWTH_MAX (2 * VALUES_GROWTH_MAX) /* A dead letter has its id twice. */
#define CRC_DIGITS      8u

/* The values of the properties that become system properties. */
struct known {
    struct str tag, keys, id, group, lite_topic, priority, trace_context, born_host;
    struct str half, delay_level, deliver_ms, delivered_ms, first_topic, dead_topic, dead_id;
};

/* One message while it is written. */
struct writer {
    struct wr out;
    struct arena arena; /* It has the texts that were not UTF-8. */
    const struct stored *stored;
    struct known known;
};

/* Returns where the value of this property belongs, or NULL. */
static struct str *known_value(struct known *known, struct str name)
{
#define KNOWN(text, member) {{(text), sizeof(text) - 1}, offsetof(struct known, member)}
    static const struct {
        struct str name;
        size_t offset;
    } rows[] = {
        KNOWN(PROP_UNIQ_KEY, id),
        KNOWN(PROPERTY_TAG, tag),
        KNOWN(PROPERTY_KEYS, keys),
        KNOWN(PROPERTY_BORN_HOST, born_host),
        KNOWN(PROP_SHARDING_KEY, group),
        KNOWN(PROP_LITE_TOPIC, lite_topic),
        KNOWN(PROP_PRIORITY, priority),
        KNOWN(PROPERTY_TRACE_CONTEXT, trace_context),
        KNOWN(PROP_HALF, half),
        KNOWN(PROP_DELAY, delay_level),
        KNOWN(PROPERTY_DELIVER_MS, deliver_ms),
        KNOWN(PROP_TIMER_OUT, delivered_ms),
        KNOWN(PROP_RETRY_TOPIC, first_topic),
        KNOWN("DLQ_ORIGIN_TOPIC", dead_topic),
        KNOWN("DLQ_ORIGIN_MESSAGE_ID", dead_id),
    };
#undef KNOWN
    /* Unrolled, each step compares constants. */
#pragma GCC unroll 16
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++)
        if (str_eq(name, rows[i].name))
            return (struct str *)((char *)known + rows[i].offset);
    return NULL;
}

static void put_text(struct writer *w, uint32_t field, struct str text)
{
    if (text.len > 0)
        wire_put_bytes(&w->out, field, values_str(values_utf8(&w->arena, text)));
}

/* Writes a message whose fields 1 and 2 are texts. */
static void put_pair(struct writer *w, uint32_t field, struct str first, struct str second)
{
    uint8_t *begin = wire_begin(&w->out, field);
    put_text(w, 1, first);
    put_text(w, 2, second);
    wire_end(&w->out, begin);
}

/* Writes the user properties, and notes the others. */
static void split_properties(struct writer *w)
{
    for (struct str left = w->stored->properties, name, value; props_next(&left, &name, &value);) {
        struct str *slot = known_value(&w->known, name);
        if (slot)
            *slot = value;
        else if (!properties_is_reserved(name) && !str_is(name, PROP_DISPATCH))
            put_pair(w, MESSAGE_USER_PROPERTIES, name, value);
    }
}

static void put_digest(struct writer *w, struct str body, enum crc_form form)
{
    char text[2 * MD5_BYTES];
    uint32_t len = sizeof text;
    uint32_t crc = form != CRC_UNUSABLE && !w->stored->damaged ? crc32_zlib(body.p, body.len) : 0;
    uint32_t digits = crc != 0 ? CRC_DIGITS - (uint32_t)__builtin_clz(crc) / 4 : 0;
    bool is_crc = form == CRC_HEXADECIMAL ? digits == CRC_DIGITS : digits > 0;
    if (is_crc) {
        len = form == CRC_WITH_ZEROS ? CRC_DIGITS : digits;
        hex_put(text, crc, len);
    } else {
        uint8_t hash[MD5_BYTES] = {0}; /* For a corrupt body the digest stays wrong, so that SDKs notice. */
        if (!w->stored->damaged)
            md5_of(body.p, body.len, hash);
        for (size_t i = 0; i < sizeof hash; i++)
            hex_put(text + 2 * i, hash[i], 2);
    }
    uint8_t *begin = wire_begin(&w->out, SYSTEM_BODY_DIGEST);
    wire_put_number(&w->out, 1, is_crc ? MQ__DIGEST_TYPE__CRC32 : MQ__DIGEST_TYPE__MD5);
    wire_put_bytes(&w->out, 2, (struct str){text, len});
    wire_end(&w->out, begin);
}

/* Writes the address, with its port unless that is 0. For IPv4, inet_ntop would cost more than the whole message. */
static void put_host(struct wr *out, uint32_t field, const uint8_t *ip, uint32_t ip_len, uint32_t port)
{
    char text[ADDR_TEXT_MAX + I64_TEXT_MAX];
    size_t len = 0;
    if (ip && ip_len == sizeof(struct in6_addr)) {
        char host[INET6_ADDRSTRLEN] = "";
        (void)inet_ntop(AF_INET6, ip, host, sizeof host);
        len = (size_t)snprintf(text, sizeof text, port != 0 ? "[%s]" : "%s", host);
    } else if (ip) {
        for (size_t i = 0; i < sizeof(struct in_addr); i++) {
            len += i64_text(ip[i], text + len);
            text[len++] = '.';
        }
        len--;
    }
    if (port != 0) {
        text[len++] = ':';
        len += i64_text((uint16_t)port, text + len);
    }
    wire_put_bytes(out, field, (struct str){text, len});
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

/* Writes the system properties that only some messages have. */
static void put_optional(struct writer *w)
{
    const struct known *known = &w->known;
    put_text(w, SYSTEM_TAG, known->tag);
    for (struct str keys = known->keys, key; message_next_key(&keys, &key);)
        put_text(w, SYSTEM_KEYS, key);
    int64_t number;
    if (str_to_i64(known->deliver_ms, &number) || str_to_i64(known->delivered_ms, &number))
        values_put_timestamp(&w->out, SYSTEM_DELIVERY_TIMESTAMP, number);
    put_text(w, SYSTEM_MESSAGE_GROUP, known->group);
    put_text(w, SYSTEM_TRACE_CONTEXT, known->trace_context);
    struct str origin = known->dead_topic.len > 0 ? known->dead_topic : known->first_topic;
    if (origin.len > 0 && str_starts(w->stored->topic, DLQ_PREFIX))
        put_pair(w, SYSTEM_DEAD_LETTER_QUEUE, origin, known->dead_id.len > 0 ? known->dead_id : known->id);
    put_text(w, SYSTEM_LITE_TOPIC, known->lite_topic);
    if (str_to_i64(known->priority, &number) && number >= 0 && number <= INT32_MAX)
        wire_put_present(&w->out, SYSTEM_PRIORITY, number);
}

static void put_system_properties(struct writer *w, const struct delivery *delivery)
{
    const struct stored *stored = w->stored;
    struct wr *out = &w->out;
    if (w->known.id.len == 0 && stored->store_ip) {
        char *id = arena_new(&w->arena, OFFSET_ID_MAX + 1, 1);
        offset_id_format(stored->store_ip, stored->store_ip_len, stored->store_port,
                         (uint64_t)stored->physical_offset, id);
        w->known.id = str_of(id);
    }
    uint8_t *begin = wire_begin(out, MESSAGE_SYSTEM_PROPERTIES);
    put_text(w, SYSTEM_MESSAGE_ID, w->known.id);
    put_digest(w, delivery->body, delivery->crc_form);
    wire_put_number(out, SYSTEM_BODY_ENCODING,
                    delivery->inflate_rc == ERR_TOO_LARGE ? MQ__ENCODING__GZIP : MQ__ENCODING__IDENTITY);
    wire_put_number(out, SYSTEM_MESSAGE_TYPE, type_of(&w->known));
    values_put_timestamp(out, SYSTEM_BORN_TIMESTAMP, stored->born_ms);
    if (w->known.born_host.len > 0)
        put_text(w, SYSTEM_BORN_HOST, w->known.born_host);
    else
        put_host(out, SYSTEM_BORN_HOST, stored->born_ip, stored->born_ip_len, 0);
    values_put_timestamp(out, SYSTEM_STORE_TIMESTAMP, stored->store_ms);
    put_host(out, SYSTEM_STORE_HOST, stored->store_ip, stored->store_ip_len, stored->store_port);
    wire_put_bytes(out, SYSTEM_RECEIPT_HANDLE, delivery->receipt_handle);
    wire_put_number(out, SYSTEM_QUEUE_ID, stored->queue_id);
    wire_put_present(out, SYSTEM_QUEUE_OFFSET, stored->queue_offset);
    int32_t earlier = stored->reconsume_times;
    wire_put_number(out, SYSTEM_DELIVERY_ATTEMPT, earlier > 0 && earlier < INT32_MAX ? earlier + 1 : 1);
    put_optional(w);
    wire_end(out, begin);
}

void delivery_write(struct bld *out, const struct stored *stored, const struct delivery *delivery)
{
    size_t text_bytes = stored->properties.len + delivery->topic_namespace.len + delivery->topic.len;
    size_t max_bytes =
        FIXED_MAX_BYTES + delivery->body.len + delivery->receipt_handle.len + TEXT_GROWTH_MAX * text_bytes;
    uint8_t *room = bld_room(out, max_bytes);
    ENSURE(room);
    struct writer w = {.out = wr_of(room, max_bytes), .stored = stored};
    uint8_t *begin = wire_begin(&w.out, 2);
    put_pair(&w, MESSAGE_TOPIC, delivery->topic_namespace, delivery->topic);
    split_properties(&w);
    if (delivery->inflate_rc != 0 && delivery->inflate_rc != ERR_TOO_LARGE)
        put_pair(&w, MESSAGE_USER_PROPERTIES, STR(DELIVERY_RAW_BODY), STR("true"));
    put_system_properties(&w, delivery);
    wire_end_with_bytes(&w.out, begin, MESSAGE_BODY, delivery->body);
    ENSURE(!w.out.full);
    out->b->len -= (uint32_t)(w.out.end - w.out.p);
    arena_release(&w.arena);
}

Mq__Message *delivery_convert(struct arena *arena, const struct stored *stored)
{
    struct delivery delivery = {.topic = stored->topic};
    struct buf *plain = NULL;
    if (stored->sys_flag & SYS_COMPRESSED)
        delivery.inflate_rc =
            body_inflate(stored->sys_flag, stored->body.p, stored->body.len, DELIVERY_BODY_MAX, &plain);
    delivery.body = plain ? buf_str(plain) : stored->body;
    struct bld encoded = bld_of(DELIVERY_ENCODED_MAX);
    delivery_write(&encoded, stored, &delivery);
    const Mq__ReceiveMessageResponse *response = (const Mq__ReceiveMessageResponse *)arena_unpack(
        arena, &mq__receive_message_response__descriptor, buf_str(encoded.b));
    bld_drop(&encoded);
    buf_unref(plain);
    return response ? response->message : NULL;
}
