/* submission.c - applies the proxy's rules to a message, and writes its stored properties; see submission.h. */
#include "broker/protocols/grpc/submission.h"

#include "broker/protocols/grpc/core/properties.h"
#include "broker/protocols/grpc/core/resource.h"
#include "broker/protocols/grpc/core/status.h"
#include "broker/protocols/grpc/core/values.h"
#include "common/protocol/codes.h"
#include "common/protocol/lite.h"
#include "common/protocol/send_header.h"

#define NAME_SHOWN_MAX 64u /* This limits the bytes of a property's name in a status. */
#define DELETE         0x7F
/* In UTF-8, the control characters U+0080 to U+009F are this byte followed by one up to C1_LAST. */
#define C1_LEAD 0xC2
#define C1_LAST 0x9F

/* Returns true if the text is UTF-8 without control characters, which include the stored form's separators. */
static bool is_printable(ProtobufCBinaryData text)
{
    const uint64_t ones = UINT64_C(0x0101010101010101);
    size_t i = 0;
    /* Eight at a time: only a byte from the blank to the tilde keeps its top bit clear in all three terms. */
    for (; i + 8 <= text.len; i += 8) {
        uint64_t word = get_le64(text.data + i);
        if ((word | (word + ones) | (word - ones * ' ')) & ones * 0x80)
            break;
    }
    while (i < text.len && text.data[i] >= ' ' && text.data[i] < DELETE)
        i++;
    if (i == text.len)
        return true;
    for (; i < text.len; i++) {
        uint8_t byte = text.data[i];
        if (byte < ' ' || byte == DELETE ||
            (byte == C1_LEAD && i + 1 < text.len && text.data[i + 1] <= C1_LAST))
            return false;
    }
    return values_is_utf8(values_str(text));
}

/* Returns true if the text is absent, or printable and not only blanks. */
static bool is_label(ProtobufCBinaryData text)
{
    return text.len == 0 || (is_printable(text) && str_trim(values_str(text)).len > 0);
}

static Mq__Status *check_user_properties(struct arena *arena, const Mq__Message *message, size_t *bytes)
{
    if (message->n_user_properties > SUBMISSION_PROPERTIES_MAX)
        return status_new(arena, MQ__CODE__MESSAGE_PROPERTIES_TOO_LARGE,
                          "%zu user properties are over the limit of %u", message->n_user_properties,
                          SUBMISSION_PROPERTIES_MAX);
    for (size_t i = 0; i < message->n_user_properties; i++) {
        const Mq__Property *property = message->user_properties[i];
        struct str name = values_str(property->key);
        if (name.len == 0 || !is_printable(property->key))
            return status_new(
                arena, MQ__CODE__ILLEGAL_MESSAGE_PROPERTY_KEY,
                "the name of a property must be UTF-8 without control characters, and not empty");
        int shown = (int)(name.len < NAME_SHOWN_MAX ? name.len : NAME_SHOWN_MAX);
        if (properties_is_reserved(name))
            return status_new(arena, MQ__CODE__ILLEGAL_MESSAGE_PROPERTY_KEY, "property %.*s is reserved",
                              shown, name.p);
        if (!is_printable(property->value))
            return status_new(arena, MQ__CODE__ILLEGAL_MESSAGE_PROPERTY_KEY,
                              "the value of property %.*s must be UTF-8 without control characters", shown,
                              name.p);
        *bytes += name.len + property->value.len;
    }
    return NULL;
}

