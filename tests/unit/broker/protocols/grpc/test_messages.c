/* test_messages.c - the limits of a gRPC send, the conversion of stored messages, and the settings of consumers. */
#include <stdlib.h>

#include "broker/protocols/grpc/client_settings.h"
#include "broker/protocols/grpc/core/delivery.h"
#include "broker/protocols/grpc/core/resource.h"
#include "broker/protocols/grpc/core/values.h"
#include "broker/protocols/grpc/submission.h"
#include "common/protocol/compress.h"
#include "tests/lib/check_run.h"

#define BODY_MAX 1000
#define NOW_MS   5000
#define DAY_MS   86400000

static struct arena arena;
static Mq__Message *message;
static Mq__SystemProperties *fields;
static struct submission submission;

static ProtobufCBinaryData text(const char *value)
{
    return (ProtobufCBinaryData){strlen(value), (uint8_t *)value};
}

static ProtobufCBinaryData letters(size_t count)
{
    return (ProtobufCBinaryData){count, memset(arena_new(&arena, count, 1), 'a', count)};
}

static void set_up(void)
{
    message = arena_message(&arena, &mq__message__descriptor);
    fields = message->system_properties = arena_message(&arena, &mq__system_properties__descriptor);
    message->user_properties = (Mq__Property **)arena_new(&arena, 200, sizeof(Mq__Property *));
    message->body = text("hello");
    fields->message_id = text("id");
}

static void tear_down(void)
{
    arena_release(&arena);
}

static Mq__Property *add_property(const char *name, ProtobufCBinaryData value)
{
    Mq__Property *property = arena_message(&arena, &mq__property__descriptor);
    property->key = text(name);
    property->value = value;
    message->user_properties[message->n_user_properties++] = property;
    return property;
}

/* Returns the status code of the send. */
static int submit(void)
{
    const struct submission_rules rules = {STR("orders"), BODY_MAX, NOW_MS, DAY_MS};
    const Mq__Status *failure = submission_convert(&arena, message, &rules, &submission);
    return failure ? (int)failure->code : 20000;
}

static int submit_with(ProtobufCBinaryData *field, ProtobufCBinaryData value)
{
    ProtobufCBinaryData before = *field;
    *field = value;
    int code = submit();
    *field = before;
    return code;
}

static const char *string(ProtobufCBinaryData bytes)
{
    return arena_copy(&arena, values_str(bytes));
}

/* Returns `len` letters, compressed. */
static struct stored compressed(const char *method, size_t len)
{
    struct stored stored = {.topic = STR("orders")};
    uint8_t *bytes;
    ck_assert_int_eq(body_deflate(method, letters(len).data, len, &bytes, &stored.body.len, &stored.sys_flag),
                     0);
    stored.body.p = arena_copy(&arena, (struct str){(const char *)bytes, stored.body.len});
    free(bytes);
    return stored;
}

START_TEST(test_a_body_is_limited)
{
    ck_assert_int_eq(submit_with(&message->body, letters(0)), 41302);
    ck_assert_int_eq(submit_with(&message->body, letters(BODY_MAX)), 20000);
    ck_assert_int_eq(submit_with(&message->body, letters(BODY_MAX + 1)), 41301);
}
END_TEST

START_TEST(test_properties_are_limited_in_size_and_number)
{
    Mq__Property *property = add_property("p", letters(16383));
    ck_assert_int_eq(submit(), 20000);
    ck_assert_int_eq(submit_with(&fields->tag, text("t")), 43101);
    ck_assert_int_eq(submit_with(&fields->trace_context, letters(16000)), 43101);
    property->value = text("v");
    while (message->n_user_properties < 128)
        add_property("p", text("v"));
    ck_assert_int_eq(submit(), 20000);
    add_property("p", text("v"));
    ck_assert_int_eq(submit(), 43101);
}
END_TEST

START_TEST(test_no_text_can_carry_a_separator_or_invalid_utf8)
{
    ProtobufCBinaryData key = text("k");
    fields->keys = &key;
    fields->n_keys = 1;
    Mq__Property *property = add_property("p", text("v"));
    const struct {
        ProtobufCBinaryData *field;
        int code;
    } rows[] = {{&fields->tag, 40004},           {&key, 40005},
                {&fields->message_group, 40006}, {&property->key, 40007},
                {&property->value, 40007},       {&fields->message_id, 40009},
                {&fields->trace_context, 40000}, {&fields->born_host, 40000},
                {&fields->lite_topic, 40020}};
    const ProtobufCBinaryData wrong[] = {
        text("a\2TRAN_MSG\1true"), text("a\xFF"), text("a\xC2\x85"), {2, (uint8_t *)"a"}};
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        ck_assert_int_eq(submit_with(rows[i].field, text("fine")), 20000);
        for (size_t k = 0; k < sizeof wrong / sizeof wrong[0]; k++)
            ck_assert_int_eq(submit_with(rows[i].field, wrong[k]), rows[i].code);
    }
    ck_assert_int_eq(submit_with(&fields->tag, text("a|b")), 40004);
    ck_assert_int_eq(submit_with(&fields->message_id, text(" ")), 40009);
    ck_assert_int_eq(submit_with(&property->key, text("REAL_TOPIC")), 40007);
    ck_assert_int_eq(submit_with(&fields->message_group, letters(63)), 20000);
    ck_assert_int_eq(submit_with(&fields->message_group, letters(64)), 40006);
}
END_TEST

