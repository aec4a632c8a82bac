/* test_grpc_connection.c - connections: broken HTTP/2, floods, memory limits, pings, pauses and shutdown. */
#include "common/grpc/grpc_internal.h"
#include "tests/unit/common/grpc/grpc_rig.h"

#define FLOOD_FRAMES 10000

static void assert_another_client_is_served(void)
{
    struct client *client = connect_client();
    assert_served(client);
    close_client(client);
}

START_TEST(test_another_protocol_is_refused)
{
    start_with_limits((struct grpc_limits){0});
    struct client *client = connect_socket();
    ck_assert(write_all(client, "GET / HTTP/1.1\r\n\r\n", 18));
    RUN_UNTIL(client, client->closed);
    ck_assert_int_eq(client->goaway, NGHTTP2_PROTOCOL_ERROR);
    close_client(client);
    assert_another_client_is_served();
}
END_TEST

START_TEST(test_broken_http2_cancels_the_calls_of_its_connection)
{
    start_with_limits((struct grpc_limits){0});
    struct client *client = connect_client();
    start_call(client, "/stream", NULL, NULL);
    write_frame(client, NGHTTP2_HEADERS, NGHTTP2_FLAG_END_HEADERS, 3, "\xff\xff\xff\xff\xff\xff\xff", 7);
    RUN_UNTIL(client, client->closed && service.closes == 1);
    ck_assert_int_eq(client->goaway, NGHTTP2_COMPRESSION_ERROR);
    ck_assert_int_eq(service.status, GRPC_CANCELLED);
    close_client(client);
    assert_another_client_is_served();
}
END_TEST

enum { FLOOD_PINGS, FLOOD_SETTINGS, FLOOD_EMPTY_DATA, FLOOD_RESETS, FLOODS };

/* The client reads as it goes, so no queue fills, and only the budget can end the flood. */
START_TEST(test_a_flood_ends_its_connection)
{
    start_with_limits((struct grpc_limits){0});
    struct client *client = connect_client();
    uint32_t stream = start_call(client, "/stream", NULL, NULL);
    for (int i = 0; i < FLOOD_FRAMES && !client->closed; i++) {
        if (_i == FLOOD_PINGS)
            write_frame(client, NGHTTP2_PING, 0, 0, "12345678", 8);
        else if (_i == FLOOD_SETTINGS)
            write_frame(client, NGHTTP2_SETTINGS, 0, 0, NULL, 0);
        else if (_i == FLOOD_EMPTY_DATA)
            write_frame(client, NGHTTP2_DATA, 0, stream, NULL, 0);
        else
            write_number(client, NGHTTP2_RST_STREAM, start_call(client, "/hold", NULL, NULL), NGHTTP2_CANCEL);
        if (i % 200 == 0)
            run_once(client);
    }
    RUN_UNTIL(client, client->closed);
    ck_assert_int_eq(client->goaway, NGHTTP2_ENHANCE_YOUR_CALM);
    close_client(client);
    assert_another_client_is_served();
}
END_TEST

START_TEST(test_a_ping_for_each_response_is_no_flood)
{
    start_with_limits((struct grpc_limits){0});
    struct client *client = connect_client();
    uint32_t stream = start_call(client, "/stream", NULL, NULL);
    for (uint32_t pings = 1; pings <= 5000; pings++) {
        write_frame(client, NGHTTP2_PING, 0, 0, "12345678", 8);
        if (service.call)
            grpc_call_send(service.call, NULL, 0);
        if (pings % 200 == 0)
            RUN_UNTIL(client, client->ping_acks == pings);
    }
    ck_assert_int_eq(response_of(client, stream)->status, NONE);
    assert_served(client);
    close_client(client);
}
END_TEST

START_TEST(test_calls_beyond_the_limit_are_refused)
{
    start_with_limits((struct grpc_limits){.calls_max = 2});
    struct client *client = connect_client();
    uint32_t first = request(client, "/hold", 0);
    request(client, "/hold", 0);
    uint32_t third = start_call(client, "/hold", NULL, NULL);
    RUN_UNTIL(client, response_of(client, third)->reset == NGHTTP2_REFUSED_STREAM);
    RUN_UNTIL(client, service.calls == 2);
    write_number(client, NGHTTP2_RST_STREAM, first, NGHTTP2_CANCEL);
    assert_served(client);
    ck_assert_uint_eq(service.calls, 3);
    close_client(client);
}
END_TEST