static Mq__Status *check_labels(struct arena *arena, const Mq__SystemProperties *system, size_t *bytes)
{
    if (!is_label(system->tag) || (system->tag.len > 0 && memchr(system->tag.data, '|', system->tag.len)))
        return status_new(arena, MQ__CODE__ILLEGAL_MESSAGE_TAG,
                          "a tag must not be blank, or have \"|\" or control characters");
    *bytes += system->tag.len;
    for (size_t i = 0; i < system->n_keys; i++) {
        if (!is_label(system->keys[i]))
            return status_new(arena, MQ__CODE__ILLEGAL_MESSAGE_KEY,
                              "a key must not be blank, or have control characters");
        *bytes += system->keys[i].len;
    }
    if (system->message_id.len == 0 || !is_label(system->message_id))
        return status_new(arena, MQ__CODE__ILLEGAL_MESSAGE_ID,
                          "a message needs an id without control characters");
    if (!is_label(system->message_group) || system->message_group.len > SUBMISSION_GROUP_MAX_BYTES)
        return status_new(arena, MQ__CODE__ILLEGAL_MESSAGE_GROUP,
                          "a message group has at most %u bytes, is not blank and has no control characters",
                          SUBMISSION_GROUP_MAX_BYTES);
    if (!is_printable(system->trace_context) || !is_printable(system->born_host))
        return status_new(arena, MQ__CODE__BAD_REQUEST,
                          "trace_context and born_host must be UTF-8 without control characters");
    return system->lite_topic.len > 0 ? resource_lite_topic(arena, values_str(system->lite_topic)) : NULL;
}

static Mq__Status *check_numbers(struct arena *arena, const Mq__SystemProperties *system,
                                 const struct submission_rules *rules)
{
    int64_t delay_ms = values_timestamp_ms(system->delivery_timestamp) - rules->now_ms;
    if (system->delivery_timestamp && delay_ms > rules->delay_max_ms)
        return status_new(
            arena, MQ__CODE__ILLEGAL_DELIVERY_TIME,
            "a delay of %lld ms is over the limit of %lld ms (maxDelayTimeMills, timerMaxDelaySec)",
            (long long)delay_ms, (long long)rules->delay_max_ms);
    int64_t first_check_s = values_duration_ms(system->orphaned_transaction_recovery_duration) / 1000;
    if (first_check_s < 0 || first_check_s > SUBMISSION_FIRST_CHECK_MAX_S)
        return status_new(arena, MQ__CODE__BAD_REQUEST,
                          "a transaction's recovery duration is 0 to %d s, not %lld s",
                          SUBMISSION_FIRST_CHECK_MAX_S, (long long)first_check_s);
    if (system->has_priority_case && system->priority < 0)
        return status_new(arena, MQ__CODE__BAD_REQUEST, "priority %d is negative", system->priority);
    return NULL;
}

static Mq__Status *check_body(struct arena *arena, struct str body, int64_t max_bytes)
{
    if (body.len > (size_t)max_bytes)
        return status_new(arena, MQ__CODE__MESSAGE_BODY_TOO_LARGE,
                          "the body is over maxMessageSize (%lld bytes)", (long long)max_bytes);
    return body.len == 0 ? status_new(arena, MQ__CODE__MESSAGE_BODY_EMPTY, "the body is empty") : NULL;
}

static Mq__MessageType type_of(const Mq__SystemProperties *system)
{
    if (system->message_type == MQ__MESSAGE_TYPE__TRANSACTION)
        return MQ__MESSAGE_TYPE__TRANSACTION;
    if (system->delivery_timestamp)
        return MQ__MESSAGE_TYPE__DELAY;
    if (system->message_group.len > 0)
        return MQ__MESSAGE_TYPE__FIFO;
    if (system->has_priority_case)
        return MQ__MESSAGE_TYPE__PRIORITY;
    return system->lite_topic.len > 0 ? MQ__MESSAGE_TYPE__LITE : MQ__MESSAGE_TYPE__NORMAL;
}

/* ---- the stored properties ---- */

/* The stored form has no empty values. */
static void put(struct wr *out, struct str name, struct str value)
{
    if (value.len == 0)
        return;
    wr_bytes(out, name.p, name.len);
    wr_u8(out, 1);
    wr_bytes(out, value.p, value.len);
    wr_u8(out, 2);
}

static void put_number(struct wr *out, struct str name, int64_t value)
{
    char text[I64_TEXT_MAX];
    put(out, name, (struct str){text, i64_text(value, text)});
}

