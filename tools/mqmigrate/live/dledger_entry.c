/* dledger_entry.c - an entry travels as JSON, with its message in base64. */
#include "tools/mqmigrate/live/dledger_entry.h"

#include <inttypes.h>

#define RESPONSE_NODES_MAX 256u

enum { CODE_SUCCESS = 200, CODE_NOT_LEADER = 404, CODE_BEYOND_END = 410, CODE_BEFORE_BEGINNING = 419 };

static int malformed(uint64_t index, struct err *err)
{
    return err_set(err, ERR_MALFORMED, "the leader's response does not have a valid DLedger entry %" PRIu64,
                   index);
}

/* Each digit of standard base64 has its value plus 1. common/text/base64.h has another alphabet, and is too slow. */
static void fill_digits(uint8_t digits[256])
{
    static const uint8_t alphabet[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
    for (uint8_t i = 0; alphabet[i]; i++)
        digits[alphabet[i]] = i + 1;
    digits['='] = 1;
}

/* Writes three bytes for every four characters. */
static bool decode_base64(struct str text, uint8_t *out)
{
    uint8_t digits[256] = {0};
    fill_digits(digits);
    for (size_t at = 0; at < text.len; at += 4) {
        uint32_t bits = 0;
        for (size_t i = at; i < at + 4; i++) {
            uint32_t digit = digits[(uint8_t)text.p[i]];
            if (digit == 0)
                return false;
            bits = bits << 6 | (digit - 1);
        }
        *out++ = (uint8_t)(bits >> 16);
        *out++ = (uint8_t)(bits >> 8);
        *out++ = (uint8_t)bits;
    }
    return true;
}

static int parse_entry(const struct json *entry, uint64_t index, struct dledger_entry *out, struct err *err)
{
    int64_t position = json_get_i64(entry, "pos", -1), size = json_get_i64(entry, "size", -1);
    if (json_get_i64(entry, "index", -1) != (int64_t)index || position < 0 || size < RECORD_ENTRY_BYTES ||
        size > RECORD_BYTES_MAX)
        return malformed(index, err);
    size_t body_bytes = (size_t)size - RECORD_ENTRY_BYTES, triples = (body_bytes + 2) / 3;
    struct str text = json_get_str(entry, "body");
    if (text.len != 4 * triples)
        return malformed(index, err);
    out->state = DLEDGER_ENTRY_FOUND;
    out->position = (uint64_t)position;
    out->end = out->position + (uint64_t)size;
    if (body_bytes == 0)
        return 0; /* A new leader may append an empty entry to commit older ones. */
    out->body = buf_new(3 * triples);
    out->body->len = (uint32_t)body_bytes;
    if (!decode_base64(text, out->body->data))
        return malformed(index, err);
    struct record record;
    int rc =
        record_check(buf_str(out->body), out->position + RECORD_ENTRY_BYTES, 0, RECORD_CLASSIC, &record, err);
    out->record = record.content;
    return rc != 0 || (record.kind == RECORD_MESSAGE && record.size == body_bytes) ? rc
                                                                                   : malformed(index, err);
}

int dledger_entry_parse(struct str json, uint64_t index, struct dledger_entry *out, struct err *err)
{
    *out = (struct dledger_entry){0};
    struct json_doc *doc;
    if (json_parse(json, RESPONSE_NODES_MAX, &doc, err) != 0)
        return malformed(index, err);
    int64_t code = json_get_i64(json_root(doc), "code", -1);
    int rc = 0;
    if (code == CODE_SUCCESS)
        rc = parse_entry(json_first(json_root(doc), "entries"), index, out, err);
    else if (code == CODE_BEFORE_BEGINNING)
        out->state = DLEDGER_ENTRY_EXPIRED;
    else if (code == CODE_NOT_LEADER)
        rc = err_set(err, ERR_NOT_LEADER, "the broker is no longer the leader of its DLedger group");
    else if (code != CODE_BEYOND_END)
        rc = err_set(err, ERR_IO, "the leader answered %" PRId64 " when asked for DLedger entry %" PRIu64,
                     code, index);
    json_free(doc);
    if (rc != 0) {
        buf_unref(out->body);
        *out = (struct dledger_entry){0};
    }
    return rc;
}
