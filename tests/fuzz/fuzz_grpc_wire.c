/*
 * fuzz_grpc_wire.c - gRPC's message reader, timeouts and status texts over arbitrary bytes.
 *
 * The first byte sets the size of the chunks. Whatever that size, the reader must find the same messages, and hold at
 * most twice the bytes that have arrived.
 */
#include <stdlib.h>

#include "common/grpc/grpc_wire.h"

#define MESSAGE_MAX_BYTES 1000u

static void read_messages(const uint8_t *data, size_t size, size_t chunk_bytes)
{
    struct grpc_reader reader = {0};
    size_t start = 0;
    int rc = 0;
    for (size_t at = 0; at < size && (rc == 0 || rc == ERR_AGAIN);) {
        struct rd input = rd_of(data + at, size - at < chunk_bytes ? size - at : chunk_bytes);
        struct err err;
        rc = grpc_reader_feed(&reader, &input, MESSAGE_MAX_BYTES, &err);
        at = (size_t)(input.p - data);
        ENSURE(reader.cap <= 2 * (at - start) && reader.cap <= MESSAGE_MAX_BYTES);
        ENSURE(grpc_reader_is_complete(&reader) == (rc == 0));
        if (rc == 0) {
            ENSURE(data[start] == 0 && get_be32(data + start + 1) == reader.len);
            ENSURE(at == start + GRPC_PREFIX_BYTES + reader.len);
            ENSURE(!memcmp(reader.message, data + start + GRPC_PREFIX_BYTES, reader.len));
            grpc_reader_reset(&reader);
            start = at;
        }
    }
    grpc_reader_reset(&reader);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size == 0)
        return 0;
    read_messages(data + 1, size - 1, 1u + data[0]);

    struct str text = {(const char *)data + 1, size - 1};
    uint64_t timeout_ms;
    if (grpc_parse_timeout(text, &timeout_ms))
        ENSURE(timeout_ms < UINT64_C(100000000) * 3600000);

    char *encoded = grpc_encode_text(text);
    ENSURE(strlen(encoded) <= GRPC_TEXT_MAX_BYTES);
    for (const char *c = encoded; *c; c++)
        ENSURE(*c >= ' ' && *c <= '~');
    free(encoded);
    return 0;
}
