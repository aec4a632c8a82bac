/* test_listener.c - accepting: limits on connections and their memory, a lack of descriptors, pause and close. */
#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <sys/resource.h>

#include "tests/unit/common/conn_rig.h"

START_TEST(test_port_in_use_is_named)
{
    struct listener *other = NULL;
    struct err err;
    uint16_t port = listener_port(listener);
    ck_assert_int_ne(listener_open(loop, "127.0.0.1", port, &ops, &limits, &server, &other, &err), 0);
    char expected[64];
    snprintf(expected, sizeof expected, "port %u is in use", port);
    ck_assert_ptr_nonnull(strstr(err.text, expected));
    /* The kernel chose it, so it is one of those lent to outgoing connections: the cure is named too. */
    ck_assert_ptr_nonnull(strstr(err.text, "ip_local_reserved_ports"));
    ck_assert_ptr_null(other);
}
END_TEST

/* Together they hold too much: the large ones pay, the small ones do not notice. */
START_TEST(test_connections_hold_no_more_than_allowed)
{
    enum { HOGS = 8, SMALL = 4, HALF = 300 * 1024 };
    struct conn_limits tight = limits;
    struct err err;
    int hogs[HOGS], small[SMALL];
    struct buf *half = frame_of(2 * HALF, 'h'), *whole = frame_of(100, 's');
    char answer[100];
    tight.all_max_bytes = 1u << 20;
    listener_close(listener);
    ck_assert_int_eq(listener_open(loop, "127.0.0.1", 0, &ops, &tight, &server, &listener, &err), 0);
    for (int i = 0; i < SMALL; i++)
        small[i] = raw_connect();
    for (int i = 0; i < HOGS; i++)
        hogs[i] = raw_connect();
    TURN_UNTIL(server.opens == HOGS + SMALL);
    for (int i = 0; i < HOGS; i++) {
        for (size_t at = 0; at < HALF; at += 50 * 1024) {
            (void)send(hogs[i], half->data + at, 50 * 1024, MSG_NOSIGNAL); /* it may have been cut off */
            for (int turn = 0; turn < 3; turn++)
                loop_turn(loop, 0);
        }
    }
    TURN_UNTIL(server.closes >= HOGS - 4);
    ck_assert_int_lt(server.closes, HOGS); /* those that fit stay */
    ck_assert_int_eq(server.why, ERR_BUSY);
    for (int i = 0; i < SMALL; i++) {
        raw_send(small[i], whole->data, whole->len);
        TURN_UNTIL(server.frames == (uint64_t)i + 1);
        loop_turn(loop, 0);
        ck_assert_int_eq(recv(small[i], answer, sizeof answer, MSG_WAITALL), 100);
    }
    for (int i = 0; i < SMALL; i++)
        close(small[i]);
    for (int i = 0; i < HOGS; i++)
        close(hogs[i]);
    TURN_UNTIL(server.closes == HOGS + SMALL);
    hogs[0] = raw_connect(); /* what the closed ones held is free again */
    for (size_t at = 0; at < 2 * HALF; at += 50 * 1024) {
        raw_send(hogs[0], half->data + at, 50 * 1024);
        loop_turn(loop, 0);
    }
    TURN_UNTIL(server.frames == SMALL + 1);
    close(hogs[0]);
    buf_unref(half);
    buf_unref(whole);
}
END_TEST

/* Reads what is there without waiting. */
static size_t drain(int fd)
{
    static char sink[256 * 1024];
    size_t sum = 0;
    for (ssize_t n; (n = recv(fd, sink, sizeof sink, MSG_DONTWAIT)) > 0;)
        sum += (size_t)n;
    return sum;
}

/* The limit is on what is held now. One connection stays half way through a frame all the time; others come and go,
 * and each of them alone sends and is sent many times the limit in its life. */
