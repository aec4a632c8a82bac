/*
 * message.c - RocketMQ's stored message, byte by byte (layout in message.h and docs/internals/formats/state.md).
 *
 * Everything decoded here may come from a client or from a damaged file: each length is checked against the
 * bytes that are there before it is used, and a message must fill its totalSize exactly.
 */
#include "common/protocol/message.h"

#include "common/base/crc.h"
#include "common/base/cut.h"
#include "common/protocol/codes.h"

#define SYSFLAG_BORN_V6  0x10
#define SYSFLAG_STORE_V6 0x20
#define SYSFLAG_V6       (SYSFLAG_BORN_V6 | SYSFLAG_STORE_V6)
#define TOPIC_MAX        255u
#define TOPIC_V1_MAX     127u
#define PORT_MAX         65535u

/* Where the fields lie. Those behind an IPv6 host come V6_MORE_BYTES later. */
enum {
    AT_MAGIC = 4,
    AT_BODY_CRC = 8,
    AT_QUEUE_ID = 12,
    AT_FLAG = 16,
    AT_SYS_FLAG = 36,
    AT_BORN_MS = 40,
    AT_BORN_HOST = 48,
    AT_STORE_MS = 56,
    AT_STORE_HOST = 64,
    AT_RECONSUME_TIMES = 72,
    AT_PREPARED_OFFSET = 76,
    AT_BODY_LEN = 84,
    AT_BODY = 88,
    V6_MORE_BYTES = 12
};

static bool is_within_limits(struct str topic, struct str properties, struct str body)
{
    return topic.len <= TOPIC_MAX && properties.len <= MESSAGE_PROPERTIES_MAX && body.len <= MESSAGE_BODY_MAX;
}

size_t message_size(const struct message *m)
{
    if (!is_within_limits(m->topic, m->properties, m->body))
        return 0;
    size_t v2 = m->topic.len > TOPIC_V1_MAX ? 1 : 0;
    return MESSAGE_FIXED_BYTES + v2 + m->body.len + m->topic.len + m->properties.len;
}

static void host_write(uint8_t *p, const struct sockaddr_in *host)
{
    memcpy(p, &host->sin_addr, 4);
    put_be32(p + 4, ntohs(host->sin_port));
}

void message_write(const struct message *m, uint8_t *dst)
{
    size_t size = message_size(m);
    ENSURE(size > 0);
    bool v2 = m->topic.len > TOPIC_V1_MAX;
    put_be32(dst, (uint32_t)size);
    put_be32(dst + AT_MAGIC, v2 ? MESSAGE_MAGIC_V2 : MESSAGE_MAGIC_V1);
    put_be32(dst + AT_BODY_CRC, m->body_crc);
    put_be32(dst + AT_QUEUE_ID, (uint32_t)m->queue_id);
    put_be32(dst + AT_FLAG, (uint32_t)m->flag);
    message_patch(dst, m->queue_offset, m->position);
    /* A client's IPv6 bits would announce host fields of another length than those written here. */
    put_be32(dst + AT_SYS_FLAG, (uint32_t)(m->sys_flag & ~SYSFLAG_V6));
    put_be64(dst + AT_BORN_MS, m->born_ms);
    host_write(dst + AT_BORN_HOST, &m->born);
    put_be64(dst + AT_STORE_MS, m->store_ms);
    host_write(dst + AT_STORE_HOST, &m->store);
    put_be32(dst + AT_RECONSUME_TIMES, (uint32_t)m->reconsume_times);
    put_be64(dst + AT_PREPARED_OFFSET, m->prepared_offset);
    put_be32(dst + AT_BODY_LEN, (uint32_t)m->body.len);
    uint8_t *p = copy_to(dst + AT_BODY, m->body);
    if (v2)
        *p++ = 0;
    *p++ = (uint8_t)m->topic.len;
    p = copy_to(p, m->topic);
    put_be16(p, (uint16_t)m->properties.len);
    copy_to(p + 2, m->properties);
}

void message_encode(const struct message *m, uint8_t *dst)
{
    message_write(m, dst);
    put_be32(dst + AT_BODY_CRC, crc32_zlib(m->body.p, m->body.len) & MESSAGE_CRC_MASK);
}

static inline void host_read(const uint8_t *p, uint32_t more_bytes, const uint8_t **ip, uint32_t *len,
                             uint32_t *port)
{
    *ip = p;
    *len = 4 + more_bytes;
    *port = get_be32(p + *len);
}