/* nghttp2 1.68 has a limit on such frames. */
START_TEST(test_the_rest_of_a_refused_request_is_no_flood)
{
    start_with_limits((struct grpc_limits){0});
    struct client *client = connect_client();
    uint32_t stream = start_call(client, "/unknown", NULL, NULL);
    RUN_UNTIL(client, response_of(client, stream)->reset == NGHTTP2_NO_ERROR);
    for (int i = 0; i < 2 * FLOOD_FRAMES; i++)
        write_frame(client, NGHTTP2_DATA, 0, stream, "x", 1);
    write_frame(client, NGHTTP2_PING, 0, 0, "12345678", 8);
    RUN_UNTIL(client, client->ping_acks == 1 || client->closed);
    ck_assert_int_eq(client->goaway, NONE);
    assert_served(client);
    close_client(client);
}
END_TEST

START_TEST(test_partial_requests_count_by_their_bytes_and_not_by_their_claims)
{
    start_with_limits((struct grpc_limits){.connection_max_bytes = 100000});
    struct client *client = connect_client();
    acknowledge_settings(client);
    uint32_t small = start_call(client, "/hold", NULL, NULL), large = start_call(client, "/hold", NULL, NULL);
    send_part(client, small, 4 << 20, 1000);
    send_part(client, large, 4 << 20, 100000);
    ck_assert_int_eq(await_status(client, large), GRPC_RESOURCE_EXHAUSTED);
    assert_served(client);
    ck_assert_int_eq(response_of(client, small)->status, NONE);
    close_client(client);
}
END_TEST

START_TEST(test_beyond_the_total_only_a_large_holder_is_refused)
{
    start_with_limits((struct grpc_limits){.all_max_bytes = 100000});
    struct client *large = connect_client(), *small = connect_client();
    acknowledge_settings(large);
    send_part(large, start_call(large, "/hold", NULL, NULL), 96500, 96499);
    /* The buffer has its full size when half has arrived. A part that came during the small call would be refused. */
    write_frame(large, NGHTTP2_PING, 0, 0, "12345678", 8);
    RUN_UNTIL(large, large->ping_acks == 1);
    ck_assert_uint_gt(grpc_server_stats(server).held_bytes, 98000);
    assert_served(small);
    ck_assert_int_eq(await_status(large, request(large, "/echo", 3)), GRPC_RESOURCE_EXHAUSTED);
    close_client(large);
    close_client(small);
}
END_TEST

START_TEST(test_the_responses_of_one_turn_stay_within_the_total)
{
    static const uint8_t message[1 << 20];
    enum { CLIENTS = 12, FITTING = 4 };
    start_with_limits((struct grpc_limits){.all_max_bytes = FITTING * sizeof message + 100000});
    struct client *clients[CLIENTS];
    struct grpc_call *calls[CLIENTS];
    for (uint32_t i = 0; i < CLIENTS; i++) {
        clients[i] = connect_client();
        start_call(clients[i], "/stream", NULL, NULL);
        RUN_UNTIL(clients[i], service.calls == i + 1);
        calls[i] = service.call;
    }
    for (uint32_t i = 0; i < CLIENTS; i++) {
        grpc_call_send(calls[i], message, sizeof message);
        ck_assert(grpc_call_is_open(calls[i]) == (i < FITTING));
    }
    RUN_UNTIL(NULL, service.closes == CLIENTS - FITTING && grpc_call_backlog(calls[FITTING - 1]) > 0);
    ck_assert_int_eq(service.status, GRPC_RESOURCE_EXHAUSTED);
    ck_assert_uint_eq(service.disconnects, 0);
    for (uint32_t i = 0; i < CLIENTS; i++)
        close_client(clients[i]);
    RUN_UNTIL(NULL, grpc_server_stats(server).held_bytes == 0);
}
END_TEST

