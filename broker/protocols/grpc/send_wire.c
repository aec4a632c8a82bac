/* send_wire.c - see send_wire.h. The numbers of the fields are those of proto/messaging.proto. */
#include "broker/protocols/grpc/send_wire.h"

/* A field begins with its tag, which has its number and its wire type. */
#define NUMBER(field) ((field) << 3)
#define BYTES(field)  ((field) << 3 | 2)

#define TAG_MAX_BYTES    2u
#define LENGTH_MAX_BYTES 4u
#define VARINT_MAX_BYTES 10u
#define ENTRY_MAX_BYTES  64u /* An entry takes at most so much besides its strings. */
#define STATUS_OK        STR("\x0A\x08\x08\xA0\x9C\x01\x12\x02OK") /* It is field 1 of response and entry. */

/* ---- the request ---- */

struct field {
    uint64_t tag, number;
    ProtobufCBinaryData bytes;
};

/* All parts of a request, but for its lists. */
struct parts {
    Mq__SendMessageRequest request;
    Mq__Message *list, message;
    Mq__Resource topic;
    Mq__SystemProperties system;
    Mq__Timestamp born;
};

static inline uint64_t read_varint(struct rd *r, uint32_t max_bytes)
{
    if (r->p < r->end && *r->p < 0x80)
        return *r->p++;
    uint64_t value = 0;
    for (uint32_t i = 0; i < max_bytes && r->p < r->end; i++) {
        value |= (uint64_t)(*r->p & 0x7F) << 7 * i;
        if (*r->p++ < 0x80)
            return value;
    }
    r->bad = true;
    return 0;
}

/* Returns false at the end, and if `r` has turned bad. Of a wire type that is not used here, only the tag is right. */
__attribute__((always_inline)) static inline bool next_field(struct rd *r, struct field *field)
{
    if (r->p == r->end)
        return false;
    field->tag = read_varint(r, TAG_MAX_BYTES);
    bool has_bytes = field->tag & 2;
    field->number = read_varint(r, has_bytes ? LENGTH_MAX_BYTES : VARINT_MAX_BYTES);
    size_t len = has_bytes ? field->number : 0;
    field->bytes = (ProtobufCBinaryData){len, (uint8_t *)rd_take(r, len)};
    return !r->bad;
}

static char *string_of(struct arena *arena, ProtobufCBinaryData bytes)
{
    return arena_copy(arena, (struct str){(const char *)bytes.data, bytes.len});
}

/* Each of these returns false if its message is not of the usual form. */

static bool read_timestamp(ProtobufCBinaryData bytes, Mq__Timestamp *out)
{
    struct rd r = rd_of(bytes.data, bytes.len);
    for (struct field f; next_field(&r, &f);) {
        if (f.tag == NUMBER(1))
            out->seconds = (int64_t)f.number;
        else if (f.tag == NUMBER(2))
            out->nanos = (int32_t)f.number;
        else
            return false;
    }
    return !r.bad;
}

static bool read_digest(struct arena *arena, ProtobufCBinaryData bytes, Mq__Digest *out)
{
    struct rd r = rd_of(bytes.data, bytes.len);
    for (struct field f; next_field(&r, &f);) {
        if (f.tag == NUMBER(1))
            out->type = (Mq__DigestType)f.number;
        else if (f.tag == BYTES(2) && !*out->checksum)
            out->checksum = string_of(arena, f.bytes);
        else
            return false;
    }
    return !r.bad;
}

/* Reads a message that has two strings. */
static bool read_pair(ProtobufCBinaryData bytes, ProtobufCBinaryData *first, ProtobufCBinaryData *second)
{
    struct rd r = rd_of(bytes.data, bytes.len);
    for (struct field f; next_field(&r, &f);) {
        if (f.tag != BYTES(1) && f.tag != BYTES(2))
            return false;
        *(f.tag == BYTES(1) ? first : second) = f.bytes;
    }
    return !r.bad;
}

static bool read_topic(struct arena *arena, ProtobufCBinaryData bytes, Mq__Resource *out)
{
    ProtobufCBinaryData space = {0}, name = {0};
    if (!read_pair(bytes, &space, &name))
        return false;
    if (space.len > 0)
        out->resource_namespace = string_of(arena, space);
    out->name = string_of(arena, name);
    return true;
}

static bool add_key(struct arena *arena, ProtobufCBinaryData bytes, Mq__SystemProperties *system)
{
    if (system->n_keys == SEND_WIRE_KEYS_MAX)
        return false;
    if (!system->keys)
        system->keys = arena_new(arena, SEND_WIRE_KEYS_MAX, sizeof *system->keys);
    system->keys[system->n_keys++] = bytes;
    return true;
}

static bool add_property(struct arena *arena, ProtobufCBinaryData bytes, Mq__Message *message)
{
    if (message->n_user_properties == SEND_WIRE_PROPERTIES_MAX)
        return false;
    if (!message->user_properties)
        message->user_properties =
            (Mq__Property **)arena_new(arena, SEND_WIRE_PROPERTIES_MAX, sizeof(Mq__Property *));
    Mq__Property *property = arena_message(arena, &mq__property__descriptor);
    message->user_properties[message->n_user_properties++] = property;
    return read_pair(bytes, &property->key, &property->value);
}

