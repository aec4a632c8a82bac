/*
 * wire.h - reads and writes protobuf fields, for the few messages that come with every send, delivery and ack.
 *
 * protobuf-c walks through all fields of a type, once to size a message and once to pack it, which costs five times as
 * much. The numbers of the fields are those of proto/messaging.proto. Pure.
 */
#ifndef BROKER_GRPC_CORE_WIRE_H
#define BROKER_GRPC_CORE_WIRE_H

#include "broker/protocols/grpc/core/arena.h"
#include "proto/messaging.pb-c.h"

/* A field begins with its tag, which has its number and its wire type. */
#define WIRE_NUMBER(field) ((field) << 3)
#define WIRE_BYTES(field)  ((field) << 3 | 2)

#define WIRE_TAG_MAX_BYTES    2u
#define WIRE_LENGTH_MAX_BYTES 4u
#define WIRE_VARINT_MAX_BYTES 10u

/* These are the fields of Message, and of its SystemProperties. */
enum { MESSAGE_TOPIC = 1, MESSAGE_USER_PROPERTIES = 2, MESSAGE_SYSTEM_PROPERTIES = 3, MESSAGE_BODY = 4 };
enum {
    SYSTEM_TAG = 1,
    SYSTEM_KEYS = 2,
    SYSTEM_MESSAGE_ID = 3,
    SYSTEM_BODY_DIGEST = 4,
    SYSTEM_BODY_ENCODING = 5,
    SYSTEM_MESSAGE_TYPE = 6,
    SYSTEM_BORN_TIMESTAMP = 7,
    SYSTEM_BORN_HOST = 8,
    SYSTEM_STORE_TIMESTAMP = 9,
    SYSTEM_STORE_HOST = 10,
    SYSTEM_DELIVERY_TIMESTAMP = 11,
    SYSTEM_RECEIPT_HANDLE = 12,
    SYSTEM_QUEUE_ID = 13,
    SYSTEM_QUEUE_OFFSET = 14,
    SYSTEM_DELIVERY_ATTEMPT = 16,
    SYSTEM_MESSAGE_GROUP = 17,
    SYSTEM_TRACE_CONTEXT = 18,
    SYSTEM_DEAD_LETTER_QUEUE = 20,
    SYSTEM_LITE_TOPIC = 21,
    SYSTEM_PRIORITY = 22,
};

/* ---- reading ---- */

struct wire_field {
    uint64_t tag, number;
    ProtobufCBinaryData bytes;
};

static inline uint64_t wire_read_varint(struct rd *r, uint32_t max_bytes)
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
__attribute__((always_inline)) static inline bool wire_next(struct rd *r, struct wire_field *field)
{
    if (r->p == r->end)
        return false;
    field->tag = wire_read_varint(r, WIRE_TAG_MAX_BYTES);
    bool has_bytes = field->tag & 2;
    field->number = wire_read_varint(r, has_bytes ? WIRE_LENGTH_MAX_BYTES : WIRE_VARINT_MAX_BYTES);
    size_t len = has_bytes ? field->number : 0;
    field->bytes = (ProtobufCBinaryData){len, (uint8_t *)rd_take(r, len)};
    return !r->bad;
}

/* Returns a copy of a field's bytes with a NUL behind it. */
static inline char *wire_string(struct arena *arena, ProtobufCBinaryData bytes)
{
    return arena_copy(arena, (struct str){(const char *)bytes.data, bytes.len});
}

/* Reads a message whose only fields are the strings 1 and 2. Returns false for any other. */
static inline bool wire_read_pair(ProtobufCBinaryData bytes, ProtobufCBinaryData *first,
                                  ProtobufCBinaryData *second)
{
    struct rd r = rd_of(bytes.data, bytes.len);
    for (struct wire_field f; wire_next(&r, &f);) {
        if (f.tag != WIRE_BYTES(1) && f.tag != WIRE_BYTES(2))
            return false;
        *(f.tag == WIRE_BYTES(1) ? first : second) = f.bytes;
    }
    return !r.bad;
}

/* Fills an initialized resource. Returns false as wire_read_pair does. */
static inline bool wire_read_resource(struct arena *arena, ProtobufCBinaryData bytes, Mq__Resource *out)
{
    ProtobufCBinaryData space = {0}, name = {0};
    if (!wire_read_pair(bytes, &space, &name))
        return false;
    if (space.len > 0)
        out->resource_namespace = wire_string(arena, space);
    out->name = wire_string(arena, name);
    return true;
}

/* ---- writing ---- */

static inline void wire_put_varint(struct wr *w, uint64_t value)
{
    if (w->end - w->p < WIRE_VARINT_MAX_BYTES) {
        w->full = true;
        return;
    }
    uint8_t *p = w->p;
    for (; value >= 0x80; value >>= 7)
        *p++ = (uint8_t)(value | 0x80);
    *p = (uint8_t)value;
    w->p = p + 1;
}

/* Writes a number even if it is 0, as a field of a `oneof` needs. */
static inline void wire_put_present(struct wr *w, uint32_t field, int64_t number)
{
    wire_put_varint(w, WIRE_NUMBER(field));
    wire_put_varint(w, (uint64_t)number);
}

static inline void wire_put_number(struct wr *w, uint32_t field, int64_t number)
{
    if (number != 0)
        wire_put_present(w, field, number);
}

static inline void wire_put_bytes(struct wr *w, uint32_t field, struct str bytes)
{
    if (bytes.len == 0)
        return;
    wire_put_varint(w, WIRE_BYTES(field));
    wire_put_varint(w, bytes.len);
    wr_bytes(w, bytes.p, bytes.len);
}

/* Begins a field that is a message. The result is for wire_end. */
static inline uint8_t *wire_begin(struct wr *w, uint32_t field)
{
    wire_put_varint(w, WIRE_BYTES(field));
    wr_u8(w, 0);
    return w->p;
}

/* Writes the message's length before it, of which `later_bytes` are yet to follow. If that needs more than one byte,
 * the message moves. */
static inline void wire_end_early(struct wr *w, uint8_t *begin, size_t later_bytes)
{
    size_t len = (size_t)(w->p - begin), more = (size_t)(63 - __builtin_clzll((len + later_bytes) | 1)) / 7;
    w->full |= w->end - w->p < WIRE_VARINT_MAX_BYTES;
    if (w->full)
        return;
    if (more > 0)
        memmove(begin + more, begin, len);
    w->p = begin - 1;
    wire_put_varint(w, len + later_bytes);
    w->p += len;
}

static inline void wire_end(struct wr *w, uint8_t *begin)
{
    wire_end_early(w, begin, 0);
}

/* Ends a message with a field of bytes, which then need not move. */
static inline void wire_end_with_bytes(struct wr *w, uint8_t *begin, uint32_t field, struct str bytes)
{
    if (bytes.len > 0) {
        wire_put_varint(w, WIRE_BYTES(field));
        wire_put_varint(w, bytes.len);
    }
    wire_end_early(w, begin, bytes.len);
    wr_bytes(w, bytes.p, bytes.len);
}

static inline void wire_put_status(struct wr *w, uint32_t field, const Mq__Status *status)
{
    uint8_t *begin = wire_begin(w, field);
    wire_put_number(w, 1, status->code);
    wire_put_bytes(w, 2, str_of(status->message));
    wire_end(w, begin);
}

#endif