/* The first client grants no more window. The second grants a huge one, and leaves the bytes in the socket. */
START_TEST(test_a_client_that_never_reads_stays_within_its_limit)
{
    static const uint8_t message[100000];
    enum { LIMIT_BYTES = 1 << 20 };
    start_with_limits((struct grpc_limits){.connection_max_bytes = LIMIT_BYTES});
    struct client *client = connect_client();
    uint32_t stream = start_call(client, "/stream", NULL, NULL);
    if (_i == 1) {
        write_number(client, NGHTTP2_WINDOW_UPDATE, 0, 1 << 30);
        write_number(client, NGHTTP2_WINDOW_UPDATE, stream, 1 << 30);
    }
    RUN_UNTIL(NULL, service.call);
    for (int i = 0; i < 1000 && service.call && grpc_call_is_open(service.call); i++) {
        grpc_call_send(service.call, message, sizeof message);
        ck_assert_uint_le(grpc_call_backlog(service.call) + conn_waiting_bytes(grpc_call_conn(service.call)),
                          LIMIT_BYTES);
        struct grpc_stats stats = grpc_server_stats(server);
        /* While a thread has taken a message and the loop has not heard so, both count it. */
        ck_assert_uint_le(threads ? stats.held_bytes - service.call->connection->queued_bytes
                                  : stats.held_bytes + stats.unsent_bytes,
                          LIMIT_BYTES + 1024);
        loop_turn(loop, 0);
    }
    RUN_UNTIL(NULL, service.closes == 1);
    ck_assert_int_eq(service.status, GRPC_RESOURCE_EXHAUSTED);
    assert_another_client_is_served();
    ck_assert_int_eq(await_status(client, stream), GRPC_RESOURCE_EXHAUSTED);
    close_client(client);
}
END_TEST

/* A network thread reports the backlog, and that the bytes have left its queue. Between the two they count twice. */
START_TEST(test_a_burst_within_the_limit_counts_once)
{
    static const uint8_t message[100000];
    enum { LIMIT_BYTES = 1 << 20, BURST = 9 };
    start_with_limits((struct grpc_limits){.connection_max_bytes = LIMIT_BYTES});
    struct client *client = connect_client();
    start_call(client, "/stream", NULL, NULL);
    RUN_UNTIL(NULL, service.call);
    for (int i = 0; i < BURST; i++)
        grpc_call_send(service.call, message, sizeof message);
    while (grpc_call_backlog(service.call) < (BURST - 1) * sizeof message)
        loop_turn(loop, 0);
    grpc_call_send(service.call, message, sizeof message);
    ck_assert(grpc_call_is_open(service.call));
    close_client(client);
}
END_TEST

START_TEST(test_a_client_is_dropped_when_it_stops_answering_pings)
{
    /* A network thread's timer runs on while this thread, which answers the pings, waits for a processor. */
    start_with_limits((struct grpc_limits){.ping_ms = threads ? 1000 : 20});
    struct client *client = connect_client();
    start_call(client, "/stream", NULL, NULL);
    RUN_UNTIL(client, client->pings == 3);
    ck_assert_uint_eq(service.closes, 0);
    client->ignores_pings = true;
    RUN_UNTIL(client, client->closed && service.disconnects == 1);
    ck_assert_uint_eq(client->pings, 4);
    ck_assert_int_eq(service.status, GRPC_CANCELLED);
    close_client(client);
}
END_TEST

/* A packed session is woken by the client's bytes, by the service, and by its own end. */
START_TEST(test_an_idle_session_is_packed_and_works_on)
{
    threads = NULL; /* The test looks into the session. */
    start_with_limits((struct grpc_limits){0});
    struct client *client = connect_client();
    assert_served(client);
    uint32_t stream = start_call(client, "/stream", NULL, NULL);
    RUN_UNTIL(client, service.calls == 2);
    const struct grpc_arena *arena = &service.call->connection->arena;
    RUN_UNTIL(client, arena->packed);
    ck_assert_uint_lt(arena->packed_bytes * 4, arena->used_bytes);
    grpc_call_send(service.call, "x", 1);
    RUN_UNTIL(client, data_len(client, stream) == 6 && arena->packed);
    assert_served(client);
    RUN_UNTIL(client, arena->packed);
    close_client(client);
}
END_TEST

START_TEST(test_a_session_that_is_soon_used_again_is_packed_later)
{
    threads = NULL;
    start_with_limits((struct grpc_limits){0});
    struct client *client = connect_client();
    start_call(client, "/stream", NULL, NULL);
    RUN_UNTIL(client, service.calls == 1);
    struct grpc_connection *connection = service.call->connection;
    uint32_t first_ms = connection->pack_after_ms;
    RUN_UNTIL(client, connection->arena.packed);
    connection->pack_after_ms = first_ms;
    connection->packed_ms = UINT64_MAX / 2;
    grpc_call_send(service.call, "x", 1);
    ck_assert_uint_eq(connection->pack_after_ms, 2 * (uint64_t)first_ms);
    RUN_UNTIL(client, connection->arena.packed);
    connection->packed_ms -= 1000;
    grpc_call_send(service.call, "x", 1);
    ck_assert_uint_eq(connection->pack_after_ms, first_ms);
    close_client(client);
}
END_TEST