START_TEST(test_what_connections_held_is_free_again_while_others_stay)
{
    enum { ROUNDS = 30, PIECE = 40 * 1024, WHOLE = 300 * 1024 };
    struct conn_limits tight = limits;
    struct err err;
    struct buf *b = frame_of(WHOLE, 'h');
    tight.all_max_bytes = 1u << 20;
    listener_close(listener);
    ck_assert_int_eq(listener_open(loop, "127.0.0.1", 0, &ops, &tight, &server, &listener, &err), 0);
    int steady = raw_connect();
    raw_send(steady, b->data, 100);
    TURN_UNTIL(server.opens == 1 && listener->held_bytes > 0);
    uint64_t steady_holds = listener->held_bytes;
    int other = -1;
    for (int round = 0; round < ROUNDS; round++) {
        if (round % 10 == 0) {
            if (other >= 0)
                close(other);
            other = raw_connect();
        }
        for (size_t at = 0; at < WHOLE; at += PIECE) {
            raw_send(other, b->data + at, WHOLE - at < PIECE ? WHOLE - at : PIECE);
            loop_turn(loop, 0);
        }
        for (size_t echoed = 0; echoed < WHOLE; loop_turn(loop, 1))
            echoed += drain(other);
        ck_assert_uint_eq(server.frames, (uint64_t)round + 1);
        TURN_UNTIL(listener->held_bytes == steady_holds);
    }
    close(other);
    TURN_UNTIL(server.closes == ROUNDS / 10);
    ck_assert_int_eq(server.why, ERR_CLOSED); /* never cut off */
    ck_assert_uint_eq(listener->held_bytes, steady_holds);
    close(steady);
    TURN_UNTIL(listener_conns(listener) == 0);
    ck_assert_uint_eq(listener->held_bytes, 0);
    buf_unref(b);
}
END_TEST

START_TEST(test_connections_over_the_maximum_are_closed)
{
    struct listener *one;
    struct err err;
    struct conn_limits single = limits;
    single.conns_max = 1;
    ck_assert_int_eq(listener_open(loop, "127.0.0.1", 0, &ops, &single, &server, &one, &err), 0);
    struct listener *usual = listener;
    listener = one;
    int first = raw_connect();
    TURN_UNTIL(server.opens == 1);
    connect_client(&limits);
    TURN_UNTIL(client.closes == 1);
    ck_assert_int_eq(client.why, ERR_IO);
    ck_assert_int_eq(server.opens, 1);
    int surplus = raw_connect();
    char byte;
    TURN_UNTIL(poll(&(struct pollfd){.fd = surplus, .events = POLLIN}, 1, 0) == 1);
    ck_assert_msg(recv(surplus, &byte, 1, 0) == -1 && errno == ECONNRESET, "the refusal is not a reset");
    close(surplus);
    close(first);
    TURN_UNTIL(server.closes == 1);
    connect_client(&limits); /* room again */
    TURN_UNTIL(server.opens == 2);
    listener = usual;
    listener_close(one);
}
END_TEST

/* The maximum is on connections at a time, not on those of a life. */
START_TEST(test_many_connections_one_after_another)
{
    struct listener *two, *usual = listener;
    struct err err;
    struct conn_limits pair = limits;
    pair.conns_max = 2;
    ck_assert_int_eq(listener_open(loop, "127.0.0.1", 0, &ops, &pair, &server, &two, &err), 0);
    listener = two;
    int steady = raw_connect();
    TURN_UNTIL(server.opens == 1);
    for (int i = 1; i <= 200; i++) {
        int fd = raw_connect();
        TURN_UNTIL(server.opens == i + 1);
        ck_assert_uint_eq(listener_conns(two), 2);
        close(fd);
        TURN_UNTIL(server.closes == i);
    }
    ck_assert_uint_eq(listener_conns(two), 1);
    close(steady);
    TURN_UNTIL(server.closes == 201);
    listener = usual;
    listener_close(two);
}
END_TEST

START_TEST(test_accepting_rests_without_descriptors)
{
    enum { PEERS = 4 };
    int fds[PEERS];
    for (int i = 0; i < PEERS; i++)
        fds[i] = raw_connect();
    struct rlimit before;
    ck_assert_int_eq(getrlimit(RLIMIT_NOFILE, &before), 0);
    struct rlimit none = before;
    none.rlim_cur = 3;
    ck_assert_int_eq(setrlimit(RLIMIT_NOFILE, &none), 0);
    for (int i = 0; i < 3; i++)
        loop_turn(loop, 10);
    ck_assert_int_eq(server.opens, 0);
    ck_assert_int_eq(setrlimit(RLIMIT_NOFILE, &before), 0);
    TURN_UNTIL(server.opens == PEERS);
    for (int i = 0; i < PEERS; i++)
        close(fds[i]);
}
END_TEST

