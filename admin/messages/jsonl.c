/* jsonl.c - see jsonl.h. */
#include "admin/messages/jsonl.h"

#include <arpa/inet.h>
#include <stdio.h>

#include "common/base/jsonstr.h"
#include "common/base/mem.h"
#include "common/files/format_version.h"
#include "common/json/json_fields.h"
#include "common/json/json_put.h"
#include "common/net/addr.h"
#include "common/protocol/codes.h"
#include "common/protocol/compress.h"
#include "common/text/base64.h"
#include "common/text/user_file.h"

#define JSONL_FORMAT    1u
#define JSONL_NODES_MAX PROPERTIES_MAX
#define DECODED_MAX     (4U << 20) /* Limits a text that stands beside its base64, so that the line has room. */

/* ---- parts of a stored message ---- */

struct plain_body stored_body(const struct stored *m)
{
    struct plain_body body = {.bytes = m->body, .flaw = m->damaged ? "damaged" : NULL};
    if (m->damaged || !(m->sys_flag & SYS_COMPRESSED))
        return body;
    int rc = body_inflate(m->sys_flag, m->body.p, m->body.len, LARGE_BODY_MAX, &body.owned);
    if (rc == 0)
        body.bytes = buf_str(body.owned);
    else
        body.flaw = rc == ERR_TOO_LARGE     ? "tooLarge"
                    : rc == ERR_UNSUPPORTED ? "unknownCompression"
                                            : "damaged";
    return body;
}

struct plain_body stored_text(const struct stored *m, struct charset *charset)
{
    struct plain_body body = stored_body(m);
    struct buf *decoded = body.flaw ? NULL : charset_decode(charset, &body.bytes);
    if (decoded) {
        buf_unref(body.owned);
        body.owned = decoded;
    }
    return body;
}

void stored_offset_id(const struct stored *m, char id[OFFSET_ID_MAX + 1])
{
    offset_id_format(m->store_ip, m->store_ip_len, m->store_port, (uint64_t)m->physical_offset, id);
}

struct str stored_id(const struct stored *m, char offset_id[OFFSET_ID_MAX + 1])
{
    struct str name = message_property(m->properties, PROP_UNIQ_KEY);
    stored_offset_id(m, offset_id);
    return name.len > 0 ? name : str_of(offset_id);
}

void stored_host(const uint8_t *ip, uint32_t ip_len, uint32_t port, char text[HOST_TEXT_MAX])
{
    char address[INET6_ADDRSTRLEN];
    ENSURE(inet_ntop(ip_len == 4 ? AF_INET : AF_INET6, ip, address, sizeof address));
    addr_join(address, (uint16_t)port, text, HOST_TEXT_MAX);
}

struct str stored_first_topic(const struct stored *m)
{
    bool is_copy = str_starts(m->topic, RETRY_PREFIX) || str_starts(m->topic, DLQ_PREFIX);
    struct str topic = is_copy ? message_property(m->properties, PROP_RETRY_TOPIC) : m->topic;
    return topic.p ? topic : STR("");
}

bool topic_is_for_waiting(struct str topic)
{
    return str_is(topic, TOPIC_DELAYED) || str_is(topic, TOPIC_TIMERS) || str_is(topic, TOPIC_HALVES) ||
           str_is(topic, TOPIC_GIVEN_UP);
}

struct str stored_named_topic(const struct stored *m)
{
    struct stored due = *m;
    if (topic_is_for_waiting(m->topic))
        due.topic = message_property(m->properties, PROP_REAL_TOPIC);
    return stored_first_topic(&due);
}

/* ---- writing ---- */

void jsonl_begin(struct jw *w)
{
    jw_object(w);
    jw_put_u64(w, FORMAT_VERSION_KEY, JSONL_FORMAT);
}

void jsonl_put_head(struct jw *w, const char *broker, const struct stored *m)
{
    char id[OFFSET_ID_MAX + 1], host[HOST_TEXT_MAX];
    struct str name = stored_id(m, id);
    jw_put_cstr(w, "offsetMsgId", id);
    jw_put_str(w, "msgId", name);
    jw_put_str(w, "topic", stored_first_topic(m));
    jw_put_str(w, "storedIn", m->topic);
    jw_put_cstr(w, "brokerName", broker);
    jw_put_i64(w, "queueId", m->queue_id);
    jw_put_i64(w, "queueOffset", m->queue_offset);
    jw_put_i64(w, "reconsumeTimes", m->reconsume_times);
    jw_put_i64(w, "bornTimestamp", m->born_ms);
    jw_put_i64(w, "storeTimestamp", m->store_ms);
    stored_host(m->born_ip, m->born_ip_len, m->born_port, host);
    jw_put_cstr(w, "bornHost", host);
    stored_host(m->store_ip, m->store_ip_len, m->store_port, host);
    jw_put_cstr(w, "storeHost", host);
    jw_put_i64(w, "flag", m->flag);
    jw_put_i64(w, "sysFlag", m->sys_flag);
}

