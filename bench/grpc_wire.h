/*
 * grpc_wire.h - the little protobuf that grpcload.c needs. It works on field numbers instead of generated code, so that
 * the load generator takes little of the processor time that it shares with the servers.
 */
#ifndef BENCH_GRPC_WIRE_H
#define BENCH_GRPC_WIRE_H

#include "common/base/bytes.h"
#include "common/base/ensure.h"

enum { WIRE_VARINT = 0, WIRE_BYTES = 2 };

/* Appends a varint. */
static inline void wire_varint(struct wr *w, uint64_t value)
{
    for (; value > 127; value >>= 7)
        wr_u8(w, (uint8_t)(value | 128));
    wr_u8(w, (uint8_t)value);
}

/* Appends an integer field. */
static inline void wire_number(struct wr *w, uint32_t field, uint64_t value)
{
    wire_varint(w, field << 3 | WIRE_VARINT);
    wire_varint(w, value);
}

/* Appends a field of text or bytes. */
static inline void wire_text(struct wr *w, uint32_t field, struct str text)
{
    wire_varint(w, field << 3 | WIRE_BYTES);
    wire_varint(w, text.len);
    wr_bytes(w, text.p, text.len);
}

/* Begins a nested message of less than 16 KiB, and returns the argument for wire_end. */
static inline uint8_t *wire_begin(struct wr *w, uint32_t field)
{
    wire_varint(w, field << 3 | WIRE_BYTES);
    wr_le16(w, 0);
    return w->p;
}

/* Ends a nested message by writing its length as a varint of two bytes. */
static inline void wire_end(const struct wr *w, uint8_t *start)
{
    size_t len = (size_t)(w->p - start);
    ENSURE(!w->full && len < 16384);
    start[-2] = (uint8_t)(len | 128);
    start[-1] = (uint8_t)(len >> 7);
}

/* Reads a varint. */
static inline uint64_t wire_read(struct rd *r)
{
    uint64_t value = 0;
    for (uint32_t shift = 0; shift < 64; shift += 7) {
        uint8_t byte = rd_u8(r);
        value |= (uint64_t)(byte & 127) << shift;
        if (byte < 128)
            break;
    }
    return value;
}

struct wire_value {
    uint64_t number;
    struct str bytes; /* Its pointer is NULL unless the field is a text or a message. */
};

/* Returns the first value of a field, or zeros. The message may hold only varints and length-delimited fields. */
static inline struct wire_value wire_get(struct str message, uint32_t field)
{
    for (struct rd r = rd_of(message.p, message.len); rd_left(&r) > 0;) {
        uint64_t key = wire_read(&r);
        struct wire_value value = {.number = wire_read(&r)};
        if ((key & 7) == WIRE_BYTES)
            value.bytes = rd_str(&r, value.number);
        if (key >> 3 == field)
            return value;
    }
    return (struct wire_value){0};
}

#endif
