/* test_conn.c - the life of a connection over real loopback sockets: opening, ends, deadlines, look-up by id. */
#include <stdio.h>

#include "tests/lib/paused_clock.h"
#include "tests/unit/common/conn_rig.h"
#include "tests/unit/common/net/local_port.h"

START_TEST(test_echo)
{
    struct conn *conn = connect_client(&limits);
    struct buf *b = frame_of(20, 'a');
    conn_write(conn, b->data, b->len); /* before it is open: kept */
    ck_assert_int_eq(client.opens, 0);
    TURN_UNTIL(client.frames == 1);
    ck_assert_int_eq(client.opens, 1);
    ck_assert_mem_eq(client.last, b->data, 20);
    char expected[32];
    snprintf(expected, sizeof expected, "127.0.0.1:%u", listener_port(listener));
    ck_assert_str_eq(conn_peer(conn), expected);
    ck_assert_uint_eq(addr_port(conn_peer_address(conn)), listener_port(listener));
    ck_assert_uint_eq(local_port(conn), htons(addr_port(conn_peer_address(server.conn))));
    ck_assert_uint_eq(listener_conns(listener), 1);
    conn_close(conn);
    ck_assert_int_eq(client.closes, 0);
    TURN_UNTIL(server.closes == 1 && client.closes == 1);
    ck_assert_int_eq(client.why, 0);
    ck_assert_int_eq(server.why, ERR_CLOSED);
    ck_assert_uint_eq(listener_conns(listener), 0);
    buf_unref(b);
}
END_TEST

START_TEST(test_name_is_resolved)
{
    struct conn *conn = conn_connect(loop, "localhost", listener_port(listener), &ops, &limits, &client);
    TURN_UNTIL(client.opens == 1);
    ck_assert_int_eq(strncmp(conn_peer(conn), "127.0.0.1:", 10), 0);
}
END_TEST

START_TEST(test_free_while_resolving)
{
    conn_connect(loop, "localhost", listener_port(listener), &ops, &limits, &client);
}
END_TEST

START_TEST(test_refused_connection_ends_with_io)
{
    struct listener *other;
    struct err err;
    ck_assert_int_eq(listener_open(loop, "127.0.0.1", 0, &ops, &limits, &server, &other, &err), 0);
    uint16_t port = listener_port(other);
    listener_close(other); /* now nobody listens there */
    conn_connect(loop, "127.0.0.1", port, &ops, &limits, &client);
    ck_assert_int_eq(client.closes, 0);
    TURN_UNTIL(client.closes == 1);
    ck_assert_int_eq(client.why, ERR_IO);
    ck_assert_str_eq(client.why_text, "Connection refused");
    ck_assert_int_eq(client.opens, 0);
}
END_TEST

/* The name has a part of more than 63 bytes, so no server is asked, which might be silent. */
START_TEST(test_unknown_name_says_so)
{
    conn_connect(loop, "xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx.invalid", 1, &ops,
                 &limits, &client);
    TURN_UNTIL(client.closes == 1);
    ck_assert_int_eq(client.why, ERR_IO);
    ck_assert_str_eq(client.why_text, "no address for this name");
}
END_TEST

START_TEST(test_connect_timeout)
{
    /* A listener with a full queue does not answer: the kernel drops the SYN. */
    int fd = socket(AF_INET, SOCK_STREAM, 0);
    struct sockaddr_in sin = {.sin_family = AF_INET};
    socklen_t len = sizeof sin;
    sin.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    ck_assert_int_eq(bind(fd, (struct sockaddr *)&sin, sizeof sin), 0);
    ck_assert_int_eq(listen(fd, 0), 0);
    ck_assert_int_eq(getsockname(fd, (struct sockaddr *)&sin, &len), 0);
    struct conn_limits hasty = limits;
    hasty.connect_ms = 200;
    enum { TRIES = 8 };
    for (int i = 0; i < TRIES; i++)
        conn_connect(loop, "127.0.0.1", ntohs(sin.sin_port), &ops, &hasty, &client);
    TURN_UNTIL(client.closes >= TRIES - 2); /* the first ones fit into the queue */
    ck_assert_int_eq(client.why, ERR_TIMEOUT);
    ck_assert_str_eq(client.why_text, "Connection timed out");
    close(fd);
}
END_TEST

START_TEST(test_reset_is_not_orderly)
{
    int fd = raw_connect();
    TURN_UNTIL(server.opens == 1);
    struct linger hard = {1, 0};
    ck_assert_int_eq(setsockopt(fd, SOL_SOCKET, SO_LINGER, &hard, sizeof hard), 0);
    close(fd);
    TURN_UNTIL(server.closes == 1);
    ck_assert_int_eq(server.why, ERR_IO);
    ck_assert_str_eq(server.why_text, "Connection reset by peer");
}
END_TEST

static void answer_and_close(struct conn *conn, const uint8_t *frame, size_t len)
{
    (void)frame, (void)len;
    conn_write_buf(conn, frame_of(3u << 20, 'e'));
    conn_close_after_write(conn);
    ck_assert(!conn_is_open(conn));
    conn_write_buf(conn, frame_of(20, 'f')); /* dropped */
}