void jsonl_put_base64(struct jw *w, const char *key, struct str bytes)
{
    char name[64], *text = base64_standard(bytes.p, bytes.len);
    snprintf(name, sizeof name, "%sBase64", key);
    jw_put_cstr(w, name, text);
    free(text);
}

void jsonl_put_bytes(struct jw *w, const char *key, struct str bytes, struct charset *charset)
{
    struct str text = bytes;
    struct buf *decoded = charset_decode(charset, &text);
    bool is_text = jsonstr_is_text(text);
    if (is_text && (!decoded || text.len <= DECODED_MAX))
        jw_put_str(w, key, text);
    if (decoded || !is_text)
        jsonl_put_base64(w, key, bytes);
    buf_unref(decoded);
}

void jsonl_put_properties(struct jw *w, const struct stored *m, struct charset *charset)
{
    struct str left = m->properties;
    struct buf *decoded = charset_decode(charset, &left);
    jw_put_object(w, "properties");
    for (struct str name, value; props_next(&left, &name, &value);) {
        jw_key_str(w, name);
        jw_str(w, value);
    }
    jw_end_object(w);
    if (decoded || !jsonstr_is_utf8(m->properties))
        jsonl_put_base64(w, "properties", m->properties);
    buf_unref(decoded);
}

void jsonl_put_message(struct jw *w, const char *broker, const struct stored *m, struct charset *charset,
                       int64_t logical_id)
{
    struct plain_body body = stored_body(m);
    jsonl_put_head(w, broker, m);
    if (logical_id >= 0)
        jw_put_i64(w, "logicalQueueId", logical_id);
    jsonl_put_properties(w, m, charset);
    if (body.flaw)
        jw_put_cstr(w, "flaw", body.flaw);
    jsonl_put_bytes(w, "body", body.bytes, body.flaw ? NULL : charset);
    buf_unref(body.owned);
}

void jsonl_write_logical(struct jw *w, const char *broker, const struct stored *m, struct charset *charset,
                         int64_t logical_id)
{
    jsonl_begin(w);
    jsonl_put_message(w, broker, m, charset, logical_id);
    jw_end_object(w);
}

void jsonl_write(struct jw *w, const char *broker, const struct stored *m, struct charset *charset)
{
    jsonl_write_logical(w, broker, m, charset, -1);
}

/* ---- reading ---- */

/* Both alphabets are read, since files of earlier releases have base64url. So are several lines. */
static int read_base64(const struct json *member, struct buf **owned, struct str *out, struct err *err)
{
    struct str given = json_str(member);
    char *url = mem_new(given.len, 1);
    size_t url_len = 0;
    for (size_t i = 0; i < given.len; i++)
        if (given.p[i] != '\n' && given.p[i] != '\r')
            url[url_len++] = given.p[i] == '+' ? '-' : given.p[i] == '/' ? '_' : given.p[i];
    *owned = buf_new(url_len);
    int64_t len = base64_read((struct str){url, url_len}, (*owned)->data, (*owned)->cap);
    free(url);
    if (len < 0)
        return err_set(err, ERR_INVALID, "%.*s is no base64", (int)member->key.len, member->key.p);
    *out = (struct str){(const char *)(*owned)->data, (size_t)len};
    return 0;
}

static int put_property(struct wr *w, struct str name, const struct json *value, struct err *err)
{
    struct str text = value->type == JSON_BOOL ? str_of(value->boolean ? "true" : "false") : json_str(value);
    if (value->type == JSON_NULL || props_put(w, name, text) == 0)
        return 0;
    return err_set(err, ERR_INVALID,
                   "the property \"%.*s\" is empty, too long or no text, or has the byte 1 or 2",
                   (int)name.len, name.p);
}

/* `mqadmin printMsg --json` has tags and keys beside the body. */
static int put_shorthand(struct wr *w, const struct json *root, const char *key, const char *name,
                         struct err *err)
{
    const struct json *value = json_get(root, key);
    bool is_empty = !value || (value->type == JSON_STRING && value->text.len == 0);
    return is_empty || json_get(json_get(root, "properties"), name)
               ? 0
               : put_property(w, str_of(name), value, err);
}

