/* wire.c - see wire.h. */
#include "client/message/wire.h"

#include <arpa/inet.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <netinet/in.h>
#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/base/clock.h"
#include "common/base/crc.h"
#include "common/net/addr.h"
#include "common/protocol/codes.h"

#define MAGIC_V1        0xDAA320A7u
#define MAGIC_V2        0xDAA320ABu
#define PULL_SUSPEND    2 /* bits of a pull's sysFlag: hold it when there are no messages */
#define PULL_SUBSCRIBED 4 /* it says itself which tags it wants */
#define SYS_BORN_IPV6   0x10
#define SYS_STORE_IPV6  0x20

static void put_hex(char *out, uint64_t v, uint32_t digits)
{
    for (uint32_t i = digits; i-- > 0; v >>= 4)
        out[i] = "0123456789ABCDEF"[v & 15];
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

/* ---- ids ---- */

/* First address that is not the loopback's, or 127.0.0.1. Host order. */
static uint32_t own_address(void)
{
    uint32_t ip = INADDR_LOOPBACK;
    struct ifaddrs *all;
    if (getifaddrs(&all) != 0)
        return ip;
    struct ifaddrs *a;
    for (a = all; a; a = a->ifa_next) {
        if (!a->ifa_addr || a->ifa_addr->sa_family != AF_INET || (a->ifa_flags & IFF_LOOPBACK))
            continue;
        ip = ntohl(((const struct sockaddr_in *)(const void *)a->ifa_addr)->sin_addr.s_addr);
        break;
    }
    freeifaddrs(all);
    return ip;
}

void uniq_init(struct uniq *u, uint64_t seed)
{
    put_hex(u->head, own_address(), 8);
    put_hex(u->head + 8, (uint64_t)getpid(), 4);
    put_hex(u->head + 12, seed * 0x9E3779B97F4A7C15u >> 32, 8);
    u->month_ms = u->next_month_ms = 0;
    u->counter = 0;
}

void uniq_make(struct uniq *u, uint64_t wall_ms, char *out)
{
    if (wall_ms < u->month_ms || wall_ms >= u->next_month_ms) {
        u->month_ms = clock_month_start_ms(wall_ms, 0, false);
        u->next_month_ms = clock_month_start_ms(wall_ms, 1, false);
    }
    memcpy(out, u->head, sizeof u->head);
    put_hex(out + 20, wall_ms - u->month_ms, 8);
    put_hex(out + 28, u->counter++ & 0xffff, 4);
}

int offset_id_parse(struct str text, char *address, size_t address_size, uint64_t *offset)
{
    uint8_t bytes[OFFSET_ID_MAX / 2];
    uint32_t ip_len = text.len == OFFSET_ID_MAX ? 16 : 4;
    if (text.len != OFFSET_ID_MAX && text.len != OFFSET_ID_CHARS)
        return ERR_INVALID;
    for (size_t i = 0; i < text.len / 2; i++) {
        int high = hex_value(text.p[2 * i]), low = hex_value(text.p[2 * i + 1]);
        if (high < 0 || low < 0)
            return ERR_INVALID;
        bytes[i] = (uint8_t)(high << 4 | low);
    }
    struct rd r = rd_of(bytes + ip_len, text.len / 2 - ip_len);
    uint32_t port = rd_be32(&r);
    *offset = rd_be64(&r);
    if (port == 0 || port > UINT16_MAX || *offset > INT64_MAX)
        return ERR_INVALID;
    char ip[INET6_ADDRSTRLEN];
    ENSURE(inet_ntop(ip_len == 4 ? AF_INET : AF_INET6, bytes, ip, sizeof ip));
    addr_join(ip, (uint16_t)port, address, address_size);
    return ERR_OK;
}

void offset_id_format(const uint8_t *ip, uint32_t ip_len, uint32_t port, uint64_t offset,
                      char out[OFFSET_ID_MAX + 1])
{
    for (uint32_t i = 0; i < ip_len; i += 4, out += 8)
        put_hex(out, get_be32(ip + i), 8);
    put_hex(out, port, 8);
    put_hex(out + 8, offset, 16);
    out[24] = '\0';
}

/* ---- properties ---- */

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
        const char *end = memchr(left->p, 2, left->len);
        size_t len = end ? (size_t)(end - left->p) : left->len;
        const char *middle = memchr(left->p, 1, len);
        if (middle) {
            *key = (struct str){left->p, (size_t)(middle - left->p)};
            *value = (struct str){middle + 1, len - key->len - 1};
        }
        len += end ? 1 : 0;
        left->p += len;
        left->len -= len;
        if (middle && key->len > 0 && value->len > 0)
            return true;
    }
    return false;
}

