/* test_grpc_call.c - calls: their messages, metadata, deadlines, cancellation, flow control and malformed requests. */
#include "common/grpc/grpc_internal.h"
#include "common/grpc/grpc_wire.h"
#include "tests/unit/common/grpc/grpc_rig.h"

static struct client *client;

static void start(void)
{
    start_with_limits((struct grpc_limits){.message_max_bytes = 100000});
    client = connect_client();
    acknowledge_settings(client);
}

/* Whatever happened to a call, its connection must still work. */
static void finish(void)
{
    assert_served(client);
    close_client(client);
}

START_TEST(test_a_message_may_be_split_at_any_byte)
{
    static const char bytes[] = "\0\0\0\0\3abc";
    start();
    uint32_t stream = start_call(client, "/echo", NULL, NULL);
    for (size_t i = 0; i < 8; i++)
        write_frame(client, NGHTTP2_DATA, i == 7 ? NGHTTP2_FLAG_END_STREAM : 0, stream, bytes + i, 1);
    ck_assert_int_eq(await_status(client, stream), GRPC_OK);
    ck_assert_int_eq(response_of(client, stream)->http_status, 200);
    ck_assert(str_eq(buf_str(response_of(client, stream)->data.b), STR(bytes)));
    RUN_UNTIL(client, service.closes == 1);
    ck_assert_int_eq(service.status, GRPC_OK);
    ck_assert_int_eq(response_of(client, stream)->reset, NONE);
    finish();
}
END_TEST

START_TEST(test_a_stream_gets_headers_at_once_and_trailers_after_its_half_close)
{
    static const char two_messages[] = "\0\0\0\0\0\0\0\0\0\1x";
    start();
    uint32_t stream = start_call(client, "/stream", NULL, NULL);
    RUN_UNTIL(client, response_of(client, stream)->http_status == 200);
    for (size_t round = 1; round <= 2; round++) {
        write_frame(client, NGHTTP2_DATA, 0, stream, two_messages, 11);
        RUN_UNTIL(client, data_len(client, stream) == 11 * round);
    }
    ck_assert_uint_eq(service.messages, 4);
    ck_assert_int_eq(response_of(client, stream)->status, NONE);
    half_close(client, stream);
    ck_assert_int_eq(await_status(client, stream), GRPC_OK);
    finish();
}
END_TEST

START_TEST(test_an_early_status_has_its_text_and_stops_the_request)
{
    start();
    uint32_t stream = start_call(client, "/nothing", NULL, NULL);
    RUN_UNTIL(client, response_of(client, stream)->reset == NGHTTP2_NO_ERROR);
    ck_assert_int_eq(response_of(client, stream)->status, GRPC_UNIMPLEMENTED);
    ck_assert_str_eq(response_of(client, stream)->text, "100%25 unknown%0A");
    RUN_UNTIL(client, service.closes == 1);
    ck_assert_int_eq(service.status, GRPC_UNIMPLEMENTED);
    finish();
}
END_TEST

START_TEST(test_a_reset_cancels_the_call)
{
    start();
    uint32_t stream = start_call(client, "/hold", "x-client", "c1");
    RUN_UNTIL(client, service.call);
    ck_assert_str_eq(grpc_call_metadata(service.call, "x-client").p, "c1");
    ck_assert_ptr_null(grpc_call_metadata(service.call, "c1").p);
    ck_assert_uint_eq(grpc_call_deadline_ms(service.call), UINT64_MAX);
    ck_assert_uint_eq(grpc_server_stats(server).calls, 1);
    write_number(client, NGHTTP2_RST_STREAM, stream, NGHTTP2_CANCEL);
    RUN_UNTIL(client, service.closes == 1);
    ck_assert_int_eq(service.status, GRPC_CANCELLED);
    ck_assert_uint_eq(grpc_server_stats(server).calls, 0);
    finish();
}
END_TEST

START_TEST(test_a_deadline_ends_only_its_call)
{
    start();
    uint32_t patient = start_call(client, "/hold", "grpc-timeout", "99999999H");
    ck_assert_int_eq(await_status(client, start_call(client, "/hold", "grpc-timeout", "5m")),
                     GRPC_DEADLINE_EXCEEDED);
    RUN_UNTIL(client, service.closes == 1);
    ck_assert_int_eq(service.status, GRPC_DEADLINE_EXCEEDED);
    ck_assert_int_eq(response_of(client, patient)->status, NONE);
    finish();
}
END_TEST

