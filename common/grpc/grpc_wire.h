/* grpc_wire.h - the parts of gRPC's wire format that lie above HTTP/2. These functions do no I/O. */
#ifndef COMMON_GRPC_WIRE_H
#define COMMON_GRPC_WIRE_H

#include "common/base/bytes.h"
#include "common/base/err.h"

#define GRPC_PREFIX_BYTES   5u    /* A compression flag and a big-endian length precede each message. */
#define GRPC_TEXT_MAX_BYTES 1024u /* This limits an encoded grpc-message. */

/* A reader assembles one message. Its memory grows with the bytes that arrive, not with the length that is claimed.
 * All zeros is an empty reader. */
struct grpc_reader {
    uint8_t prefix[GRPC_PREFIX_BYTES];
    uint8_t prefix_len;
    uint8_t *message;
    uint32_t len, cap;
};

/* Takes bytes from `input` up to the end of one message. Returns 0 if the message is whole, or ERR_AGAIN if it needs
 * more bytes. Returns ERR_TOO_LARGE, ERR_INVALID (compressed) or ERR_MALFORMED, with a text, for a bad prefix. */
int grpc_reader_feed(struct grpc_reader *reader, struct rd *input, uint32_t max_bytes,
                     struct err *err) MUSTCHECK;
/* Returns whether the reader holds a whole message. */
bool grpc_reader_is_complete(const struct grpc_reader *reader);
/* Frees the message, and makes the reader ready for the next one. */
void grpc_reader_reset(struct grpc_reader *reader);

/* Parses a grpc-timeout value into milliseconds, rounded up. Returns false if the value is malformed. */
bool grpc_parse_timeout(struct str value, uint64_t *timeout_ms) MUSTCHECK;
/* Returns the percent-encoded text, which the caller frees. A long text is cut between two UTF-8 characters. */
char *grpc_encode_text(struct str text);

/* Writes the prefix of a message of `len` bytes that is not compressed. */
static inline void grpc_put_prefix(uint8_t prefix[GRPC_PREFIX_BYTES], uint32_t len)
{
    prefix[0] = 0;
    put_be32(prefix + 1, len);
}

#endif