/* A listener that is closed while it rests leaves nothing in the loop: its timer would accept for freed memory. */
START_TEST(test_closed_while_accepting_rests)
{
    struct listener *resting, *usual = listener;
    struct err err;
    int events = event_base_get_num_events(loop_base(loop), EVENT_BASE_COUNT_ADDED);
    ck_assert_int_eq(listener_open(loop, "127.0.0.1", 0, &ops, &limits, &server, &resting, &err), 0);
    listener = resting;
    int fd = raw_connect();
    struct rlimit before;
    ck_assert_int_eq(getrlimit(RLIMIT_NOFILE, &before), 0);
    struct rlimit none = before;
    none.rlim_cur = 3;
    ck_assert_int_eq(setrlimit(RLIMIT_NOFILE, &none), 0);
    loop_turn(loop, 10);
    ck_assert_int_eq(setrlimit(RLIMIT_NOFILE, &before), 0);
    /* One more: the timer. */
    ck_assert_int_eq(event_base_get_num_events(loop_base(loop), EVENT_BASE_COUNT_ADDED), events + 1);
    if (_i == 1) { /* paused first, as a program does that is about to end: it would begin to accept again */
        listener_pause(resting);
        ck_assert_int_eq(event_base_get_num_events(loop_base(loop), EVENT_BASE_COUNT_ADDED), events);
    }
    listener_close(resting);
    ck_assert_int_eq(event_base_get_num_events(loop_base(loop), EVENT_BASE_COUNT_ADDED), events);
    listener = usual;
    close(fd);
}
END_TEST

START_TEST(test_listener_close_ends_its_connections)
{
    struct listener *other;
    struct err err;
    ck_assert_int_eq(listener_open(loop, NULL, 0, &ops, &limits, &server, &other, &err), 0);
    struct listener *usual = listener;
    listener = other;
    connect_client(&limits);
    TURN_UNTIL(server.opens == 1 && client.opens == 1);
    listener = usual;
    listener_close(other);
    ck_assert_int_eq(server.closes, 0);
    TURN_UNTIL(server.closes == 1 && client.closes == 1);
    ck_assert_int_eq(server.why, 0);
}
END_TEST

/* What the client asks too late is not taken, and it hears at once that there will be no answer. */
START_TEST(test_a_paused_listener_takes_nothing_more)
{
    struct conn *conn = connect_client(&limits);
    TURN_UNTIL(server.opens == 1);
    conn_pause(server.conn, true);
    listener_pause(listener);
    conn_pause(server.conn, false); /* whoever paused it knows nothing of the end */
    conn_write_buf(conn, frame_of(20, 'a'));
    int late = raw_connect();
    ck_assert_uint_eq(listener_waiting_bytes(listener), 0);
    conn_write_buf(server.conn, frame_of(30, 'b'));
    ck_assert_uint_eq(listener_waiting_bytes(listener), 30);
    TURN_UNTIL(client.frames == 1 && listener_waiting_bytes(listener) == 0);
    ck_assert_uint_eq(server.frames, 0);
    ck_assert_uint_eq(server.opens, 1);
    listener_close(listener);
    listener = NULL;
    TURN_UNTIL(client.closes == 1);
    ck_assert_int_eq(client.why, ERR_IO);
    char byte;
    ck_assert_int_le(recv(late, &byte, 1, 0), 0);
    close(late);
}
END_TEST

static void add_tests(TCase *tc)
{
    tcase_add_test(tc, test_port_in_use_is_named);
    tcase_add_test(tc, test_connections_hold_no_more_than_allowed);
    tcase_add_test(tc, test_what_connections_held_is_free_again_while_others_stay);
    tcase_add_test(tc, test_connections_over_the_maximum_are_closed);
    tcase_add_test(tc, test_many_connections_one_after_another);
    tcase_add_test(tc, test_listener_close_ends_its_connections);
    tcase_add_test(tc, test_a_paused_listener_takes_nothing_more);
}

static void add_threadless(TCase *tc)
{
    tcase_add_test(tc, test_accepting_rests_without_descriptors);
    tcase_add_loop_test(tc, test_closed_while_accepting_rests, 0, 2);
}

int main(void)
{
    return run_tests("listener", add_tests, add_threadless);
}
