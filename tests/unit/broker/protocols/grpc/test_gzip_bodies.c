/* Compressed sends are inflated over several turns, within maxMessageSize, and keep their client's order. */
#define RIG_MODULES MODULE_client_handlers
#include "common/runtime/job_queue.h"
#include "tests/unit/broker/protocols/grpc/gateway_rig.h"

static Mq__Message *compressed(size_t len)
{
    Mq__Message *message = new_message("");
    uint8_t *bytes;
    int32_t flag;
    ck_assert_int_eq(body_deflate("ZLIB", letters(len), len, &bytes, &message->body.len, &flag), 0);
    message->body.data = (uint8_t *)arena_copy(&memory, (struct str){(const char *)bytes, message->body.len});
    message->system_properties->body_encoding = MQ__ENCODING__GZIP;
    free(bytes);
    return message;
}

/* The loop gets no turn. */
static struct grpc_call *arrive(const struct sdk *sdk, Mq__Message *message)
{
    Mq__SendMessageRequest *request = NEW(send_message_request);
    request->messages = &message;
    request->n_messages = 1;
    struct grpc_call *call = open_call(sdk, "SendMessage");
    struct str bytes = packed(request);
    server.options.ops->on_message(call, (const uint8_t *)bytes.p, bytes.len);
    return call;
}

static void expect_sent(size_t len)
{
    struct str body = take(&to_pipeline, SEND_MESSAGE_V2)->cmd.body;
    ck_assert_uint_eq(body.len, len);
    ck_assert_mem_eq(body.p, letters(len), len);
}

START_TEST(test_a_turn_passes_on_one_large_body_and_only_its_client_waits)
{
    struct sdk other = new_sdk("other@1", APP_IP);
    arrive(&app, compressed(JOB_TURN_BYTES));
    arrive(&app, compressed(JOB_TURN_BYTES + 1));
    arrive(&app, new_message("a"));
    arrive(&other, new_message("aa"));
    expect_sent(2);
    static const size_t lengths[] = {JOB_TURN_BYTES, JOB_TURN_BYTES + 1, 1};
    for (size_t i = 0; i < COUNT(lengths); i++) {
        ck_assert_uint_eq(to_pipeline.count, 0);
        rig_until(to_pipeline.count > 0);
        expect_sent(lengths[i]);
    }
    arrive(&app, new_message("aaa"));
    expect_sent(3);
}
END_TEST

START_TEST(test_a_body_is_limited_after_inflating)
{
    rig.settings.max_message_bytes = 300000;
    start_send(&app, compressed(300000));
    expect_sent(300000);
    expect_code(start_send(&app, compressed(300001)), MESSAGE_BODY_TOO_LARGE);
    expect_code(start_send(&app, compressed(0)), MESSAGE_BODY_EMPTY);
    Mq__Message *corrupt = compressed(1000);
    corrupt->body.len--;
    expect_code(start_send(&app, corrupt), MESSAGE_CORRUPTED);
    ck_assert_uint_eq(to_pipeline.count, 0);
}
END_TEST

START_TEST(test_the_bodies_of_a_batch_share_the_limit)
{
    rig.settings.max_message_bytes = 300000;
    start_batch(&app, (Mq__Message *[]){new_message("a"), compressed(149000), compressed(149000)}, 3);
    ck_assert_uint_gt(take(&to_pipeline, SEND_BATCH_MESSAGE)->cmd.body.len, 298000);
    struct grpc_call *call = start_batch(&app, (Mq__Message *[]){compressed(150000), compressed(150001)}, 2);
    expect_code(call, MESSAGE_BODY_TOO_LARGE);
    ck_assert_str_eq(status_of(call)->message, "the batch is over maxMessageSize (300000 bytes)");
}
END_TEST

START_TEST(test_a_plain_body_counts_against_the_64_mib_of_a_connection)
{
    Mq__Message *message = compressed(4000000);
    struct sent *sent = NULL;
    for (int i = 0; i < 16; i++) {
        arrive(&app, message);
        rig_until(to_pipeline.count > 0);
        sent = take(&to_pipeline, SEND_MESSAGE_V2);
    }
    struct grpc_call *call = arrive(&app, message);
    rig_until(!call->is_open);
    expect_code(call, TOO_MANY_REQUESTS);
    ck_assert_str_eq(status_of(call)->message, "this connection's unfinished calls use too much memory");
    respond(sent, RC_SUCCESS);
    arrive(&app, message);
    rig_until(to_pipeline.count > 0);
    expect_sent(4000000);
}
END_TEST

START_TEST(test_a_send_whose_client_has_gone_is_dropped)
{
    struct grpc_call *call = arrive(&app, compressed(1000));
    grpc_call_finish(call, GRPC_CANCELLED, NULL);
    close_finished_calls();
    settle();
    ck_assert(to_pipeline.count == 0 && messaging_stats(messaging).calls == 0);
    arrive(&app, compressed(1000)); /* The shutdown asserts that no call is left. */
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("grpc/gzip_bodies");
    TCase *tc = add_case(suite, "gateway", open_gateway, close_gateway);
    tcase_add_test(tc, test_a_turn_passes_on_one_large_body_and_only_its_client_waits);
    tcase_add_test(tc, test_a_body_is_limited_after_inflating);
    tcase_add_test(tc, test_the_bodies_of_a_batch_share_the_limit);
    tcase_add_test(tc, test_a_plain_body_counts_against_the_64_mib_of_a_connection);
    tcase_add_test(tc, test_a_send_whose_client_has_gone_is_dropped);
    return run_suite(suite);
}