static void put_keys(struct wr *out, const Mq__SystemProperties *system)
{
    bool has_keys = false;
    for (size_t i = 0; i < system->n_keys; i++) {
        if (system->keys[i].len == 0)
            continue;
        struct str before = has_keys ? STR(" ") : STR(PROPERTY_KEYS "\1");
        wr_bytes(out, before.p, before.len);
        wr_bytes(out, system->keys[i].data, system->keys[i].len);
        has_keys = true;
    }
    if (has_keys)
        wr_u8(out, 2);
}

static void put_system(struct wr *out, const Mq__SystemProperties *system, struct str topic)
{
    put(out, STR(PROP_UNIQ_KEY), values_str(system->message_id));
    put(out, STR(PROPERTY_TAG), values_str(system->tag));
    put_keys(out, system);
    put(out, STR(PROP_SHARDING_KEY), values_str(system->message_group));
    put(out, STR(PROP_LITE_TOPIC), values_str(system->lite_topic));
    put(out, STR(PROPERTY_TRACE_CONTEXT), values_str(system->trace_context));
    put(out, STR(PROPERTY_BORN_HOST), values_str(system->born_host));
    if (system->has_priority_case)
        put_number(out, STR(PROP_PRIORITY), system->priority);
    if (system->delivery_timestamp) {
        int64_t deliver_ms = values_timestamp_ms(system->delivery_timestamp);
        put_number(out, STR(PROPERTY_DELIVER_MS), deliver_ms > 0 ? deliver_ms : 1);
    }
    if (system->message_type != MQ__MESSAGE_TYPE__TRANSACTION)
        return;
    put(out, STR(PROP_HALF), STR("true"));
    put(out, STR(PROP_PRODUCER_GROUP), topic);
    if (system->orphaned_transaction_recovery_duration)
        put_number(out, STR(PROPERTY_FIRST_CHECK_S),
                   values_duration_ms(system->orphaned_transaction_recovery_duration) / 1000);
}

static Mq__Status *write_properties(struct arena *arena, const Mq__Message *message, struct str topic,
                                    struct str *properties)
{
    char text[NEW_PROPERTIES_MAX];
    struct wr out = wr_of(text, sizeof text);
    put_system(&out, message->system_properties, topic);
    for (size_t i = 0; i < message->n_user_properties; i++)
        put(&out, values_str(message->user_properties[i]->key),
            values_str(message->user_properties[i]->value));
    if (out.full)
        return status_new(arena, MQ__CODE__MESSAGE_PROPERTIES_TOO_LARGE,
                          "system and user properties together are over %zu bytes", sizeof text);
    size_t len = (size_t)((char *)out.p - text);
    *properties = (struct str){arena_copy(arena, (struct str){text, len}), len};
    return NULL;
}

Mq__Status *submission_convert(struct arena *arena, const Mq__Message *message,
                               const struct submission_rules *rules, struct submission *out)
{
    const Mq__SystemProperties *system = message->system_properties;
    if (!system)
        return status_new(arena, MQ__CODE__ILLEGAL_MESSAGE_ID,
                          "the message has no system properties, and so no id");
    size_t bytes = 0;
    out->body = values_str(message->body);
    Mq__Status *failure = check_body(arena, out->body, rules->body_max_bytes);
    failure = failure ? failure : check_user_properties(arena, message, &bytes);
    failure = failure ? failure : check_labels(arena, system, &bytes);
    failure = failure ? failure : check_numbers(arena, system, rules);
    if (failure)
        return failure;
    if (bytes > SUBMISSION_PROPERTIES_MAX_BYTES)
        return status_new(arena, MQ__CODE__MESSAGE_PROPERTIES_TOO_LARGE,
                          "user properties, tag and keys have %zu bytes, over the limit of %u", bytes,
                          SUBMISSION_PROPERTIES_MAX_BYTES);
    out->type = type_of(system);
    out->born_ms = values_timestamp_ms(system->born_timestamp);
    if (out->born_ms <= 0)
        out->born_ms = rules->now_ms;
    return write_properties(arena, message, rules->topic, &out->properties);
}