/* The socket's queue refers to the response only if the client cannot keep a part of it back. */
START_TEST(test_a_large_response_reaches_the_socket_in_parts)
{
    static uint8_t message[3 * GRPC_FLUSH_MAX_BYTES - GRPC_PREFIX_BYTES];
    for (size_t i = 0; i < sizeof message; i++)
        message[i] = (uint8_t)(i % 251);
    threads = NULL;
    start_with_limits((struct grpc_limits){0});
    struct client *client = connect_client();
    uint32_t stream = start_call(client, "/stream", NULL, NULL);
    write_number(client, NGHTTP2_WINDOW_UPDATE, 0, _i == 1 ? 2 * GRPC_FLUSH_MAX_BYTES : 2 * sizeof message);
    write_number(client, NGHTTP2_WINDOW_UPDATE, stream,
                 _i == 2 ? 2 * GRPC_FLUSH_MAX_BYTES : 2 * sizeof message);
    write_frame(client, NGHTTP2_PING, 0, 0, "12345678", 8);
    RUN_UNTIL(client, client->ping_acks == 1);
    struct grpc_call *call = service.call;
    grpc_call_send(call, message, sizeof message);
    grpc_call_finish(call, GRPC_OK, NULL);
    ck_assert_uint_eq(grpc_call_backlog(call), 2 * (size_t)GRPC_FLUSH_MAX_BYTES);
    ck_assert_int_eq(call->output.parts[call->output.first].b->refs > 1, _i == 0);
    loop_turn(loop, 0);
    ck_assert_uint_eq(grpc_call_backlog(call), GRPC_FLUSH_MAX_BYTES);
    write_number(client, NGHTTP2_WINDOW_UPDATE, 0, sizeof message);
    write_number(client, NGHTTP2_WINDOW_UPDATE, stream, sizeof message);
    ck_assert_int_eq(await_status(client, stream), GRPC_OK);
    ck_assert_uint_eq(data_len(client, stream), GRPC_PREFIX_BYTES + sizeof message);
    ck_assert_mem_eq(response_of(client, stream)->data.b->data + GRPC_PREFIX_BYTES, message, sizeof message);
    close_client(client);
}
END_TEST

START_TEST(test_draining_finishes_open_calls_and_takes_no_new_ones)
{
    start_with_limits((struct grpc_limits){0});
    struct client *client = connect_client();
    uint32_t stream = start_call(client, "/stream", NULL, NULL);
    RUN_UNTIL(client, service.call);
    grpc_server_drain(server);
    RUN_UNTIL(client, client->goaway == NGHTTP2_NO_ERROR && client->last_stream == stream);
    start_call(client, "/hold", NULL, NULL);
    send_part(client, stream, 1, 1);
    half_close(client, stream);
    RUN_UNTIL(client, client->closed);
    ck_assert_int_eq(response_of(client, stream)->status, GRPC_OK);
    ck_assert_uint_eq(data_len(client, stream), 6);
    ck_assert_uint_eq(service.calls, 1);
    close_client(client);
}
END_TEST

START_TEST(test_a_call_that_crosses_the_shutdown_notice_is_served)
{
    start_with_limits((struct grpc_limits){.drain_ms = 3600000});
    struct client *client = connect_client();
    assert_served(client);
    RUN_UNTIL(client, service.closes == 1);
    grpc_server_drain(server);
    ck_assert_uint_eq(grpc_server_stats(server).draining, 1);
    uint32_t stream = start_call(client, "/stream", NULL, NULL);
    RUN_UNTIL(client, client->last_stream == stream);
    half_close(client, stream);
    RUN_UNTIL(client, client->closed && grpc_server_stats(server).draining == 0);
    ck_assert_int_eq(response_of(client, stream)->status, GRPC_OK);
    close_client(client);
}
END_TEST

START_TEST(test_draining_ends_without_the_clients_answer)
{
    start_with_limits((struct grpc_limits){.drain_ms = 10});
    struct client *client = connect_client();
    assert_served(client);
    client->ignores_pings = true;
    grpc_server_drain(server);
    RUN_UNTIL(client, client->closed);
    ck_assert(client->goaway == NGHTTP2_NO_ERROR && client->last_stream == 1 && client->pings == 1);
    close_client(client);
}
END_TEST

static bool was_open_at_close;

static void note_connection(const struct grpc_call *call)
{
    was_open_at_close = conn_is_open(grpc_call_conn(call));
}