static int read_properties(struct jsonl *l, const struct json *root, struct err *err)
{
    const struct json *exact = json_get(root, "propertiesBase64"), *object = json_get(root, "properties");
    if (exact)
        return read_base64(exact, &l->properties, &l->m.properties, err);
    if (object && object->type != JSON_OBJECT && object->type != JSON_NULL)
        return err_set(err, ERR_INVALID, "properties must be an object");
    l->properties = buf_new(PROPERTIES_MAX);
    struct wr w = wr_of(l->properties->data, PROPERTIES_MAX);
    int rc = 0;
    for (const struct json *p = object ? object->first : NULL; p && rc == 0; p = p->next)
        rc = put_property(&w, p->key, p, err);
    rc = rc != 0 ? rc : put_shorthand(&w, root, "tags", "TAGS", err);
    rc = rc != 0 ? rc : put_shorthand(&w, root, "keys", "KEYS", err);
    l->m.properties = (struct str){(const char *)l->properties->data, (size_t)(w.p - l->properties->data)};
    return rc;
}

bool jsonl_is_blank_or_comment(struct str line)
{
    line = user_trim(line);
    return line.len == 0 || str_starts(line, "#") || str_starts(line, "//");
}

int jsonl_read(struct str text, struct jsonl *l, struct err *err)
{
    *l = (struct jsonl){0};
    static const struct json_field fields[] = {{"queueId", JSON_NUMBER}, {"flag", JSON_NUMBER}, {0}};
    if (str_starts(str_trim(text), "["))
        return err_set(err, ERR_INVALID,
                       "each line must be one JSON object; jq -c '.[]' makes such lines of an array");
    int rc = json_parse_file(text, JSONL_NODES_MAX, &l->doc, err);
    if (rc == 0 && json_root(l->doc)->type != JSON_OBJECT)
        rc = err_set(err, ERR_INVALID, "each line must be one JSON object");
    rc = rc != 0 ? rc : format_version_check_json(json_root(l->doc), JSONL_FORMAT, err);
    rc = rc != 0 ? rc : json_fields_check(json_root(l->doc), fields, err);
    if (rc != 0)
        return rc;
    const struct json *root = json_root(l->doc), *binary = json_get(root, "bodyBase64");
    if (json_get(root, "flaw"))
        return err_set(err, ERR_INVALID, "its body could not be read when it was exported");
    const struct json *body = json_get(root, "body");
    if (!binary && body && body->type != JSON_NULL && !json_str(body).p)
        return err_set(err, ERR_INVALID, "body must be a string; jq -c '.body |= tojson' makes it one");
    l->broker = json_get_str(root, "brokerName");
    l->logical_id = json_get_i64(root, "logicalQueueId", -1);
    if (json_get(root, "spooledTimestamp"))
        l->spooled_for = json_get_str(root, "topic");
    l->m.queue_id = (int32_t)json_get_i64(root, "queueId", 0);
    l->m.flag = (int32_t)json_get_i64(root, "flag", 0);
    l->m.body = json_get_str(root, "body");
    rc = binary ? read_base64(binary, &l->body, &l->m.body, err) : 0;
    if (rc == 0 && (l->m.body.len == 0 || l->m.body.len > LARGE_BODY_MAX))
        return err_set(err, ERR_INVALID, "body or bodyBase64 must have 1 to %u bytes", LARGE_BODY_MAX);
    return rc != 0 ? rc : read_properties(l, root, err);
}

static bool is_known_member(struct str name)
{
    static const char *const known[] = {
        "body",        "bodyBase64",     "tags",     "keys",           "properties",  "propertiesBase64",
        "flag",        "brokerName",     "queueId",  "logicalQueueId", "queueOffset", "msgId",
        "offsetMsgId", "topic",          "storedIn", "bornTimestamp",  "bornHost",    "storeTimestamp",
        "storeHost",   "reconsumeTimes", "sysFlag"};
    for (size_t i = 0; i < sizeof known / sizeof known[0]; i++)
        if (str_is(name, known[i]))
            return true;
    return false;
}

int jsonl_check_members(const struct jsonl *l, struct err *err)
{
    const struct json *root = json_root(l->doc);
    for (const struct json *m = json_get(root, FORMAT_VERSION_KEY) ? NULL : root->first; m; m = m->next)
        if (!is_known_member(m->key))
            return err_set(err, ERR_INVALID,
                           "\"%.*s\" is unknown: a message has body, tags, keys and properties",
                           (int)m->key.len, m->key.p);
    return 0;
}

void jsonl_release(struct jsonl *l)
{
    json_free(l->doc);
    buf_unref(l->properties);
    buf_unref(l->body);
}