/* Looks at the name's place first, instead of taking each property apart: consumers ask for several of each message. */
struct str props_get(struct str left, const char *name)
{
    size_t name_len = strlen(name);
    while (left.len > name_len) {
        const char *end = memchr(left.p, 2, left.len);
        size_t len = end ? (size_t)(end - left.p) : left.len;
        if (len > name_len + 1 && left.p[name_len] == 1 && memcmp(left.p, name, name_len) == 0 &&
            name_len > 0)
            return (struct str){left.p + name_len + 1, len - name_len - 1};
        len += end ? 1 : 0;
        left.p += len;
        left.len -= len;
    }
    return (struct str){NULL, 0};
}

/* ---- requests ---- */

int wire_request(struct remoting_out *out, const void *body, size_t body_len, struct buf **frame)
{
    return remoting_encode(out, body, body_len, frame);
}

/* Field names are those of SendMessageRequestHeaderV2. */
void wire_send_head(struct remoting_out *out, const struct send_fields *f)
{
    int32_t code = f->reply ? SEND_REPLY_MESSAGE_V2 : SEND_MESSAGE_V2;
    remoting_request(out, REMOTING_BINARY, f->batch ? SEND_BATCH_MESSAGE : code, 0, f->oneway);
    remoting_put_str(out, "a", f->group);
    remoting_put_str(out, "b", f->topic);
    remoting_put_str(out, "c", f->must_exist ? f->topic : STR(DEFAULT_TOPIC)); /* RocketMQ wants one */
    remoting_put_i64(out, "d", DEFAULT_TOPIC_QUEUES);
    remoting_put_i64(out, "e", f->queue_id);
    remoting_put_i64(out, "f", f->sys_flag);
    remoting_put_i64(out, "g", (int64_t)f->born_ms);
    remoting_put_i64(out, "h", f->flag);
    remoting_put_str(out, "i", f->properties);
    remoting_put_i64(out, "j", f->reconsume_times);
    remoting_put_bool(out, "k", false);
    remoting_put_bool(out, "m", f->batch);
}

int wire_send(const struct send_fields *f, const void *body, size_t body_len, struct buf **frame)
{
    struct remoting_out out;
    wire_send_head(&out, f);
    return remoting_encode(&out, body, body_len, frame);
}

bool wire_is_stored(int32_t code)
{
    return code == RC_SUCCESS || code == RC_FLUSH_DISK_TIMEOUT || code == RC_SLAVE_NOT_AVAILABLE ||
           code == RC_FLUSH_SLAVE_TIMEOUT;
}

void wire_about_queue(struct remoting_out *out, int32_t code, const char *group, const char *topic,
                      int64_t queue_id)
{
    remoting_request(out, REMOTING_BINARY, code, 0, false);
    if (group)
        remoting_put_str(out, "consumerGroup", str_of(group));
    remoting_put_str(out, "topic", str_of(topic));
    remoting_put_i64(out, "queueId", queue_id);
}

/* The broker learns of offsets by commits only: a pull is sent again, as it was, when a connection is lost, and would
 * tell of an offset that has long been passed. */
void wire_pull(struct remoting_out *out, const struct pull_fields *f)
{
    wire_about_queue(out, PULL_MESSAGE, f->group, f->topic, f->queue_id);
    remoting_put_i64(out, "queueOffset", f->offset);
    remoting_put_i64(out, "maxMsgNums", f->max);
    remoting_put_i64(out, "sysFlag", PULL_SUBSCRIBED | (f->wait_ms > 0 ? PULL_SUSPEND : 0));
    remoting_put_i64(out, "commitOffset", 0);
    remoting_put_i64(out, "suspendTimeoutMillis", f->wait_ms);
    remoting_put_str(out, "subscription", str_of(f->expression));
    remoting_put_i64(out, "subVersion", f->version);
    remoting_put_str(out, "expressionType", f->sql ? STR("SQL92") : STR("TAG"));
}

