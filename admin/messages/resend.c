/* resend.c - see resend.h. */
#include "admin/messages/resend.h"

#include "admin/messages/jsonl.h"
#include "client/message/message.h"

/* Its consumers want to know where the message comes from, and whether they have seen it. A retry topic has one
 * queue. */
static void make_retry(lmq_message *copy, const lmq_message *original)
{
    static const char *const kept[] = {PROP_UNIQ_KEY, "ORIGIN_MESSAGE_ID", PROP_RETRY_TOPIC};
    for (size_t i = 0; i < sizeof kept / sizeof kept[0]; i++)
        (void)lmq_message_set_property(copy, kept[i], lmq_message_property(original, kept[i]));
    (void)lmq_message_set_queue(copy, lmq_message_broker(original), 0);
}

int resend_copy(const struct stored *m, const char *broker, const char *topic, struct str body,
                lmq_message **out, struct err *err)
{
    char id[OFFSET_ID_MAX + 1];
    stored_offset_id(m, id);
    *out = NULL;
    struct plain_body plain = body.len > 0 ? (struct plain_body){.bytes = body} : stored_body(m);
    if (plain.flaw)
        return err_set(err, ERR_DAMAGED,
                       "the body of message %s is damaged, too large, or compressed in an unknown way", id);
    struct stored wanted = {
        .topic = str_of(topic), .properties = m->properties, .body = plain.bytes, .flag = m->flag};
    struct buf *no_bytes = buf_new(0); /* those of `wanted` outlive the original */
    lmq_message *original = message_from_stored(no_bytes, &wanted, broker);
    *out = lmq_message_copy(original);
    if (*out && str_starts(wanted.topic, RETRY_PREFIX)) {
        (void)lmq_message_set_topic(*out, topic);
        make_retry(*out, original);
    }
    lmq_message_free(original);
    buf_unref(no_bytes);
    buf_unref(plain.owned);
    return *out ? 0 : err_set(err, ERR_INVALID, "message %s cannot be sent to \"%s\"", id, topic);
}

lmq_queue resend_choose_queue(const struct route *route, const struct static_mapping *mapping,
                              struct str broker, uint32_t id)
{
    bool is_logical = broker.len == 0 || str_starts(broker, STATIC_BROKER_PREFIX);
    uint32_t place = (is_logical ? 0 : (uint32_t)java_hash(broker)) + id;
    lmq_queue queue = {0};
    if (mapping->queue_count > 0) {
        char name[STATIC_BROKER_MAX];
        static_broker_name(str_of(mapping->scope), name);
        str_copy(str_of(name), queue.broker, sizeof queue.broker);
        queue.id = (int32_t)(place % mapping->queue_count);
        return queue;
    }
    struct queue_at q = route_write_queue(route, place % route_write_queues(route));
    for (const struct route_broker *b = route->brokers; b < route->brokers + route->broker_count; b++)
        if (str_is(broker, b->name) && id < route_broker_write_queues(b))
            q = (struct queue_at){b, id};
    str_copy(str_of(q.broker->name), queue.broker, sizeof queue.broker);
    queue.id = (int32_t)q.id;
    return queue;
}

void resend_once(struct remoting_out *q, struct send_header header)
{
    header.sys_flag |= MESSAGE_ONCE | MESSAGE_AGAIN | MESSAGE_BY_BODY;
    *q = request_of(header.is_batch ? SEND_BATCH_MESSAGE : SEND_MESSAGE_V2);
    send_header_put(q, &header);
    remoting_put_bool(q, FIELD_LOGICAL, true);
}

void resend_directly(struct remoting_out *q, struct str offset_id, struct str topic, struct str group,
                     struct str client)
{
    *q = request_with(CONSUME_MESSAGE_DIRECTLY, "consumerGroup", group);
    remoting_put_str(q, "clientId", client);
    remoting_put_str(q, "msgId", offset_id);
    remoting_put_str(q, "topic", topic);
}

struct str resend_outcome(const struct json *answer)
{
    static const char *const outcomes[] = {"CR_SUCCESS", "CR_LATER",           "CR_ROLLBACK",
                                           "CR_COMMIT",  "CR_THROW_EXCEPTION", "CR_RETURN_NULL"};
    uint64_t number = (uint64_t)json_get_i64(answer, "consumeResult", -1); /* as Go's client says it */
    return number < sizeof outcomes / sizeof outcomes[0] ? str_of(outcomes[number])
                                                         : json_get_str(answer, "consumeResult");
}