/* They share a timer, which the call that ends first has set. */
START_TEST(test_each_call_of_a_connection_has_its_own_deadline)
{
    start();
    uint32_t hour = start_call(client, "/hold", "grpc-timeout", "1H");
    uint32_t later = start_call(client, "/hold", "grpc-timeout", "60m");
    uint32_t sooner = start_call(client, "/hold", "grpc-timeout", "30m");
    write_number(client, NGHTTP2_RST_STREAM, start_call(client, "/hold", "grpc-timeout", "10m"),
                 NGHTTP2_CANCEL);
    ck_assert_int_eq(await_status(client, sooner), GRPC_DEADLINE_EXCEEDED);
    ck_assert_int_eq(await_status(client, later), GRPC_DEADLINE_EXCEEDED);
    ck_assert_int_eq(await_status(client, start_call(client, "/hold", "grpc-timeout", "1m")),
                     GRPC_DEADLINE_EXCEEDED);
    ck_assert_int_eq(response_of(client, hour)->status, NONE);
    finish();
}
END_TEST

START_TEST(test_a_deadline_ends_a_response_that_has_no_window)
{
    start();
    write_frame(client, NGHTTP2_SETTINGS, 0, 0, "\0\4\0\0\0\0", 6);
    uint32_t stream = start_call(client, "/echo", "grpc-timeout", "50m");
    write_frame(client, NGHTTP2_DATA, NGHTTP2_FLAG_END_STREAM, stream, "\0\0\0\0\0", 5);
    ck_assert_int_eq(await_status(client, stream), GRPC_DEADLINE_EXCEEDED);
    ck_assert_uint_eq(data_len(client, stream), 0);
    write_frame(client, NGHTTP2_SETTINGS, 0, 0, "\0\4\0\0\xff\xff", 6);
    finish();
}
END_TEST

START_TEST(test_the_backlog_counts_each_waiting_message_once)
{
    static const uint8_t message[100];
    const size_t framed = 5 + sizeof message;
    start();
    write_frame(client, NGHTTP2_SETTINGS, 0, 0, "\0\4\0\0\0\0", 6); /* The client grants no window. */
    request(client, "/hold", 0);
    RUN_UNTIL(client, service.messages == 1);
    grpc_call_send(service.call, message, sizeof message);
    grpc_call_send(service.call, message, sizeof message);
    ck_assert_uint_eq(service.call->connection->queued_bytes,
                      threads ? 2 * (GRPC_PREFIX_BYTES + sizeof message) : 0);
    RUN_UNTIL(client, grpc_call_backlog(service.call) == 2 * framed);
    ck_assert_uint_eq(service.call->connection->queued_bytes, 0);

    request(client, "/hold", 0);
    RUN_UNTIL(client, service.messages == 2);
    grpc_call_respond(service.call, message, sizeof message);
    RUN_UNTIL(client, grpc_call_backlog(service.call) == framed);
    close_client(client);
}
END_TEST

/* A network thread has passed the message on when it acknowledges the ping. */
START_TEST(test_no_message_arrives_after_the_handler_has_finished)
{
    start();
    uint32_t stream = start_call(client, "/stream", NULL, NULL);
    RUN_UNTIL(client, service.call);
    send_part(client, stream, 1, 1);
    write_frame(client, NGHTTP2_PING, 0, 0, "12345678", 8);
    while (threads && client->ping_acks == 0)
        read_frames(client);
    grpc_call_finish(service.call, GRPC_ABORTED, NULL);
    ck_assert_int_eq(await_status(client, stream), GRPC_ABORTED);
    RUN_UNTIL(client, service.closes == 1);
    ck_assert_uint_eq(service.messages, 0);
    finish();
}
END_TEST