START_TEST(test_times_are_limited)
{
    fields->delivery_timestamp = values_timestamp(&arena, NOW_MS + DAY_MS);
    ck_assert_int_eq(submit(), 20000);
    ck_assert_int_eq(submission.type, MQ__MESSAGE_TYPE__DELAY);
    fields->delivery_timestamp = values_timestamp(&arena, NOW_MS + DAY_MS + 1);
    ck_assert_int_eq(submit(), 40012);
    fields->delivery_timestamp->seconds = INT64_MAX;
    ck_assert_int_eq(submit(), 40012);
    fields->delivery_timestamp = NULL;
    fields->orphaned_transaction_recovery_duration = values_duration(&arena, 3600000);
    ck_assert_int_eq(submit(), 20000);
    fields->orphaned_transaction_recovery_duration->seconds++;
    ck_assert_int_eq(submit(), 40000);
}
END_TEST

START_TEST(test_what_is_sent_is_delivered)
{
    static ProtobufCBinaryData keys[3];
    keys[0] = text("k1");
    keys[1] = text("");
    keys[2] = text("k2");
    fields->keys = keys;
    fields->n_keys = 3;
    fields->tag = text("red");
    fields->trace_context = text("00-1");
    fields->has_priority_case = MQ__SYSTEM_PROPERTIES__HAS_PRIORITY_PRIORITY;
    add_property("colour", text("gr\xC3\xBCn"));
    ck_assert_int_eq(submit(), 20000);
    const struct stored stored = {.topic = STR("orders"),
                                  .properties = submission.properties,
                                  .body = submission.body,
                                  .reconsume_times = 2};
    const Mq__Message *got = delivery_convert(&arena, &stored);
    const Mq__SystemProperties *system = got->system_properties;
    ck_assert_uint_eq(got->n_user_properties, 1);
    ck_assert_str_eq(string(got->user_properties[0]->value), "gr\xC3\xBCn");
    ck_assert_uint_eq(system->n_keys, 2);
    ck_assert_str_eq(string(system->keys[1]), "k2");
    ck_assert_str_eq(string(system->tag), "red");
    ck_assert_str_eq(string(system->trace_context), "00-1");
    ck_assert(system->has_priority_case && system->message_type == MQ__MESSAGE_TYPE__PRIORITY);
    ck_assert_int_eq(system->delivery_attempt, 3);
    ck_assert_str_eq(system->body_digest->checksum, "5D41402ABC4B2A76B9719D911017C592");
}
END_TEST

START_TEST(test_a_dead_letter_of_a_remoting_producer_is_delivered_as_utf8)
{
    const struct stored stored = {
        .topic = STR("%DLQ%billing"),
        .properties =
            STR("UNIQ_KEY\1id\2TAGS\1r\xFFz\2RETRY_TOPIC\1orders\2DELAY\1-1\2WAIT\1true\2own\1\xC3"),
        .body = STR("hello"),
        .damaged = true};
    const Mq__Message *got = delivery_convert(&arena, &stored);
    const Mq__SystemProperties *system = got->system_properties;
    ck_assert_str_eq(string(system->tag), "r\xEF\xBF\xBDz");
    ck_assert_uint_eq(got->n_user_properties, 1);
    ck_assert_str_eq(string(got->user_properties[0]->value), "\xEF\xBF\xBD");
    ck_assert_str_eq(system->dead_letter_queue->topic, "orders");
    ck_assert_str_eq(system->dead_letter_queue->message_id, "id");
    ck_assert_int_eq(system->message_type, MQ__MESSAGE_TYPE__NORMAL);
    ck_assert_str_ne(system->body_digest->checksum, "5D41402ABC4B2A76B9719D911017C592");
}
END_TEST

