/*
 * fuzz_grpc_messages.c - message conversions, settings and credentials of gRPC over arbitrary bytes.
 *
 * Whatever is stored, the delivered message has only UTF-8 in its texts. Whatever a producer may send is delivered with
 * the same body, id, tag and message group. What send_wire.h and ack_wire.h do, protobuf-c does alike.
 */
#include <sys/param.h>

#include "broker/protocols/grpc/ack_wire.h"
#include "broker/protocols/grpc/client_settings.h"
#include "broker/protocols/grpc/core/credential.h"
#include "broker/protocols/grpc/core/delivery.h"
#include "broker/protocols/grpc/core/status.h"
#include "broker/protocols/grpc/core/values.h"
#include "broker/protocols/grpc/send_wire.h"
#include "broker/protocols/grpc/submission.h"
#include "common/base/cut.h"
#include "common/protocol/compress.h"

#define BODY_MAX_BYTES 65536

static void ensure_utf8(ProtobufCBinaryData text)
{
    ENSURE(values_is_utf8(values_str(text)));
}

static struct str encode(struct arena *arena, const ProtobufCMessage *message)
{
    size_t len = protobuf_c_message_get_packed_size(message);
    uint8_t *bytes = arena_new(arena, len, 1);
    ENSURE(protobuf_c_message_pack(message, bytes) == len);
    return (struct str){(const char *)bytes, len};
}

/* The bytes are the request, and then its only message. */
static void read_both_ways(struct arena *arena, struct str bytes)
{
    char *wrapped = arena_new(arena, bytes.len + 4, 1);
    put_le32(wrapped, 0x0A | (0x80 | (bytes.len & 0x7F)) << 8 | (0x80 | (bytes.len >> 7 & 0x7F)) << 16 |
                          (uint32_t)(bytes.len >> 14) << 24);
    copy_to((uint8_t *)wrapped + 4, bytes);
    const struct str requests[] = {bytes, {wrapped, bytes.len + 4}};
    for (size_t i = 0; i < 2; i++) {
        const Mq__SendMessageRequest *usual = send_wire_read_usual(arena, requests[i]);
        if (!usual)
            continue;
        const ProtobufCMessage *general =
            arena_unpack(arena, &mq__send_message_request__descriptor, requests[i]);
        ENSURE(general && str_eq(encode(arena, &usual->base), encode(arena, general)));
    }
}

/* The bytes are the request, and then the only entry behind a group and a topic. */
static void read_ack_both_ways(struct arena *arena, struct str bytes)
{
    uint8_t wrapped[256];
    struct str names = STR("\x0A\x03\x12\x01g\x12\x03\x12\x01T\x1A"), entry = {bytes.p, bytes.len % 128};
    uint8_t *length = copy_to(wrapped, names);
    *length = (uint8_t)entry.len;
    const struct str requests[] = {bytes,
                                   {(const char *)wrapped, (size_t)(copy_to(length + 1, entry) - wrapped)}};
    for (size_t i = 0; i < 2; i++) {
        const Mq__AckMessageRequest *usual = ack_wire_read_usual(arena, requests[i]);
        if (!usual)
            continue;
        const ProtobufCMessage *general =
            arena_unpack(arena, &mq__ack_message_request__descriptor, requests[i]);
        ENSURE(general && str_eq(encode(arena, &usual->base), encode(arena, general)));
    }
}

/* The bytes are an offset, and three strings that end with a NUL. */
static void write_both_ways(struct arena *arena, struct str bytes)
{
    struct rd left = rd_of(bytes.p, bytes.len);
    struct send_wire_entry entry = {.offset = rd_le64(&left)};
    bytes = rd_str(&left, rd_left(&left));
    entry.message_id = str_cut(&bytes, '\0');
    entry.transaction_id = str_cut(&bytes, '\0');
    entry.recall_handle = str_cut(&bytes, '\0');
    Mq__SendResultEntry result = MQ__SEND_RESULT_ENTRY__INIT, *results[] = {&result, &result};
    Mq__SendMessageResponse response = MQ__SEND_MESSAGE_RESPONSE__INIT;
    response.status = result.status = status_ok();
    response.entries = results;
    response.n_entries = 2;
    result.offset = (int64_t)entry.offset;
    result.message_id = arena_copy(arena, entry.message_id);
    result.transaction_id = arena_copy(arena, entry.transaction_id);
    result.recall_handle = arena_copy(arena, entry.recall_handle);
    ENSURE(str_eq(send_wire_write(arena, (struct send_wire_entry[]){entry, entry}, 2),
                  encode(arena, &response.base)));
}