START_TEST(test_a_response_obeys_flow_control)
{
    static const uint8_t message[WINDOW];
    start();
    uint32_t stream = request(client, "/hold", 0);
    RUN_UNTIL(client, service.messages == 1);
    grpc_call_send(service.call, message, sizeof message);
    grpc_call_send(service.call, message, 10);
    grpc_call_finish(service.call, GRPC_OK, NULL);
    grpc_call_send(service.call, message, 10); /* A finished call ignores this. */
    RUN_UNTIL(client, data_len(client, stream) == WINDOW);
    RUN_UNTIL(client, grpc_call_backlog(service.call) == 20);
    ck_assert_int_eq(response_of(client, stream)->status, NONE);
    write_number(client, NGHTTP2_WINDOW_UPDATE, 0, 1000);
    write_number(client, NGHTTP2_WINDOW_UPDATE, stream, 20); /* The trailers need no window. */
    ck_assert_int_eq(await_status(client, stream), GRPC_OK);
    ck_assert_uint_eq(data_len(client, stream), WINDOW + 20);
    finish();
}
END_TEST

START_TEST(test_both_sides_of_the_message_limit)
{
    start();
    request(client, "/hold", 100000);
    RUN_UNTIL(client, service.messages == 1);
    uint32_t stream = start_call(client, "/hold", NULL, NULL);
    send_part(client, stream, 100001, 0);
    ck_assert_int_eq(await_status(client, stream), GRPC_RESOURCE_EXHAUSTED);
    ck_assert_str_eq(response_of(client, stream)->text, "a message has 100001 bytes; the limit is 100000");
    finish();
}
END_TEST

static const struct {
    const char *header, *value, *body;
    size_t body_len;
    int http_status, status;
    const char *cause;
} malformed[] = {
    {":method", "PUT", "\0\0\0\0\0", 5, 405, GRPC_INTERNAL, "POST"},
    {"content-type", "text/plain", "\0\0\0\0\0", 5, 415, GRPC_INTERNAL, "content-type"},
    {"grpc-timeout", "5", "\0\0\0\0\0", 5, 200, GRPC_INTERNAL, "grpc-timeout"},
    {"grpc-encoding", "gzip", "\1\0\0\0\0", 5, 200, GRPC_UNIMPLEMENTED, "compressed"},
    {NULL, NULL, "\2\0\0\0\0", 5, 200, GRPC_INTERNAL, "flag 2"},
    {NULL, NULL, "", 0, 200, GRPC_INTERNAL, "none was sent"},
    {NULL, NULL, "\0\0", 2, 200, GRPC_INTERNAL, "middle"},
    {NULL, NULL, "\0\0\0\0\2x", 6, 200, GRPC_INTERNAL, "middle"},
    {NULL, NULL, "\0\0\0\0\0\0\0\0\0\0", 10, 200, GRPC_INTERNAL, "second"},
};

START_TEST(test_a_malformed_request_gets_its_cause_and_has_no_effect)
{
    start();
    uint32_t stream = start_call(client, "/echo", malformed[_i].header, malformed[_i].value);
    write_frame(client, NGHTTP2_DATA, NGHTTP2_FLAG_END_STREAM, stream, malformed[_i].body,
                malformed[_i].body_len);
    ck_assert_int_eq(await_status(client, stream), malformed[_i].status);
    ck_assert_int_eq(response_of(client, stream)->http_status, malformed[_i].http_status);
    ck_assert_ptr_nonnull(strstr(response_of(client, stream)->text, malformed[_i].cause));
    ck_assert_uint_eq(service.messages, 0);
    finish();
}
END_TEST

/* A few bytes of HPACK expand to much metadata: 0x90 stands for "accept-encoding: gzip, deflate". */
START_TEST(test_both_sides_of_the_metadata_limit)
{
    start();
    for (int copies = 500; copies <= 600; copies += 100) {
        uint8_t bytes[1024];
        struct wr block = wr_of(bytes, sizeof bytes);
        wr_bytes(&block, "\x83\x86", 2);
        put_header(&block, ":authority", "test");
        put_header(&block, ":path", "/nothing");
        put_header(&block, "content-type", "application/grpc");
        for (int i = 0; i < copies; i++)
            wr_u8(&block, 0x90);
        uint32_t stream = client->next_stream_id;
        client->next_stream_id += 2;
        write_frame(client, NGHTTP2_HEADERS, NGHTTP2_FLAG_END_HEADERS, stream, bytes,
                    (size_t)(block.p - bytes));
        ck_assert_int_eq(await_status(client, stream),
                         copies == 500 ? GRPC_UNIMPLEMENTED : GRPC_RESOURCE_EXHAUSTED);
    }
    finish();
}
END_TEST

