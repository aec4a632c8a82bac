/* values.c - converts times and texts; see values.h. */
#include "broker/protocols/grpc/core/values.h"

#include "broker/protocols/grpc/core/wire.h"
#include "common/base/jsonstr.h"

#define SECONDS_MAX  253402300799 /* This is the end of the year 9999, the last valid Timestamp. */
#define NANOS_PER_MS 1000000
#define UTF8_MAX     4u /* This many bytes encode any character. */

static int64_t clamp(int64_t value, int64_t min, int64_t max)
{
    if (value < min)
        return min;
    return value > max ? max : value;
}

static int64_t to_ms(int64_t seconds, int32_t nanos)
{
    return clamp(seconds, -SECONDS_MAX, SECONDS_MAX) * 1000 + nanos / NANOS_PER_MS;
}

int64_t values_duration_ms(const Mq__Duration *duration)
{
    return duration ? to_ms(duration->seconds, duration->nanos) : 0;
}

int64_t values_timestamp_ms(const Mq__Timestamp *timestamp)
{
    return timestamp ? to_ms(timestamp->seconds, timestamp->nanos) : 0;
}

Mq__Duration *values_duration(struct arena *arena, int64_t ms)
{
    Mq__Duration *duration = arena_message(arena, &mq__duration__descriptor);
    ms = clamp(ms, 0, SECONDS_MAX * 1000);
    duration->seconds = ms / 1000;
    duration->nanos = (int32_t)(ms % 1000) * NANOS_PER_MS;
    return duration;
}

Mq__Timestamp *values_timestamp(struct arena *arena, int64_t ms)
{
    Mq__Timestamp *timestamp = arena_message(arena, &mq__timestamp__descriptor);
    ms = clamp(ms, 0, SECONDS_MAX * 1000);
    timestamp->seconds = ms / 1000;
    timestamp->nanos = (int32_t)(ms % 1000) * NANOS_PER_MS;
    return timestamp;
}

void values_put_timestamp(struct wr *out, uint32_t field, int64_t ms)
{
    ms = clamp(ms, 0, SECONDS_MAX * 1000);
    uint8_t *begin = wire_begin(out, field);
    wire_put_number(out, 1, ms / 1000);
    wire_put_number(out, 2, ms % 1000 * NANOS_PER_MS);
    wire_end(out, begin);
}

bool values_is_utf8(struct str text)
{
    return text.len == 0 || jsonstr_is_utf8(text);
}

/* Returns the bytes of the first character, or 0 if it is invalid. */
static size_t character_bytes(struct str text)
{
    for (size_t len = 1; len <= UTF8_MAX && len <= text.len; len++)
        if (jsonstr_is_utf8((struct str){text.p, len}))
            return len;
    return 0;
}

ProtobufCBinaryData values_utf8(struct arena *arena, struct str text)
{
    if (values_is_utf8(text))
        return (ProtobufCBinaryData){text.len, (uint8_t *)text.p};
    const struct str replacement = STR("\xEF\xBF\xBD");
    ProtobufCBinaryData out = {0, arena_new(arena, text.len, replacement.len)};
    for (size_t at = 0; at < text.len;) {
        size_t len = character_bytes((struct str){text.p + at, text.len - at});
        struct str piece = len > 0 ? (struct str){text.p + at, len} : replacement;
        memcpy(out.data + out.len, piece.p, piece.len);
        out.len += piece.len;
        at += len > 0 ? len : 1;
    }
    return out;
}

char *values_string(struct arena *arena, struct str text)
{
    return arena_copy(arena, values_str(values_utf8(arena, text)));
}