START_TEST(test_close_after_write_delivers_first)
{
    server_hook = answer_and_close;
    struct conn *conn = connect_client(&limits);
    conn_write_buf(conn, frame_of(20, 'a'));
    conn_write_buf(conn, frame_of(2u << 20, 'b')); /* never looked at; must not turn the close into a reset */
    TURN_UNTIL(client.closes == 1 && server.closes == 1);
    ck_assert_uint_eq(server.frames, 1);
    ck_assert_uint_eq(client.frames, 1);
    ck_assert_uint_eq(client.last_len, 3u << 20);
    ck_assert_int_eq(client.why, ERR_CLOSED);
    ck_assert_int_eq(server.why, 0);
}
END_TEST

static void just_close(struct conn *conn, const uint8_t *frame, size_t len)
{
    (void)frame, (void)len;
    conn_close_after_write(conn);
    conn_close_after_write(conn);
}

START_TEST(test_close_after_write_of_nothing)
{
    server_hook = just_close;
    struct conn *conn = connect_client(&limits);
    conn_write_buf(conn, frame_of(20, 'a'));
    TURN_UNTIL(client.closes == 1 && server.closes == 1);
    ck_assert_int_eq(client.why, ERR_CLOSED);
    ck_assert_int_eq(server.why, 0);
}
END_TEST

START_TEST(test_close_after_write_before_open)
{
    struct conn *conn = connect_client(&limits);
    conn_write_buf(conn, frame_of(20, 'a'));
    conn_close_after_write(conn);
    TURN_UNTIL(client.closes == 1 && server.closes == 1);
    ck_assert_uint_eq(server.frames, 1);
    ck_assert_int_eq(client.why, 0);
}
END_TEST

static void close_at_once(struct conn *conn, const uint8_t *frame, size_t len)
{
    (void)frame, (void)len;
    conn_write(conn, "dropped", 7);
    conn_close(conn);
    conn_close(conn);
    ck_assert_int_eq(server.closes, 0);
}

START_TEST(test_no_frame_after_close)
{
    server_hook = close_at_once;
    struct conn *conn = connect_client(&limits);
    for (int i = 0; i < 5; i++)
        conn_write_buf(conn, frame_of(20, 'a'));
    TURN_UNTIL(server.closes == 1 && client.closes == 1);
    ck_assert_uint_eq(server.frames, 1);
    ck_assert_uint_eq(client.frames, 0);
}
END_TEST

START_TEST(test_idle_connection_is_closed)
{
    struct conn_limits idle = limits;
    idle.idle_ms = 50;
    connect_client(&idle);
    TURN_UNTIL(client.closes == 1);
    ck_assert_int_eq(client.opens, 1);
    ck_assert_int_eq(client.why, ERR_TIMEOUT);
    ck_assert_str_eq(client.why_text, err_text(ERR_TIMEOUT));
}
END_TEST

/* Reading and writing are signs of life, each for itself. The clock is moved by hand: `ms` ago this connection read and
 * wrote last, and now its timer goes off. */
static void silent_for(struct conn *conn, uint64_t read_ms, uint64_t write_ms)
{
    pause_clock();
    conn->last_read_ms = clock_mono_ms() - read_ms;
    conn->last_write_ms = clock_mono_ms() - write_ms;
    event_active(&conn->ev_timer, EV_TIMEOUT, 0);
    loop_turn(loop, 0);
    loop_turn(loop, 0);
    resume_clock();
}

START_TEST(test_signs_of_life)
{
    enum { IDLE_MS = 10000 };
    struct conn_limits idle = limits;
    idle.idle_ms = IDLE_MS;
    struct conn *conn = connect_client(&idle);
    TURN_UNTIL(client.opens == 1 && server.opens == 1);
    for (int period = 0; period < 3; period++) {
        silent_for(conn, 2 * IDLE_MS, IDLE_MS / 2);
        ck_assert_int_eq(client.closes, 0);
        silent_for(conn, IDLE_MS / 2, 2 * IDLE_MS);
        ck_assert_int_eq(client.closes, 0);
        uint64_t earlier_ms = clock_mono_ms() - IDLE_MS / 10;
        conn->last_write_ms = conn->last_read_ms = earlier_ms;
        server_echoes = false;
        conn_write_buf(conn, frame_of(20, 'a'));
        TURN_UNTIL(conn_waiting_bytes(conn) == 0);
        ck_assert_uint_gt(conn->last_write_ms, earlier_ms); /* written: alive */
        ck_assert_uint_eq(conn->last_read_ms, earlier_ms);
        conn_write_buf(server.conn, frame_of(20, 'b'));
        TURN_UNTIL(client.frames == (uint64_t)period + 1);
        ck_assert_uint_gt(conn_last_read_ms(conn), earlier_ms); /* read: alive */
    }
    silent_for(conn, IDLE_MS + 1, IDLE_MS + 1);
    TURN_UNTIL(client.closes == 1);
    ck_assert_int_eq(client.why, ERR_TIMEOUT);
}
END_TEST