/* Reads all that follows the magic. False: the parts do not fill `size` exactly. It is inlined so that apply, which
 * wants a struct message, pays for no second struct. */
__attribute__((always_inline)) static inline bool fields_read(const uint8_t *data, size_t size,
                                                              struct stored *m)
{
    if (size < MESSAGE_FIXED_BYTES)
        return false;
    m->sys_flag = (int32_t)get_be32(data + AT_SYS_FLAG);
    uint32_t born_more = m->sys_flag & SYSFLAG_BORN_V6 ? V6_MORE_BYTES : 0;
    uint32_t store_more = m->sys_flag & SYSFLAG_STORE_V6 ? V6_MORE_BYTES : 0;
    bool v2 = get_be32(data + AT_MAGIC) == MESSAGE_MAGIC_V2;
    size_t used = MESSAGE_FIXED_BYTES + born_more + store_more + v2;
    if (size < used)
        return false;
    const uint8_t *middle = data + born_more, *rest = middle + store_more;
    m->body = (struct str){(const char *)rest + AT_BODY, get_be32(rest + AT_BODY_LEN)};
    if (size < (used += m->body.len))
        return false;
    const char *p = m->body.p + m->body.len;
    m->topic = (struct str){p + 1 + v2, v2 ? get_be16(p) : (uint8_t)*p};
    if (size < (used += m->topic.len))
        return false;
    p = m->topic.p + m->topic.len;
    m->properties = (struct str){p + 2, get_be16(p)};
    m->body_crc = get_be32(data + AT_BODY_CRC);
    m->queue_id = (int32_t)get_be32(data + AT_QUEUE_ID);
    m->flag = (int32_t)get_be32(data + AT_FLAG);
    m->queue_offset = (int64_t)get_be64(data + MESSAGE_QUEUE_OFFSET_AT);
    m->physical_offset = (int64_t)get_be64(data + MESSAGE_POSITION_AT);
    m->born_ms = (int64_t)get_be64(data + AT_BORN_MS);
    host_read(data + AT_BORN_HOST, born_more, &m->born_ip, &m->born_ip_len, &m->born_port);
    m->store_ms = (int64_t)get_be64(middle + AT_STORE_MS);
    host_read(middle + AT_STORE_HOST, store_more, &m->store_ip, &m->store_ip_len, &m->store_port);
    m->reconsume_times = (int32_t)get_be32(rest + AT_RECONSUME_TIMES);
    m->prepared_offset = (int64_t)get_be64(rest + AT_PREPARED_OFFSET);
    return size == used + m->properties.len;
}

static inline struct sockaddr_in host_v4(const uint8_t *ip, uint32_t ip_len, uint32_t port)
{
    if (ip_len != 4)
        return (struct sockaddr_in){0};
    return (struct sockaddr_in){
        .sin_family = AF_INET, .sin_port = htons((uint16_t)port), .sin_addr = {htonl(get_be32(ip))}};
}

static uint64_t seal_around(const uint8_t *data, size_t size, struct str body)
{
    const uint8_t *middle = data + AT_SYS_FLAG, *rest = (const uint8_t *)body.p + body.len;
    uint32_t crc = crc32c(0, data, MESSAGE_QUEUE_OFFSET_AT);
    crc = crc32c(crc, middle, (size_t)((const uint8_t *)body.p - middle));
    return (uint64_t)UINT32_MAX << 32 | crc32c(crc, rest, (size_t)(data + size - rest));
}

static uint64_t seal_of(const uint8_t *data, const struct message *m)
{
    return seal_around(data, m->total_size, m->body);
}

static uint64_t imported_seal_of(const uint8_t *data, const struct message *m)
{
    return UINT64_C(0xFEFFFFFF) << 32 | crc32c((uint32_t)seal_of(data, m), data + MESSAGE_QUEUE_OFFSET_AT, 8);
}

bool message_seal_holds(const uint8_t *data, const struct message *m)
{
    if (message_is_imported(data))
        return m->position == imported_seal_of(data, m);
    bool sealed = data[MESSAGE_POSITION_AT] == 0xFF; /* no position is so large */
    return !sealed || m->position == seal_of(data, m);
}

bool message_body_is_intact(const struct message *m)
{
    return (crc32_zlib(m->body.p, m->body.len) & MESSAGE_CRC_MASK) == m->body_crc;
}

