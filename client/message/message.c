/*
 * message.c - what all messages have in common: owners, getters, and the body of a compressed one.
 *
 * A message has its properties twice: as the wire has them, and a copy of these bytes in which a NUL stands behind each
 * name and value. A getter finds the value in the first and returns the text at the same place of the second:
 *
 *   props  TAGS 1 a 2 KEYS 1 k7 2         texts  TAGS 0 a 0 KEYS 0 k7 0 0
 *                 ^ "TAGS": byte 5                      ^ the C string "a"
 *
 * So nothing is allocated, and any number of threads may read one message. Only a compressed body costs more: it is
 * inflated when somebody first looks at it. That is done on the thread of whoever looks, not on the client's only one,
 * and a topic full of small bodies that inflate to 64 MiB each cannot fill a consumer's memory before it looks at them.
 *
 * received.c makes the messages that come from brokers, made.c those of the program.
 */
#include <stdlib.h>

#include "client/message/message.h"
#include "common/protocol/codes.h"
#include "common/protocol/compress.h"

#define INFLATED_MAX (16u * BODY_MAX)

/* ---- owners ---- */

lmq_message *lmq_message_keep(const lmq_message *message)
{
    struct lmq_message *m = (struct lmq_message *)(uintptr_t)message; /* only its count of owners changes */
    if (m)
        ENSURE(atomic_fetch_add_explicit(&m->owners, 1, memory_order_relaxed) > 0);
    return m;
}

void lmq_message_free(lmq_message *m)
{
    if (!m)
        return;
    unsigned before = atomic_fetch_sub_explicit(&m->owners, 1, memory_order_acq_rel);
    ENSURE(before > 0);
    if (before > 1)
        return;
    if (!m->received) {
        free((char *)(uintptr_t)m->topic);
        free((char *)(uintptr_t)m->props.p);
    }
    buf_unref(m->bytes);
    buf_unref(atomic_load(&m->inflated));
    lmq_message_free(m->first);
    free(m);
}

/* ---- the body ---- */

/* Two threads may inflate the same body at once; the first one's is kept. */
static struct str inflated_body(struct lmq_message *m)
{
    struct buf *b = NULL, *before = NULL;
    if (body_inflate(m->sys_flag, m->stored_body.p, m->stored_body.len, INFLATED_MAX, &b) != 0) {
        atomic_store(&m->raw, true);
        return m->stored_body;
    }
    if (!atomic_compare_exchange_strong(&m->inflated, &before, b)) {
        buf_unref(b);
        b = before;
    }
    return buf_str(b);
}

struct str message_body(const struct lmq_message *m)
{
    /* `raw` and `inflated` only remember what the stored bytes say: the message itself does not change. */
    struct lmq_message *memory = (struct lmq_message *)(uintptr_t)m;
    if (m->first)
        return message_body(m->first);
    if (!(m->sys_flag & SYS_COMPRESSED) || atomic_load(&memory->raw))
        return m->stored_body;
    const struct buf *b = atomic_load(&memory->inflated);
    return b ? buf_str(b) : inflated_body(memory);
}

bool lmq_message_is_raw(const lmq_message *m)
{
    if (m->first)
        return lmq_message_is_raw(m->first);
    message_body(m); /* tries to inflate it */
    return atomic_load(&((struct lmq_message *)(uintptr_t)m)->raw);
}

size_t message_bytes(const struct lmq_message *m)
{
    return sizeof *m + m->stored_body.len + 2 * m->props.len;
}

/* ---- properties ---- */

const char *text_put(char **at, struct str s)
{
    char *text = *at;
    if (s.len > 0)
        memcpy(text, s.p, s.len);
    text[s.len] = '\0';
    *at += s.len + 1;
    return text;
}

void message_write_texts(struct str props, char *texts)
{
    char *end = texts + props.len;
    if (props.len > 0)
        memcpy(texts, props.p, props.len);
    *end = '\0';
    for (char *p = texts, *stop; p < end; p = stop + 1) {
        stop = memchr(p, 2, (size_t)(end - p));
        stop = stop ? stop : end; /* some clients leave the last separator out */
        char *middle = memchr(p, 1, (size_t)(stop - p));
        if (middle)
            *middle = '\0';
        *stop = '\0';
    }
}

/* ---- reading ---- */

const char *lmq_message_topic(const lmq_message *m)
{
    return m->topic;
}

const void *lmq_message_body(const lmq_message *m, size_t *size)
{
    struct str body = message_body(m);
    if (size)
        *size = body.len;
    return body.p;
}

const char *lmq_message_property(const lmq_message *m, const char *name)
{
    struct str value = name ? message_property(m->props, name) : (struct str){NULL, 0};
    return value.len > 0 ? m->texts + (value.p - m->props.p) : "";
}

const char *lmq_message_property_at(const lmq_message *m, size_t i, const char **value)
{
    struct str left = m->props, name, v;
    while (props_next(&left, &name, &v))
        if (i-- == 0) {
            if (value)
                *value = m->texts + (v.p - m->props.p);
            return m->texts + (name.p - m->props.p);
        }
    return NULL;
}

const char *lmq_message_tag(const lmq_message *m)
{
    return lmq_message_property(m, "TAGS");
}

const char *lmq_message_keys(const lmq_message *m)
{
    return lmq_message_property(m, "KEYS");
}

const char *lmq_message_sharding_key(const lmq_message *m)
{
    return lmq_message_property(m, PROP_SHARDING_KEY);
}

const char *lmq_message_id(const lmq_message *m)
{
    const char *id = lmq_message_property(m, PROP_UNIQ_KEY);
    return id[0] != '\0' ? id : m->offset_id;
}

const char *lmq_message_offset_id(const lmq_message *m)
{
    return m->offset_id;
}

lmq_token lmq_message_token(const lmq_message *m)
{
    return m->token;
}

const char *lmq_message_broker(const lmq_message *m)
{
    return m->broker;
}

int32_t lmq_message_queue_id(const lmq_message *m)
{
    return m->queue_id;
}

int64_t lmq_message_queue_offset(const lmq_message *m)
{
    return m->queue_offset;
}

int64_t lmq_message_born_ms(const lmq_message *m)
{
    return m->born_ms;
}

int64_t lmq_message_store_ms(const lmq_message *m)
{
    return m->store_ms;
}

int32_t lmq_message_reconsume_times(const lmq_message *m)
{
    return m->reconsume_times;
}

int32_t lmq_message_flag(const lmq_message *m)
{
    return m->flag;
}

/* ---- tags ---- */

bool tags_match(const char *expression, struct str tag)
{
    const char *p = expression;
    while (*p != '\0') {
        size_t len = strcspn(p, "|");
        struct str word = {p, len};
        while (word.len > 0 && word.p[0] == ' ') {
            word.p++;
            word.len--;
        }
        while (word.len > 0 && word.p[word.len - 1] == ' ')
            word.len--;
        if (str_is(word, "*") || (word.len > 0 && str_eq(word, tag)))
            return true;
        p += len;
        p += strspn(p, "|");
    }
    return expression[0] == '\0';
}