/* Protobuf merges a message that occurs twice. That is not usual. */
static bool read_system_field(struct arena *arena, const struct field *f, struct parts *parts)
{
    Mq__SystemProperties *system = &parts->system;
    switch (f->tag) {
    case BYTES(1):
        system->tag = f->bytes;
        return true;
    case BYTES(2):
        return add_key(arena, f->bytes, system);
    case BYTES(3):
        system->message_id = f->bytes;
        return true;
    case BYTES(4):
        if (system->body_digest)
            return false;
        system->body_digest = arena_message(arena, &mq__digest__descriptor);
        return read_digest(arena, f->bytes, system->body_digest);
    case NUMBER(5):
        system->body_encoding = (Mq__Encoding)f->number;
        return true;
    case NUMBER(6):
        system->message_type = (Mq__MessageType)f->number;
        return true;
    case BYTES(7):
        if (system->born_timestamp)
            return false;
        system->born_timestamp = &parts->born;
        return read_timestamp(f->bytes, &parts->born);
    case BYTES(8):
        system->born_host = f->bytes;
        return true;
    case NUMBER(13):
        system->queue_id = (int32_t)f->number;
        return true;
    case BYTES(17):
        system->message_group = f->bytes;
        return true;
    case BYTES(18):
        system->trace_context = f->bytes;
        return true;
    case BYTES(21):
        system->lite_topic = f->bytes;
        return true;
    default:
        return false;
    }
}

static bool read_system(struct arena *arena, ProtobufCBinaryData bytes, struct parts *parts)
{
    struct rd r = rd_of(bytes.data, bytes.len);
    for (struct field f; next_field(&r, &f);)
        if (!read_system_field(arena, &f, parts))
            return false;
    return !r.bad;
}

static bool read_message(struct arena *arena, struct str bytes, struct parts *parts)
{
    Mq__Message *message = &parts->message;
    struct rd r = rd_of(bytes.p, bytes.len);
    bool is_usual = true;
    for (struct field f; is_usual && next_field(&r, &f);) {
        if (f.tag == BYTES(1) && !message->topic) {
            message->topic = &parts->topic;
            is_usual = read_topic(arena, f.bytes, &parts->topic);
        } else if (f.tag == BYTES(2)) {
            is_usual = add_property(arena, f.bytes, message);
        } else if (f.tag == BYTES(3) && !message->system_properties) {
            message->system_properties = &parts->system;
            is_usual = read_system(arena, f.bytes, parts);
        } else {
            message->body = f.bytes;
            is_usual = f.tag == BYTES(4);
        }
    }
    return is_usual && !r.bad;
}

Mq__SendMessageRequest *send_wire_read_usual(struct arena *arena, struct str bytes)
{
    static const struct parts empty = {MQ__SEND_MESSAGE_REQUEST__INIT,
                                       NULL,
                                       MQ__MESSAGE__INIT,
                                       MQ__RESOURCE__INIT,
                                       MQ__SYSTEM_PROPERTIES__INIT,
                                       MQ__TIMESTAMP__INIT};
    struct rd r = rd_of(bytes.p, bytes.len);
    struct field only;
    if (!next_field(&r, &only) || only.tag != BYTES(1) || rd_left(&r) > 0)
        return NULL;
    struct parts *parts = (void *)arena_copy(arena, (struct str){(const char *)&empty, sizeof empty});
    parts->list = &parts->message;
    parts->request.messages = &parts->list;
    parts->request.n_messages = 1;
    struct str message = {string_of(arena, only.bytes), only.bytes.len};
    return read_message(arena, message, parts) ? &parts->request : NULL;
}

/* ---- the response ---- */

static uint8_t *put_varint(uint8_t *p, uint64_t value)
{
    for (; value >= 0x80; value >>= 7)
        *p++ = (uint8_t)(value | 0x80);
    *p = (uint8_t)value;
    return p + 1;
}

static uint8_t *put_bytes(uint8_t *p, uint8_t tag, struct str bytes)
{
    if (bytes.len == 0)
        return p;
    *p = tag;
    return copy_to(put_varint(p + 1, bytes.len), bytes);
}

/* The entry is written behind the longest possible head, and then moves to its place. */
static uint8_t *put_entry(uint8_t *p, const struct send_wire_entry *entry)
{
    uint8_t *begin = p + 1 + VARINT_MAX_BYTES, *end = copy_to(begin, STATUS_OK);
    end = put_bytes(end, BYTES(2), entry->message_id);
    end = put_bytes(end, BYTES(3), entry->transaction_id);
    if (entry->offset != 0)
        end = put_varint(put_varint(end, NUMBER(4)), entry->offset);
    size_t len = (size_t)(put_bytes(end, BYTES(5), entry->recall_handle) - begin);
    p = put_varint(put_varint(p, BYTES(2)), len);
    return (uint8_t *)memmove(p, begin, len) + len;
}

struct str send_wire_write(struct arena *arena, const struct send_wire_entry *entries, size_t count)
{
    size_t max_bytes = STATUS_OK.len;
    for (const struct send_wire_entry *e = entries; e < entries + count; e++)
        max_bytes += ENTRY_MAX_BYTES + e->message_id.len + e->transaction_id.len + e->recall_handle.len;
    uint8_t *begin = arena_new(arena, max_bytes, 1), *p = copy_to(begin, STATUS_OK);
    for (size_t i = 0; i < count; i++)
        p = put_entry(p, &entries[i]);
    return (struct str){(const char *)begin, (size_t)(p - begin)};
}