/* The broker takes responses for lost only if a connection has broken. */
START_TEST(test_a_handler_can_tell_a_reset_from_a_broken_connection)
{
    start_with_limits((struct grpc_limits){0});
    struct client *client = connect_client();
    uint32_t stream = start_call(client, "/hold", NULL, NULL);
    RUN_UNTIL(client, service.call);
    service.before_close = note_connection;
    if (_i == 0)
        write_number(client, NGHTTP2_RST_STREAM, stream, NGHTTP2_CANCEL);
    else if (_i == 1)
        write_frame(client, NGHTTP2_HEADERS, NGHTTP2_FLAG_END_HEADERS, 3, "\xff\xff\xff\xff\xff\xff\xff", 7);
    else
        ck_assert_int_eq(shutdown(client->fd, SHUT_RDWR), 0);
    RUN_UNTIL(NULL, service.closes == 1);
    ck_assert_int_eq(service.status, GRPC_CANCELLED);
    ck_assert(was_open_at_close == (_i == 0));
    close_client(client);
}
END_TEST

/* A broker stops when the server has neither calls nor output. A call that GOAWAY has admitted must be among them. */
START_TEST(test_a_draining_server_is_busy_until_it_has_announced_its_calls)
{
    start_with_limits((struct grpc_limits){0});
    struct client *client = connect_client();
    assert_served(client);
    RUN_UNTIL(client, service.closes == 1);
    uint32_t stream = start_call(client, "/stream", NULL, NULL);
    while (threads && response_of(client, stream)->http_status == NONE)
        read_frames(client);
    grpc_server_drain(server);
    ck_assert_uint_eq(grpc_server_stats(server).draining, 1);
    RUN_UNTIL(client, client->last_stream == stream && grpc_server_stats(server).unsent_bytes == 0);
    ck_assert_uint_eq(grpc_server_stats(server).calls, 1);
    close_client(client);
}
END_TEST

START_TEST(test_freeing_the_server_closes_its_calls)
{
    start_with_limits((struct grpc_limits){0});
    struct client *client = connect_client();
    start_call(client, "/hold", "grpc-timeout", "1H");
    RUN_UNTIL(client, service.call);
    grpc_server_free(server);
    server = NULL;
    ck_assert_uint_eq(service.closes, 1);
    ck_assert_uint_eq(service.disconnects, 1);
    RUN_UNTIL(client, client->closed);
    close_client(client);
}
END_TEST

static void add_tests(TCase *tc)
{
    tcase_add_test(tc, test_another_protocol_is_refused);
    tcase_add_test(tc, test_broken_http2_cancels_the_calls_of_its_connection);
    tcase_add_test(tc, test_a_ping_for_each_response_is_no_flood);
    tcase_add_test(tc, test_calls_beyond_the_limit_are_refused);
    tcase_add_test(tc, test_the_rest_of_a_refused_request_is_no_flood);
    tcase_add_test(tc, test_partial_requests_count_by_their_bytes_and_not_by_their_claims);
    tcase_add_test(tc, test_beyond_the_total_only_a_large_holder_is_refused);
    tcase_add_test(tc, test_the_responses_of_one_turn_stay_within_the_total);
    tcase_add_test(tc, test_a_burst_within_the_limit_counts_once);
    tcase_add_test(tc, test_a_client_is_dropped_when_it_stops_answering_pings);
    tcase_add_test(tc, test_an_idle_session_is_packed_and_works_on);
    tcase_add_test(tc, test_a_session_that_is_soon_used_again_is_packed_later);
    tcase_add_loop_test(tc, test_a_large_response_reaches_the_socket_in_parts, 0, 3);
    tcase_add_test(tc, test_draining_finishes_open_calls_and_takes_no_new_ones);
    tcase_add_test(tc, test_a_call_that_crosses_the_shutdown_notice_is_served);
    tcase_add_test(tc, test_draining_ends_without_the_clients_answer);
    tcase_add_test(tc, test_a_draining_server_is_busy_until_it_has_announced_its_calls);
    tcase_add_loop_test(tc, test_a_handler_can_tell_a_reset_from_a_broken_connection, 0, 3);
    tcase_add_test(tc, test_freeing_the_server_closes_its_calls);
    tcase_add_loop_test(tc, test_a_flood_ends_its_connection, 0, FLOODS);
    tcase_add_loop_test(tc, test_a_client_that_never_reads_stays_within_its_limit, 0, 2);
}

int main(void)
{
    return run_tests("grpc_connection", add_tests);
}