/* Whatever a connection waits for when it ends: an event that stays behind would be for freed memory. */
START_TEST(test_an_ended_connection_leaves_nothing_in_the_loop)
{
    enum { JUST_OPEN, PAUSED, WRITING, CLOSING, STATES };
    int events = event_base_get_num_events(loop_base(loop), EVENT_BASE_COUNT_ADDED);
    struct buf *much = frame_of(16u << 20, 'm');
    for (int state = JUST_OPEN; state < STATES; state++) {
        server = (struct seen){0};
        int fd = raw_connect();
        TURN_UNTIL(server.opens == 1);
        if (state == PAUSED)
            conn_pause(server.conn, true);
        for (int i = 0; i < 3 && state >= WRITING; i++)
            conn_write_slice(server.conn, much, 0, much->len);
        loop_turn(loop, 0);
        ck_assert((conn_waiting_bytes(server.conn) > 0) == (state >= WRITING)); /* nobody reads */
        if (state == CLOSING)
            conn_close_after_write(server.conn);
        conn_close(server.conn);
        TURN_UNTIL(server.closes == 1);
        ck_assert_int_eq(event_base_get_num_events(loop_base(loop), EVENT_BASE_COUNT_ADDED), events);
        close(fd);
    }
    buf_unref(much);
}
END_TEST

START_TEST(test_ids_are_not_reused)
{
    connect_client(&limits);
    TURN_UNTIL(server.opens == 1 && client.opens == 1);
    uint64_t old = client.id;
    ck_assert_ptr_eq(conn_by_id(loop, old), client.conn);
    ck_assert_ptr_eq(conn_by_id(loop, server.id), server.conn);
    ck_assert_uint_ne(old, server.id);
    ck_assert_ptr_null(conn_by_id(loop, 0));
    ck_assert_ptr_null(conn_by_id(loop, UINT64_MAX));
    conn_close(client.conn);
    ck_assert_ptr_null(conn_by_id(loop, old));
    TURN_UNTIL(server.closes == 1 && client.closes == 1);
    connect_client(&limits);
    TURN_UNTIL(client.opens == 2);
    ck_assert_ptr_null(conn_by_id(loop, old));
    ck_assert_uint_ne(client.id, old);
}
END_TEST

/* Both ends on IPv6; and IPv4 clients of a listener for both kinds, which look like IPv4 clients of any other. */
START_TEST(test_ipv6)
{
    static const struct {
        const char *listen, *connect, *listener_peer, *client_peer;
    } rows[] = {{"::1", "::1", "[::1]:", "[::1]:"},
                {"::", "::1", "[::1]:", "[::1]:"},
                {"::", "127.0.0.1", "127.0.0.1:", "127.0.0.1:"}};
    struct err err;
    listener_close(listener);
    ck_assert_int_eq(listener_open(loop, rows[_i].listen, 0, &ops, &limits, &server, &listener, &err), 0);
    struct conn *conn = conn_connect(loop, rows[_i].connect, listener_port(listener), &ops, &limits, &client);
    server_echoes = true;
    conn_write_buf(conn, frame_of(20, 'a'));
    TURN_UNTIL(client.frames == 1);
    ck_assert_int_eq(strncmp(conn_peer(server.conn), rows[_i].listener_peer, strlen(rows[_i].listener_peer)),
                     0);
    ck_assert_int_eq(strncmp(conn_peer(conn), rows[_i].client_peer, strlen(rows[_i].client_peer)), 0);
    ck_assert_uint_eq(htons(addr_port(conn_peer_address(server.conn))), local_port(conn));
    ck_assert_uint_eq(addr_v4(conn_peer_address(server.conn)).sin_addr.s_addr,
                      _i == 2 ? htonl(INADDR_LOOPBACK) : 0);
}
END_TEST

static void add_tests(TCase *tc)
{
    tcase_add_test(tc, test_echo);
    tcase_add_test(tc, test_name_is_resolved);
    tcase_add_test(tc, test_free_while_resolving);
    tcase_add_test(tc, test_refused_connection_ends_with_io);
    tcase_add_test(tc, test_unknown_name_says_so);
    tcase_add_test(tc, test_connect_timeout);
    tcase_add_test(tc, test_reset_is_not_orderly);
    tcase_add_test(tc, test_close_after_write_delivers_first);
    tcase_add_test(tc, test_close_after_write_of_nothing);
    tcase_add_test(tc, test_close_after_write_before_open);
    tcase_add_test(tc, test_no_frame_after_close);
    tcase_add_test(tc, test_idle_connection_is_closed);
    tcase_add_test(tc, test_signs_of_life);
    tcase_add_test(tc, test_an_ended_connection_leaves_nothing_in_the_loop);
    tcase_add_test(tc, test_ids_are_not_reused);
    tcase_add_loop_test(tc, test_ipv6, 0, 3);
}

int main(void)
{
    return run_tests("conn", add_tests, NULL);
}