int message_decode(const uint8_t *data, size_t len, bool check_crc, struct message *m)
{
    if (len < MESSAGE_FIXED_BYTES)
        return ERR_MALFORMED;
    m->total_size = m->full_size = get_be32(data);
    uint32_t magic = get_be32(data + 4);
    if (m->total_size < MESSAGE_FIXED_BYTES || m->total_size > len)
        return ERR_MALFORMED;
    if (magic != MESSAGE_MAGIC_V1 && magic != MESSAGE_MAGIC_V2)
        return ERR_MALFORMED;
    struct stored s;
    if (!fields_read(data, m->total_size, &s) || !is_within_limits(s.topic, s.properties, s.body))
        return ERR_MALFORMED;
    m->body_crc = s.body_crc;
    m->queue_id = s.queue_id;
    m->flag = s.flag;
    m->sys_flag = s.sys_flag;
    m->reconsume_times = s.reconsume_times;
    m->queue_offset = (uint64_t)s.queue_offset;
    m->position = (uint64_t)s.physical_offset;
    m->prepared_offset = (uint64_t)s.prepared_offset;
    m->born_ms = (uint64_t)s.born_ms;
    m->store_ms = (uint64_t)s.store_ms;
    m->born = host_v4(s.born_ip, s.born_ip_len, s.born_port);
    m->store = host_v4(s.store_ip, s.store_ip_len, s.store_port);
    m->body = s.body;
    m->topic = s.topic;
    m->properties = s.properties;
    return !check_crc || (message_body_is_intact(m) && message_seal_holds(data, m)) ? 0 : ERR_MALFORMED;
}

int stored_next(struct rd *left, struct stored *m, struct err *err)
{
    uint32_t size = rd_left(left) >= 4 ? get_be32(left->p) : 0;
    if (size < 8 || size > rd_left(left))
        return err_set(err, ERR_MALFORMED, "message of %u bytes where %zu are left", size, rd_left(left));
    const uint8_t *data = rd_take(left, size);
    m->size = size;
    uint32_t magic = get_be32(data + AT_MAGIC);
    if (magic != MESSAGE_MAGIC_V1 && magic != MESSAGE_MAGIC_V2)
        return err_set(err, ERR_MALFORMED, "message with unknown magic 0x%08x", magic);
    if (!fields_read(data, size, m))
        return err_set(err, ERR_MALFORMED, "message of %u bytes whose parts do not fit it", size);
    if (m->queue_offset < 0 || m->queue_offset == INT64_MAX)
        return err_set(err, ERR_MALFORMED, "message at offset %lld of its queue", (long long)m->queue_offset);
    m->damaged = m->body_crc != 0 && (crc32_zlib(m->body.p, m->body.len) & MESSAGE_CRC_MASK) != m->body_crc;
    return ERR_OK;
}

void messages_seal(uint8_t *data, size_t len)
{
    struct message m;
    for (size_t at = 0; message_decode(data + at, len - at, false, &m) == 0; at += m.total_size)
        put_be64(data + at + MESSAGE_POSITION_AT, seal_of(data + at, &m));
}

void message_encode_sealed(const struct message *m, uint8_t *dst)
{
    message_encode(m, dst);
    struct str body = {(const char *)dst + AT_BODY, m->body.len};
    put_be64(dst + MESSAGE_POSITION_AT, seal_around(dst, get_be32(dst), body));
}

void message_seal_imported(uint8_t *data, size_t len)
{
    struct message m;
    ENSURE(message_decode(data, len, false, &m) == 0);
    put_be64(data + MESSAGE_QUEUE_OFFSET_AT, m.position);
    put_be64(data + MESSAGE_POSITION_AT, imported_seal_of(data, &m));
}

void message_patch(uint8_t *data, uint64_t queue_offset, uint64_t position)
{
    put_be64(data + MESSAGE_QUEUE_OFFSET_AT, queue_offset);
    put_be64(data + MESSAGE_POSITION_AT, position);
}

/* Decoders skip entries without a value, so those are as good as absent. Of two with one key the first counts. */
static inline void take_value(struct str entry, struct str key, struct str *value)
{
    if (!value->p && entry.len > key.len + 1 && entry.p[key.len] == 1 && memcmp(entry.p, key.p, key.len) == 0)
        *value = (struct str){entry.p + key.len + 1, entry.len - key.len - 1};
}

struct str message_property_named(struct str properties, struct str key)
{
    struct str value = {NULL, 0};
    while (properties.len > key.len && key.len > 0 && !value.p)
        take_value(str_cut(&properties, 2), key, &value);
    return value;
}