static const Mq__Message *deliver(struct arena *arena, const struct stored *stored)
{
    const Mq__Message *message = delivery_convert(arena, stored);
    ENSURE(message);
    const Mq__SystemProperties *system = message->system_properties;
    const ProtobufCBinaryData texts[] = {system->tag,        system->message_id,    system->message_group,
                                         system->lite_topic, system->trace_context, system->born_host};
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++)
        ensure_utf8(texts[i]);
    for (size_t i = 0; i < system->n_keys; i++)
        ensure_utf8(system->keys[i]);
    for (size_t i = 0; i < message->n_user_properties; i++) {
        ensure_utf8(message->user_properties[i]->key);
        ensure_utf8(message->user_properties[i]->value);
    }
    ENSURE(values_is_utf8(str_of(message->topic->name)) && system->delivery_attempt >= 1);
    (void)encode(arena, &message->base);
    return message;
}

static void send_and_deliver(struct arena *arena, struct str bytes)
{
    const Mq__Message *sent = (const Mq__Message *)arena_unpack(arena, &mq__message__descriptor, bytes);
    if (!sent)
        return;
    const struct submission_rules rules = {STR("orders"), BODY_MAX_BYTES, 1, INT32_MAX};
    struct submission submission;
    const Mq__Status *failure = submission_convert(arena, sent, &rules, &submission);
    if (failure) {
        ENSURE(failure->code != MQ__CODE__OK && values_is_utf8(str_of(failure->message)));
        return;
    }
    const Mq__Message *got = deliver(
        arena,
        &(struct stored){.topic = rules.topic, .properties = submission.properties, .body = submission.body});
    const Mq__SystemProperties *before = sent->system_properties, *after = got->system_properties;
    ENSURE(got->body.len > 0 && got->body.len <= BODY_MAX_BYTES);
    ENSURE(str_eq(values_str(got->body), values_str(sent->body)));
    ENSURE(str_eq(values_str(after->message_id), values_str(before->message_id)));
    ENSURE(str_eq(values_str(after->tag), values_str(before->tag)));
    ENSURE(before->message_group.len == 0 ||
           str_eq(values_str(after->message_group), values_str(before->message_group)));
}

/* The bytes are a compression method, properties up to the first NUL, and a body. */
static void deliver_any(struct arena *arena, struct str bytes)
{
    struct rd left = rd_of(bytes.p, bytes.len);
    struct stored stored = {.sys_flag = rd_be16(&left) & (SYS_COMPRESSED | SYS_COMPRESSION_MASK)};
    stored.body = rd_str(&left, rd_left(&left));
    stored.topic = STR("%DLQ%\xFF");
    stored.properties = str_cut(&stored.body, '\0');
    stored.properties.len = MIN(stored.properties.len, MESSAGE_PROPERTIES_MAX);
    (void)deliver(arena, &stored);
}

static void complete_settings(struct arena *arena, struct str config)
{
    Mq__Settings *settings = arena_message(arena, &mq__settings__descriptor);
    settings->pub_sub_case = MQ__SETTINGS__PUB_SUB_SUBSCRIPTION;
    settings->subscription = arena_message(arena, &mq__subscription__descriptor);
    client_settings_for_consumer(arena, settings, config);
    ENSURE(settings->backoff_policy->max_attempts >= 1 &&
           settings->subscription->lite_subscription_quota >= 1);
    (void)encode(arena, &settings->base);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct str bytes = {(const char *)data, size};
    struct arena arena = {0};
    send_and_deliver(&arena, bytes);
    read_both_ways(&arena, bytes);
    read_ack_both_ways(&arena, bytes);
    write_both_ways(&arena, bytes);
    deliver_any(&arena, bytes);
    complete_settings(&arena, bytes);
    struct credential credential;
    credential_read(bytes, bytes, &credential);
    ENSURE(!strchr(credential.user, '/') && strlen(credential.date) <= CREDENTIAL_DATE_MAX);
    arena_release(&arena);
    return 0;
}