START_TEST(test_timeouts_have_units_and_round_up)
{
    static const struct {
        const char *text;
        uint64_t ms;
    } good[] = {{"99999999H", 359999996400000},
                {"2M", 120000},
                {"3S", 3000},
                {"0m", 0},
                {"1001u", 2},
                {"1000000n", 1}};
    static const char *bad[] = {"", "S", "5", "5s", "-5S", "123456789m", "5 S"};
    uint64_t ms = 0;
    for (size_t i = 0; i < sizeof good / sizeof *good; i++) {
        ck_assert(grpc_parse_timeout(str_of(good[i].text), &ms));
        ck_assert_uint_eq(ms, good[i].ms);
    }
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++)
        ck_assert_msg(!grpc_parse_timeout(str_of(bad[i]), &ms), "%s", bad[i]);
}
END_TEST

START_TEST(test_a_long_status_text_is_cut_between_characters)
{
    char text[2000];
    for (size_t i = 0; i < sizeof text; i++)
        text[i] = "\xc3\xa9"[i % 2];
    char *encoded = grpc_encode_text((struct str){text, sizeof text});
    ck_assert_uint_eq(strlen(encoded), 1020);
    ck_assert_str_eq(encoded + 1014, "%C3%A9");
    free(encoded);
}
END_TEST

static struct buf *frame_each(const struct str *parts, size_t count)
{
    struct bld out = bld_of(100);
    for (size_t i = 0; i < count; i++) {
        grpc_put_prefix(bld_room(&out, GRPC_PREFIX_BYTES), (uint32_t)parts[i].len);
        bld_str(&out, parts[i]);
    }
    return bld_take(&out);
}

START_TEST(test_parts_are_encoded_in_order_unless_their_estimate_exceeds_a_limit)
{
    const struct str parts[] = {STR("ab"), STR(""), STR("c")};
    const struct str expected = _i == 0 ? STR("\0\0\0\0\2ab\0\0\0\0\0\0\0\0\0\1c\0\0\0\0\1z") : STR("");
    start();
    uint32_t stream = start_call(client, "/hold", NULL, NULL);
    write_frame(client, NGHTTP2_DATA, NGHTTP2_FLAG_END_STREAM, stream, "\0\0\0\0\0", 5);
    RUN_UNTIL(client, service.messages == 1);
    grpc_call_send_parts(service.call, frame_each, parts, 3, _i == 0 ? 18 : 65u << 20);
    grpc_call_respond(service.call, "z", 1);
    ck_assert_int_eq(await_status(client, stream), _i == 0 ? GRPC_OK : GRPC_RESOURCE_EXHAUSTED);
    ck_assert(str_eq(buf_str(response_of(client, stream)->data.b), expected));
    finish();
}
END_TEST

static void add_tests(TCase *tc)
{
    tcase_add_test(tc, test_a_message_may_be_split_at_any_byte);
    tcase_add_test(tc, test_a_stream_gets_headers_at_once_and_trailers_after_its_half_close);
    tcase_add_test(tc, test_an_early_status_has_its_text_and_stops_the_request);
    tcase_add_test(tc, test_a_reset_cancels_the_call);
    tcase_add_test(tc, test_a_deadline_ends_only_its_call);
    tcase_add_test(tc, test_each_call_of_a_connection_has_its_own_deadline);
    tcase_add_test(tc, test_a_deadline_ends_a_response_that_has_no_window);
    tcase_add_test(tc, test_the_backlog_counts_each_waiting_message_once);
    tcase_add_test(tc, test_no_message_arrives_after_the_handler_has_finished);
    tcase_add_test(tc, test_a_response_obeys_flow_control);
    tcase_add_loop_test(tc, test_parts_are_encoded_in_order_unless_their_estimate_exceeds_a_limit, 0, 2);
    tcase_add_test(tc, test_both_sides_of_the_message_limit);
    tcase_add_test(tc, test_both_sides_of_the_metadata_limit);
    tcase_add_test(tc, test_timeouts_have_units_and_round_up);
    tcase_add_test(tc, test_a_long_status_text_is_cut_between_characters);
    tcase_add_loop_test(tc, test_a_malformed_request_gets_its_cause_and_has_no_effect, 0,
                        sizeof malformed / sizeof *malformed);
}

int main(void)
{
    return run_tests("grpc_call", add_tests);
}