START_TEST(test_stored_bodies_are_decompressed_within_a_limit)
{
    const char *const methods[] = {"ZLIB", "LZ4", "ZSTD"};
    for (size_t i = 0; i < sizeof methods / sizeof methods[0]; i++) {
        struct stored stored = compressed(methods[i], 5000);
        const Mq__Message *got = delivery_convert(&arena, &stored);
        ck_assert(str_eq(values_str(got->body), values_str(letters(5000))));
        ck_assert_int_eq(got->system_properties->body_encoding, MQ__ENCODING__IDENTITY);
    }
    struct stored stored = compressed("LZ4", DELIVERY_BODY_MAX + 1);
    const Mq__Message *got = delivery_convert(&arena, &stored);
    ck_assert(str_eq(values_str(got->body), stored.body));
    ck_assert_int_eq(got->system_properties->body_encoding, MQ__ENCODING__GZIP);
}
END_TEST

static const Mq__RetryPolicy *policy_for(Mq__Language language, const char *config)
{
    Mq__Settings *settings = arena_message(&arena, &mq__settings__descriptor);
    settings->subscription = arena_message(&arena, &mq__subscription__descriptor);
    settings->user_agent = arena_message(&arena, &mq__ua__descriptor);
    settings->user_agent->language = language;
    client_settings_for_consumer(&arena, settings, str_of(config));
    ck_assert(settings->subscription->lite_subscription_quota > 0 &&
              settings->subscription->max_lite_topic_size > 0);
    return settings->backoff_policy;
}

START_TEST(test_each_sdk_gets_a_retry_policy_that_it_understands)
{
    const char *config = "{\"retryMaxTimes\":3,\"groupRetryPolicy\":{\"type\":\"EXPONENTIAL\","
                         "\"exponentialRetryPolicy\":{\"initial\":500,\"max\":4000,\"multiplier\":3}}}";
    const Mq__RetryPolicy *policy = policy_for(MQ__LANGUAGE__JAVA, config);
    ck_assert(policy->strategy_case == MQ__RETRY_POLICY__STRATEGY_EXPONENTIAL_BACKOFF &&
              policy->max_attempts == 4);
    ck_assert_int_eq(values_duration_ms(policy->exponential_backoff->initial), 500);

    policy = policy_for(MQ__LANGUAGE__PYTHON, config);
    ck_assert(policy->strategy_case == MQ__RETRY_POLICY__STRATEGY_CUSTOMIZED_BACKOFF);
    ck_assert_uint_eq(policy->customized_backoff->n_next, 3);
    for (size_t i = 0; i < 3; i++)
        ck_assert_int_eq(values_duration_ms(policy->customized_backoff->next[i]), 1000 << i);

    policy = policy_for(MQ__LANGUAGE__JAVA, "");
    ck_assert(policy->strategy_case == MQ__RETRY_POLICY__STRATEGY_CUSTOMIZED_BACKOFF &&
              policy->max_attempts == 17);
    ck_assert(policy_for(MQ__LANGUAGE__NODE_JS, "")->strategy_case ==
              MQ__RETRY_POLICY__STRATEGY_EXPONENTIAL_BACKOFF);
}
END_TEST

START_TEST(test_a_large_group_configuration_keeps_its_retry_limit)
{
    char config[20000] = "{\"retryMaxTimes\":3,\"unknown\":[0";
    size_t len = strlen(config);
    for (int i = 0; i < 9000; i++) {
        config[len++] = ',';
        config[len++] = '0';
    }
    config[len++] = ']';
    config[len] = '}';
    ck_assert_int_eq(policy_for(MQ__LANGUAGE__JAVA, config)->max_attempts, 4);
}
END_TEST

START_TEST(test_a_namespace_does_not_change_a_name)
{
    Mq__Resource resource = MQ__RESOURCE__INIT;
    resource.resource_namespace = "shop";
    resource.name = "Orders";
    struct str topic, group;
    ck_assert_ptr_null(resource_check_topic(&arena, &resource, &topic));
    ck_assert_ptr_null(resource_check_group(&arena, &resource, &group));
    ck_assert_str_eq(topic.p, "Orders");
    ck_assert_str_eq(group.p, "Orders");
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("messages");
    TCase *tc = add_case(suite, "messages", set_up, tear_down);
    tcase_add_test(tc, test_a_body_is_limited);
    tcase_add_test(tc, test_properties_are_limited_in_size_and_number);
    tcase_add_test(tc, test_no_text_can_carry_a_separator_or_invalid_utf8);
    tcase_add_test(tc, test_times_are_limited);
    tcase_add_test(tc, test_what_is_sent_is_delivered);
    tcase_add_test(tc, test_a_dead_letter_of_a_remoting_producer_is_delivered_as_utf8);
    tcase_add_test(tc, test_stored_bodies_are_decompressed_within_a_limit);
    tcase_add_test(tc, test_each_sdk_gets_a_retry_policy_that_it_understands);
    tcase_add_test(tc, test_a_large_group_configuration_keeps_its_retry_limit);
    tcase_add_test(tc, test_a_namespace_does_not_change_a_name);
    return run_suite(suite);
}
