/* lost_line.c - see lost_line.h. */
#include "tools/mqrecover/lost/lost_line.h"

#include "common/base/jsonstr.h"
#include "common/base/mem.h"
#include "common/json/json_put.h"
#include "common/protocol/compress.h"
#include "common/protocol/copies.h"
#include "common/text/base64.h"

static void put_base64(struct jw *w, const char *key, struct str bytes)
{
    char *text = base64_standard(bytes.p, bytes.len);
    jw_put_cstr(w, key, text);
    free(text);
}

static void put_properties(struct jw *w, struct str properties)
{
    bool is_text = true;
    jw_put_object(w, "properties");
    for (struct str left = properties, name, value; props_next(&left, &name, &value);) {
        is_text = is_text && jsonstr_is_text(name) && jsonstr_is_text(value);
        jw_key_str(w, name);
        jw_str(w, value);
    }
    jw_end_object(w);
    if (!is_text)
        put_base64(w, "propertiesBase64", properties);
}

static void put_body(struct jw *w, const struct message *m)
{
    struct buf *plain = NULL;
    if (m->sys_flag & SYS_COMPRESSED &&
        body_inflate(m->sys_flag, m->body.p, m->body.len, MESSAGE_BODY_MAX, &plain) != 0)
        jw_put_cstr(w, "flaw", "unknownCompression");
    struct str body = plain ? buf_str(plain) : m->body;
    if (jsonstr_is_text(body))
        jw_put_str(w, "body", body);
    else
        put_base64(w, "bodyBase64", body);
    buf_unref(plain);
}

struct buf *lost_line(const struct lost_message *lost)
{
    const struct message *m = &lost->m;
    struct bld line = bld_of(SIZE_MAX);
    struct jw w = jw_of(&line);
    jw_object(&w);
    jw_put_u64(&w, "formatVersion", 1);
    jw_put_u64(&w, "lostEntry", lost->entry);
    jw_put_u64(&w, "lostPosition", lost->position);
    jw_put_str(&w, "msgId", message_labels(m->properties).id);
    jw_put_str(&w, "topic", m->topic);
    jw_put_cstr(&w, "brokerName", lost->broker);
    jw_put_i64(&w, "queueId", m->queue_id);
    if (lost->logical_id >= 0)
        jw_put_i64(&w, "logicalQueueId", lost->logical_id);
    jw_put_u64(&w, "bornTimestamp", m->born_ms);
    jw_put_u64(&w, "storeTimestamp", m->store_ms);
    jw_put_i64(&w, "flag", m->flag);
    if (lost->transaction)
        jw_put_cstr(&w, "transaction", lost->transaction);
    if (lost->commit_ms > 0)
        jw_put_u64(&w, "commitTimestamp", lost->commit_ms);
    if (lost->fork_position > 0)
        jw_put_u64(&w, "forkPosition", lost->fork_position);
    if (lost->promotion_ms > 0)
        jw_put_u64(&w, "promotionTimestamp", lost->promotion_ms);
    if (m->sys_flag & MESSAGE_COPIED)
        jw_put_bool(&w, "copied", true);
    put_properties(&w, m->properties);
    put_body(&w, m);
    jw_end_object(&w);
    bld_str(&line, STR("\n"));
    return bld_take(&line);
}