struct message_labels message_labels(struct str properties)
{
    struct message_labels labels = {0};
    while (properties.len > 0) {
        struct str entry = str_cut(&properties, 2);
        take_value(entry, STR("TAGS"), &labels.tag);
        take_value(entry, STR("KEYS"), &labels.keys);
        take_value(entry, STR(PROP_UNIQ_KEY), &labels.id);
    }
    return labels;
}

static bool has_separator(struct str s)
{
    return memchr(s.p, 1, s.len) || memchr(s.p, 2, s.len);
}

int props_put(struct wr *w, struct str key, struct str value)
{
    if (key.len == 0 || value.len == 0 || has_separator(key) || has_separator(value))
        return ERR_INVALID;
    wr_bytes(w, key.p, key.len);
    wr_u8(w, 1);
    wr_bytes(w, value.p, value.len);
    wr_u8(w, 2);
    return w->full ? ERR_TOO_LARGE : ERR_OK;
}

bool props_next(struct str *left, struct str *key, struct str *value)
{
    while (left->len > 0) {
        *value = str_cut(left, 2);
        *key = str_cut(value, 1);
        if (key->len > 0 && value->len > 0)
            return true;
    }
    return false;
}

bool message_next_key(struct str *keys, struct str *key)
{
    while (keys->len > 0) {
        *key = str_cut(keys, ' ');
        if (key->len > 0)
            return true;
    }
    return false;
}

bool message_has_key(struct str keys, const char *wanted)
{
    for (struct str key; message_next_key(&keys, &key);)
        if (str_is(key, wanted))
            return true;
    return false;
}

/* For each first byte of a UTF-8 character (Unicode 15, table 3-7): how many bytes follow, and the range in which the
 * first of them must be. The range excludes over-long forms and values beyond U+10FFFF. */
struct utf8_lead {
    uint8_t from, to, follow, low, high;
};
static const struct utf8_lead utf8_leads[] = {
    {0xC2, 0xDF, 1, 0x80, 0xBF}, {0xE0, 0xE0, 2, 0xA0, 0xBF}, {0xE1, 0xEF, 2, 0x80, 0xBF},
    {0xF0, 0xF0, 3, 0x90, 0xBF}, {0xF1, 0xF3, 3, 0x80, 0xBF}, {0xF4, 0xF4, 3, 0x80, 0x8F},
};

#define UTF8_REPLACEMENT 0xFFFDu

/* Next code point; each longest broken piece gives one U+FFFD, as Java's decoder does. p < end. */
static uint32_t utf8_next(const uint8_t **p, const uint8_t *end)
{
    uint8_t first = *(*p)++;
    if (first < 0x80)
        return first;
    const struct utf8_lead *lead = NULL;
    for (size_t i = 0; i < sizeof utf8_leads / sizeof utf8_leads[0] && !lead; i++)
        if (first >= utf8_leads[i].from && first <= utf8_leads[i].to)
            lead = &utf8_leads[i];
    if (!lead)
        return UTF8_REPLACEMENT;
    uint32_t point = first & (0x3Fu >> lead->follow);
    for (uint8_t i = 0; i < lead->follow; i++) {
        uint8_t low = i == 0 ? lead->low : 0x80;
        uint8_t high = i == 0 ? lead->high : 0xBF;
        if (*p == end || **p < low || **p > high)
            return UTF8_REPLACEMENT;
        point = point << 6 | (*(*p)++ & 0x3Fu);
    }
    return point >= 0xD800 && point <= 0xDFFF ? UTF8_REPLACEMENT : point; /* surrogates are no characters */
}

int32_t message_tag_hash(struct str tag)
{
    if (tag.len == 0)
        return 0;
    const uint8_t *p = (const uint8_t *)tag.p;
    const uint8_t *end = p + tag.len;
    uint32_t hash = 0;
    while (p < end) {
        uint32_t point = utf8_next(&p, end);
        if (point >= 0x10000) {
            point -= 0x10000;
            hash = hash * 31 + (0xD800 + (point >> 10));
            point = 0xDC00 + (point & 0x3FF);
        }
        hash = hash * 31 + point;
    }
    return (int32_t)hash;
}

