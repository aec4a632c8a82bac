/* grpc_wire.c - decodes message prefixes and timeouts, and encodes status texts. */
#include "common/grpc/grpc_wire.h"

#include "common/base/mem.h"

#define TIMEOUT_DIGITS_MAX 8u /* The protocol allows no longer number. */

static int check_prefix(const uint8_t *prefix, uint32_t max_bytes, struct err *err)
{
    if (prefix[0] == 1)
        return err_set(err, ERR_INVALID, "compressed calls are not supported; use the identity encoding");
    if (prefix[0] != 0)
        return err_set(err, ERR_MALFORMED, "a message has the compression flag %u; it must be 0", prefix[0]);
    if (get_be32(prefix + 1) > max_bytes)
        return err_set(err, ERR_TOO_LARGE, "a message has %u bytes; the limit is %u", get_be32(prefix + 1),
                       max_bytes);
    return 0;
}

int grpc_reader_feed(struct grpc_reader *reader, struct rd *input, uint32_t max_bytes, struct err *err)
{
    while (reader->prefix_len < GRPC_PREFIX_BYTES) {
        if (rd_left(input) == 0)
            return ERR_AGAIN;
        reader->prefix[reader->prefix_len++] = rd_u8(input);
    }
    int rc = check_prefix(reader->prefix, max_bytes, err);
    if (rc != 0)
        return rc;
    size_t total = get_be32(reader->prefix + 1), missing = total - reader->len;
    struct str part = rd_str(input, missing < rd_left(input) ? missing : rd_left(input));
    size_t len = reader->len + part.len;
    if (len > reader->cap || !reader->message) {
        reader->cap = (uint32_t)(2 * len < total ? 2 * len : total);
        reader->message = mem_resize(reader->message, reader->cap, 1);
    }
    if (part.len > 0)
        memcpy(reader->message + reader->len, part.p, part.len);
    reader->len = (uint32_t)len;
    return len == total ? 0 : ERR_AGAIN;
}

bool grpc_reader_is_complete(const struct grpc_reader *reader)
{
    return reader->message && reader->len == get_be32(reader->prefix + 1);
}

void grpc_reader_reset(struct grpc_reader *reader)
{
    free(reader->message);
    *reader = (struct grpc_reader){0};
}

bool grpc_parse_timeout(struct str value, uint64_t *timeout_ms)
{
    static const struct {
        char letter;
        uint32_t multiplier, divisor;
    } units[] = {{'H', 3600000, 1}, {'M', 60000, 1}, {'S', 1000, 1},
                 {'m', 1, 1},       {'u', 1, 1000},  {'n', 1, 1000000}};
    if (value.len < 2 || value.len > TIMEOUT_DIGITS_MAX + 1)
        return false;
    uint64_t count = 0;
    for (size_t i = 0; i + 1 < value.len; i++) {
        if (value.p[i] < '0' || value.p[i] > '9')
            return false;
        count = count * 10 + (uint64_t)(value.p[i] - '0');
    }
    for (size_t i = 0; i < sizeof units / sizeof *units; i++) {
        if (units[i].letter == value.p[value.len - 1]) {
            *timeout_ms = (count * units[i].multiplier + units[i].divisor - 1) / units[i].divisor;
            return true;
        }
    }
    return false;
}

char *grpc_encode_text(struct str text)
{
    static const char hex[] = "0123456789ABCDEF";
    char out[GRPC_TEXT_MAX_BYTES];
    size_t len = 0, character_start = 0;
    for (size_t i = 0; i < text.len; i++) {
        uint8_t byte = (uint8_t)text.p[i];
        if ((byte & 0xc0) != 0x80)
            character_start = len;
        bool is_plain = byte >= ' ' && byte <= '~' && byte != '%';
        if (len + (is_plain ? 1 : 3) > sizeof out) {
            len = character_start;
            break;
        }
        if (is_plain) {
            out[len++] = (char)byte;
        } else {
            out[len++] = '%';
            out[len++] = hex[byte >> 4];
            out[len++] = hex[byte & 15];
        }
    }
    /* HTTP/2 forbids a space at either end of a header's value. */
    struct str trimmed = len > 0 ? str_trim((struct str){out, len}) : STR("");
    return mem_copy(trimmed.p, trimmed.len);
}