bool wire_is_pulled(int32_t code)
{
    return code == RC_SUCCESS || code == RC_PULL_NOT_FOUND || code == RC_PULL_RETRY_IMMEDIATELY ||
           code == RC_PULL_OFFSET_MOVED;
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

/* ---- stored messages ---- */

static void read_host(struct rd *r, bool ipv6, const uint8_t **ip, uint32_t *len, uint32_t *port)
{
    *len = ipv6 ? 16 : 4;
    *ip = rd_take(r, *len);
    *port = rd_be32(r);
}

int stored_next(struct rd *left, struct stored *m, struct err *err)
{
    uint32_t size = rd_left(left) >= 4 ? get_be32(left->p) : 0;
    if (size < 8 || size > rd_left(left))
        return err_set(err, ERR_MALFORMED, "message of %u bytes where %zu are left", size, rd_left(left));
    struct rd r = rd_of(rd_take(left, size), size);
    m->size = rd_be32(&r);
    uint32_t magic = rd_be32(&r);
    if (magic != MAGIC_V1 && magic != MAGIC_V2)
        return err_set(err, ERR_MALFORMED, "message with unknown magic 0x%08x", magic);
    m->body_crc = rd_be32(&r);
    m->queue_id = (int32_t)rd_be32(&r);
    m->flag = (int32_t)rd_be32(&r);
    m->queue_offset = (int64_t)rd_be64(&r);
    m->physical_offset = (int64_t)rd_be64(&r);
    m->sys_flag = (int32_t)rd_be32(&r);
    m->born_ms = (int64_t)rd_be64(&r);
    read_host(&r, m->sys_flag & SYS_BORN_IPV6, &m->born_ip, &m->born_ip_len, &m->born_port);
    m->store_ms = (int64_t)rd_be64(&r);
    read_host(&r, m->sys_flag & SYS_STORE_IPV6, &m->store_ip, &m->store_ip_len, &m->store_port);
    m->reconsume_times = (int32_t)rd_be32(&r);
    m->prepared_offset = (int64_t)rd_be64(&r);
    m->body = rd_str(&r, rd_be32(&r));
    m->topic = rd_str(&r, magic == MAGIC_V2 ? rd_be16(&r) : rd_u8(&r));
    m->properties = rd_str(&r, rd_be16(&r));
    if (r.bad || rd_left(&r) > 0)
        return err_set(err, ERR_MALFORMED, "message of %u bytes whose parts do not fit it", size);
    if (m->queue_offset < 0 || m->queue_offset == INT64_MAX)
        return err_set(err, ERR_MALFORMED, "message at offset %lld of its queue", (long long)m->queue_offset);
    m->damaged = m->body_crc != 0 && (crc32_zlib(m->body.p, m->body.len) & 0x7FFFFFFF) != m->body_crc;
    return ERR_OK;
}

/* One code point of UTF-8, or U+FFFD and one byte. */
static uint32_t next_code_point(const char **p, const char *end)
{
    const uint8_t *s = (const uint8_t *)*p;
    uint32_t len = s[0] < 0x80 ? 1 : s[0] >= 0xf0 ? 4 : s[0] >= 0xe0 ? 3 : s[0] >= 0xc0 ? 2 : 0;
    uint32_t v = len <= 1 ? s[0] : s[0] & (0xffu >> (len + 1));
    if (len == 0 || len > (size_t)(end - *p)) {
        *p += 1;
        return 0xFFFD;
    }
    for (uint32_t i = 1; i < len; i++)
        v = v << 6 | (s[i] & 0x3f);
    *p += len;
    return v;
}

int32_t java_hash(struct str s)
{
    const char *p = s.p, *end = s.p + s.len;
    uint32_t h = 0;
    while (p < end) {
        uint32_t c = next_code_point(&p, end);
        if (c >= 0x10000) { /* two UTF-16 units */
            h = 31 * h + (0xD800 + ((c - 0x10000) >> 10));
            c = 0xDC00 + ((c - 0x10000) & 0x3FF);
        }
        h = 31 * h + c;
    }
    return (int32_t)h;
}
