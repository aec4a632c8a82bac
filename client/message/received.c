/*
 * received.c - messages that came from a broker.
 *
 * The answer to a pull holds many. Its bytes are kept once for all of them, and never written to:
 *
 *   struct buf   | ... body topic properties | ... body topic properties | ...
 *                      ^ stored_body ^ props
 *   lmq_message  | the numbers and pointers | topic 0 | broker 0 | texts 0 |
 *
 * So a message is one allocation of some hundred bytes. Who keeps one message keeps the bytes of its whole answer.
 */
#include <stdlib.h>

#include "client/message/message.h"
#include "common/base/mem.h"
#include "common/protocol/codes.h"

struct lmq_message *message_from_stored(struct buf *bytes, const struct stored *s, const char *broker)
{
    struct str name = str_of(broker);
    struct lmq_message *m =
        mem_resize(NULL, sizeof *m + s->topic.len + 1 + name.len + 1 + s->properties.len + 1, 1);
    char *tail = (char *)(m + 1);
    *m = (struct lmq_message){
        .received = true,
        .topic = text_put(&tail, s->topic),
        .broker = text_put(&tail, name),
        .props = s->properties,
        .texts = tail,
        .stored_body = s->body,
        .bytes = buf_ref(bytes),
        .sys_flag = s->sys_flag,
        .queue_id = s->queue_id,
        .flag = s->flag,
        .reconsume_times = s->reconsume_times,
        .queue_offset = s->queue_offset,
        .physical_offset = s->physical_offset,
        .born_ms = s->born_ms,
        .store_ms = s->store_ms,
    };
    atomic_init(&m->owners, 1);
    atomic_init(&m->raw, s->damaged);
    message_write_texts(s->properties, tail);
    offset_id_format(s->store_ip, s->store_ip_len, s->store_port, (uint64_t)s->physical_offset, m->offset_id);
    if (str_starts(s->topic, RETRY_PREFIX)) {
        const char *origin = lmq_message_property(m, PROP_RETRY_TOPIC);
        m->topic = origin[0] != '\0' ? origin : m->topic;
    }
    return m;
}

struct lmq_message *message_again(struct lmq_message *m)
{
    if (atomic_load_explicit(&m->owners, memory_order_acquire) == 1)
        return m;
    struct lmq_message *again = mem_new(1, sizeof *again);
    struct lmq_message *first = m->first ? m->first : m;
    *again = (struct lmq_message){
        .received = true,
        .topic = m->topic,
        .broker = m->broker,
        .props = m->props,
        .texts = m->texts,
        .stored_body = m->stored_body,
        .first = lmq_message_keep(first),
        .queue_id = m->queue_id,
        .flag = m->flag,
        .reconsume_times = m->reconsume_times,
        .queue_offset = m->queue_offset,
        .physical_offset = m->physical_offset,
        .born_ms = m->born_ms,
        .store_ms = m->store_ms,
    };
    atomic_init(&again->owners, 1);
    memcpy(again->offset_id, m->offset_id, sizeof again->offset_id);
    lmq_message_free(m);
    return again;
}