/* Spreads the eight digits over the bytes of a word, and adds '0' or 'A' - 10 to all of them at once. */
static inline void hex_put_32(char *out, uint32_t v)
{
    const uint64_t ones = UINT64_C(0x0101010101010101);
    uint64_t digits = (v | (uint64_t)v << 16) & UINT64_C(0x0000FFFF0000FFFF);
    digits = (digits | digits << 8) & UINT64_C(0x00FF00FF00FF00FF);
    digits = (digits | digits << 4) & ones * 0x0F;
    uint64_t letters = (digits + ones * 6) >> 4 & ones;
    put_be64(out, digits + ones * '0' + letters * ('A' - 10 - '0'));
}

void offset_id_format(const uint8_t *ip, uint32_t ip_len, uint32_t port, uint64_t offset, char *out)
{
    for (uint32_t i = 0; i < ip_len; i += 4, out += 8)
        hex_put_32(out, get_be32(ip + i));
    hex_put_32(out, port);
    hex_put_32(out + 8, (uint32_t)(offset >> 32));
    hex_put_32(out + 16, (uint32_t)offset);
    out[24] = '\0';
}

void message_id_format(const struct sockaddr_in *store, uint64_t position, char *out)
{
    offset_id_format((const uint8_t *)&store->sin_addr, 4, ntohs(store->sin_port), position, out);
}

static int hex_value(char c)
{
    if (c >= '0' && c <= '9')
        return c - '0';
    if (c >= 'A' && c <= 'F')
        return c - 'A' + 10;
    if (c >= 'a' && c <= 'f')
        return c - 'a' + 10;
    return -1;
}

bool message_id_bytes(struct str id, uint8_t *bytes)
{
    for (size_t i = 0; i < id.len / 2; i++) {
        int high = hex_value(id.p[2 * i]), low = hex_value(id.p[2 * i + 1]);
        if (high < 0 || low < 0)
            return false;
        bytes[i] = (uint8_t)(high << 4 | low);
    }
    return true;
}

int message_id_parse(struct str id, struct sockaddr_in *store, uint64_t *position)
{
    uint8_t raw[MESSAGE_ID_CHARS / 2];
    if (id.len != MESSAGE_ID_CHARS || !message_id_bytes(id, raw) || get_be32(raw + 4) > PORT_MAX)
        return ERR_MALFORMED;
    *store = host_v4(raw, 4, get_be32(raw + 4));
    *position = get_be64(raw + 8);
    return 0;
}

bool batch_next(struct rd *left, struct str *properties, struct str *message_body)
{
    (void)rd_take(left, 16); /* size, magic, checksum, flag */
    *message_body = rd_str(left, rd_be32(left));
    *properties = rd_str(left, rd_be16(left));
    return !left->bad;
}

void batch_write(struct wr *w, int32_t flag, struct str properties, struct str message_body)
{
    wr_be32(w, (uint32_t)(BATCH_PART_BYTES + properties.len + message_body.len));
    wr_be32(w, 0);
    wr_be32(w, 0);
    wr_be32(w, (uint32_t)flag);
    wr_be32(w, (uint32_t)message_body.len);
    wr_bytes(w, message_body.p, message_body.len);
    wr_be16(w, (uint16_t)properties.len);
    wr_bytes(w, properties.p, properties.len);
}

void batch_put(struct bld *body, int32_t flag, struct str properties, struct str message_body)
{
    size_t size = BATCH_PART_BYTES + properties.len + message_body.len;
    uint8_t *room = bld_room(body, size);
    if (!room)
        return;
    struct wr w = wr_of(room, size);
    batch_write(&w, flag, properties, message_body);
}

int message_batch_next(struct rd *left, struct message *m)
{
    const char *part = (const char *)left->p;
    size_t size = rd_left(left) >= BATCH_PART_BYTES ? get_be32(part) : 0;
    if (size < BATCH_PART_BYTES || size > rd_left(left))
        return ERR_MALFORMED;
    left->p += size;
    /* Magic and CRC come before the flag. Clients write them as 0, and brokers ignore them. */
    m->flag = (int32_t)get_be32(part + 12);
    m->body = (struct str){part + 20, get_be32(part + 16)};
    if (m->body.len > size - BATCH_PART_BYTES || m->body.len > MESSAGE_BODY_MAX)
        return ERR_MALFORMED;
    m->properties = (struct str){part + BATCH_PART_BYTES + m->body.len, get_be16(m->body.p + m->body.len)};
    if (size != BATCH_PART_BYTES + m->body.len + m->properties.len ||
        m->properties.len > MESSAGE_PROPERTIES_MAX)
        return ERR_MALFORMED;
    return 0;
}
