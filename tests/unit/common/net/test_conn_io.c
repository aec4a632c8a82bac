/* test_conn_io.c - the bytes of a connection: frames both ways, their limits, slow and fast peers, pauses. */
#include <errno.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <sys/uio.h>

#include "tests/unit/common/conn_rig.h"

START_TEST(test_frames_in_any_chunks)
{
    struct bld all = bld_of(1u << 20);
    const uint32_t sizes[] = {8, 9, 100, 8, 5000, 70000, 8, 300000, 12};
    for (size_t i = 0; i < sizeof sizes / sizeof sizes[0]; i++) {
        struct buf *b = frame_of(sizes[i], (uint8_t)i);
        bld_bytes(&all, b->data, b->len);
        buf_unref(b);
    }
    struct buf *bytes = bld_take(&all);
    const size_t chunks[] = {1, 3, 4096, 4097, 65536, 1u << 20};
    server_echoes = false;
    for (size_t c = 0; c < sizeof chunks / sizeof chunks[0]; c++) {
        int fd = raw_connect();
        /* The smallest chunks only over the small frames: a turn per byte is slow. */
        size_t end = chunks[c] < 100 ? 8 + 9 + 100 + 8 + 600 : bytes->len;
        server.frames = server.bytes = 0;
        for (size_t at = 0; at < end; at += chunks[c]) {
            raw_send(fd, bytes->data + at, end - at < chunks[c] ? end - at : chunks[c]);
            loop_turn(loop, 0);
        }
        uint64_t wanted = end == bytes->len ? 9 : 4;
        TURN_UNTIL(server.frames == wanted);
        close(fd);
        int closes = (int)c + 1;
        TURN_UNTIL(server.closes == closes);
        ck_assert_int_eq(server.why, ERR_CLOSED);
    }
    buf_unref(bytes);
}
END_TEST

static void expect_refused(const void *data, size_t len, int why)
{
    int fd = raw_connect();
    raw_send(fd, data, len);
    TURN_UNTIL(server.closes == 1);
    ck_assert_int_eq(server.why, why);
    ck_assert_uint_eq(server.frames, 0);
    char byte;
    ck_assert_int_le(recv(fd, &byte, 1, 0), 0);
    close(fd);
}

START_TEST(test_too_long_a_frame_costs_its_connection_only)
{
    struct conn *conn = connect_client(&limits);
    TURN_UNTIL(client.opens == 1 && server.opens == 1);
    expect_refused("\x7f\xff\xff\xff....", 8, ERR_TOO_LARGE);
    struct buf *b = frame_of(20, 'a');
    conn_write_buf(conn, b);
    TURN_UNTIL(client.frames == 1);
}
END_TEST

START_TEST(test_length_over_31_bits_is_refused)
{
    expect_refused("\xff\xff\xff\xff....", 8, ERR_TOO_LARGE);
}
END_TEST

START_TEST(test_too_short_a_frame_is_refused)
{
    expect_refused("\x00\x00\x00\x03...", 7, ERR_MALFORMED);
}
END_TEST

START_TEST(test_largest_frame_passes)
{
    struct conn *conn = connect_client(&limits);
    conn_write_buf(conn, frame_of(16u << 20, 'z'));
    TURN_UNTIL(client.frames == 1);
    ck_assert_uint_eq(client.last_len, 16u << 20);
    ck_assert_uint_eq(conn_waiting_bytes(conn), 0);
}
END_TEST

START_TEST(test_writes_arrive_in_order_whatever_their_kind)
{
    struct conn *conn = connect_client(&limits);
    size_t total = 0;
    uint32_t frames = 0, seed = 1;
    for (; frames < 500; frames++) {
        seed = seed * 1103515245 + 12345;
        uint32_t len = 8 + (seed >> 16) % (frames % 10 == 0 ? 60000 : 900);
        struct buf *b = frame_of(len, (uint8_t)frames);
        total += len;
        switch (frames % 3) {
        case 0:
            conn_write(conn, b->data, len);
            buf_unref(b);
            break;
        case 1:
            conn_write_buf(conn, b);
            break;
        default: /* head copied, rest by reference */
            conn_write(conn, b->data, 4);
            conn_write_slice(conn, b, 4, len - 4);
            buf_unref(b);
        }
    }
    TURN_UNTIL(client.frames == frames);
    ck_assert_uint_eq(server.bytes, total);
    ck_assert_uint_eq(client.bytes, total);
}
END_TEST

static struct bld gathered;
static void gather(struct conn *conn, const uint8_t *frame, size_t len)
{
    (void)conn;
    bld_bytes(&gathered, frame, len);
}

START_TEST(test_bytes_are_what_was_written)
{
    gathered = bld_of(8u << 20);
    server_hook = gather;
    struct bld sent = bld_of(8u << 20);
    struct conn *conn = connect_client(&limits);
    for (uint32_t i = 0; i < 300; i++) {
        struct buf *b = frame_of(10 + i * 37, (uint8_t)i);
        for (uint32_t at = 4; at < b->len; at++)
            b->data[at] = (uint8_t)(at * 31 + i);
        bld_bytes(&sent, b->data, b->len);
        conn_write_slice(conn, b, 0, 7);
        conn_write_slice(conn, b, 7, b->len - 7);
        buf_unref(b);
        if (i % 50 == 0)
            loop_turn(loop, 0);
    }
    TURN_UNTIL(server.frames == 300);
    struct buf *a = bld_take(&sent), *b = bld_take(&gathered);
    ck_assert_uint_eq(a->len, b->len);
    ck_assert_int_eq(memcmp(a->data, b->data, a->len), 0);
    buf_unref(a);
    buf_unref(b);
}
END_TEST

START_TEST(test_peer_that_does_not_read_is_cut_off)
{
    int fd = raw_connect();
    TURN_UNTIL(server.opens == 1);
    struct buf *b = frame_of(1u << 20, 'x');
    uint64_t give_up_ms = clock_mono_ms() + DEADLINE_MS;
    while (server.closes == 0 && clock_mono_ms() < give_up_ms) {
        if (server.conn)
            conn_write_slice(server.conn, b, 0, b->len);
        loop_turn(loop, 0);
    }
    ck_assert_int_eq(server.closes, 1);
    ck_assert_int_eq(server.why, ERR_BUSY);
    TURN_UNTIL(atomic_load(&b->refs) == 1); /* all references dropped */
    buf_unref(b);
    close(fd);
}
END_TEST

/* As many bytes as one read takes, one more, one less, and multiples: all arrive although nothing follows them. */
START_TEST(test_exactly_as_much_as_a_read_takes)
{
    static const uint32_t edges[] = {4096, FRAMER_SCRATCH_BYTES, 2 * FRAMER_SCRATCH_BYTES, 1u << 20};
    struct conn *conn = connect_client(&limits);
    uint64_t frames = 0, bytes = 0;
    for (size_t i = 0; i < sizeof edges / sizeof edges[0]; i++) {
        for (int off = -1; off <= 1; off++) {
            uint32_t whole = edges[i] + (uint32_t)off, first = whole / 3;
            conn_write_buf(conn, frame_of(whole, 'w')); /* one frame */
            conn_write_buf(conn, frame_of(first, 'a')); /* two frames of the same length together */
            conn_write_buf(conn, frame_of(whole - first, 'b'));
            frames += 3;
            bytes += 2 * whole;
            TURN_UNTIL(client.frames == frames);
            ck_assert_uint_eq(client.bytes, bytes);
        }
    }
    ck_assert_uint_eq(conn_waiting_bytes(conn), 0);
}
END_TEST

START_TEST(test_slow_reader_gets_everything)
{
    int fd = raw_connect();
    TURN_UNTIL(server.opens == 1);
    struct buf *b = frame_of(1u << 20, 'x');
    for (int i = 0; i < 30; i++)
        conn_write_slice(server.conn, b, 0, b->len);
    loop_turn(loop, 0);
    ck_assert_uint_gt(conn_waiting_bytes(server.conn), 0); /* more than the kernel takes */
    char *sink = malloc(1u << 20);
    for (size_t got = 0; got < 30u << 20;) {
        ssize_t n = recv(fd, sink, 1u << 20, MSG_DONTWAIT);
        ck_assert(n > 0 || (n < 0 && errno == EAGAIN));
        if (n > 0)
            got += (size_t)n;
        loop_turn(loop, 0);
    }
    free(sink);
    TURN_UNTIL(conn_waiting_bytes(server.conn) == 0);
    buf_unref(b);
    close(fd);
}
END_TEST

/* The signal would end the program, or run its handler. */
START_TEST(test_writing_where_nobody_reads_raises_no_signal)
{
    signal(SIGPIPE, SIG_DFL);
    struct conn *conn = connect_client(&limits);
    TURN_UNTIL(client.opens == 1);
    ck_assert_int_eq(shutdown(conn->fd, SHUT_WR), 0);
    conn_write_buf(conn, frame_of(20, 'a'));
    TURN_UNTIL(client.closes == 1);
    ck_assert_int_eq(client.why, ERR_IO);
}
END_TEST

static void pause_now(struct conn *conn, const uint8_t *frame, size_t len)
{
    (void)frame, (void)len;
    conn_pause(conn, true);
}

START_TEST(test_pause_holds_frames_back)
{
    server_hook = pause_now;
    struct conn *conn = connect_client(&limits);
    for (int i = 0; i < 4; i++)
        conn_write_buf(conn, frame_of(20, 'a'));
    for (uint64_t i = 1; i <= 4; i++) {
        TURN_UNTIL(server.frames == i);
        for (int turns = 0; turns < 3; turns++)
            loop_turn(loop, 0);
        ck_assert_uint_eq(server.frames, i);
        conn_pause(server.conn, false);
    }
}
END_TEST

static void stop(void *arg)
{
    loop_stop(arg);
}

static void count_up(void *arg)
{
    ++*(int *)arg;
}

/* Its socket has something to read all the time. The loop sleeps nevertheless. */
START_TEST(test_a_paused_connection_wakes_nobody)
{
    struct timer timer;
    int turns = 0;
    server_hook = pause_now;
    struct conn *conn = connect_client(&limits);
    conn_write_buf(conn, frame_of(20, 'a'));
    TURN_UNTIL(server.frames == 1);
    conn_write_buf(conn, frame_of(20, 'a'));
    TURN_UNTIL(conn_waiting_bytes(conn) == 0);
    timer_init(&timer, loop, stop, loop);
    timer_start(&timer, 100);
    loop_on_turn_end(loop, count_up, &turns);
    loop_run(loop);
    ck_assert_int_lt(turns, 20);
    ck_assert_uint_eq(server.frames, 1);
    timer_release(&timer);
}
END_TEST

static void trust(struct conn *conn, const uint8_t *frame, size_t len)
{
    (void)frame, (void)len;
    conn_raise_frame_max(conn, 200000);
}

START_TEST(test_a_stranger_that_is_known_now_may_send_more)
{
    struct conn_limits small = limits;
    struct listener *usual = listener, *strict;
    struct err err;
    small.frame_max_bytes = 1000;
    ck_assert_int_eq(listener_open(loop, "127.0.0.1", 0, &ops, &small, &server, &strict, &err), 0);
    listener = strict;
    struct buf *hello = frame_of(1000, 'h'), *large = frame_of(200000, 'l'), *larger = frame_of(200001, 'L');
    int fd = raw_connect();
    raw_send(fd, large->data, 8);
    TURN_UNTIL(server.closes == 1);
    ck_assert_int_eq(server.why, ERR_TOO_LARGE);
    close(fd);
    server_hook = trust;
    fd = raw_connect();
    raw_send(fd, hello->data, hello->len);
    raw_send(fd, large->data, 8); /* may be read together with the first frame */
    TURN_UNTIL(server.frames == 1);
    for (size_t at = 8; at < large->len; at += 50000) {
        raw_send(fd, large->data + at, large->len - at < 50000 ? large->len - at : 50000);
        loop_turn(loop, 0);
    }
    TURN_UNTIL(server.frames == 2);
    raw_send(fd, larger->data, 8);
    TURN_UNTIL(server.closes == 2);
    ck_assert_int_eq(server.why, ERR_TOO_LARGE);
    close(fd);
    buf_unref(hello);
    buf_unref(large);
    buf_unref(larger);
    listener = usual;
    listener_close(strict);
}
END_TEST

/* Stands in for the system's function in this program: a peer that takes all there is, at once. */
static bool peer_is_fast;

ssize_t sendmsg(int fd, const struct msghdr *out, int flags)
{
    ssize_t sum = 0;
    if (!peer_is_fast)
        return syscall(SYS_sendmsg, fd, out, flags);
    for (size_t i = 0; i < out->msg_iovlen; i++)
        sum += (ssize_t)out->msg_iov[i].iov_len;
    errno = ENOENT; /* whatever: after a success it tells nothing */
    return sum;
}

START_TEST(test_a_fast_peer_leaves_others_their_turn)
{
    struct conn *conn = connect_client(&limits);
    struct buf *b = frame_of(64u << 10, 'f');
    TURN_UNTIL(client.opens == 1 && server.opens == 1);
    peer_is_fast = true;
    for (int i = 0; i < 1000; i++)
        conn_write_slice(conn, b, 0, b->len);
    loop_turn(loop, 0);
    ck_assert_uint_gt(conn_waiting_bytes(conn), 0);
    TURN_UNTIL(conn_waiting_bytes(conn) == 0);
    ck_assert_int_eq(client.closes, 0);
    ck_assert_uint_eq(server.bytes, 0); /* all went to the function above, not to the system's */
    peer_is_fast = false;
    buf_unref(b);
}
END_TEST

static void add_tests(TCase *tc)
{
    tcase_add_test(tc, test_frames_in_any_chunks);
    tcase_add_test(tc, test_too_long_a_frame_costs_its_connection_only);
    tcase_add_test(tc, test_length_over_31_bits_is_refused);
    tcase_add_test(tc, test_too_short_a_frame_is_refused);
    tcase_add_test(tc, test_largest_frame_passes);
    tcase_add_test(tc, test_writes_arrive_in_order_whatever_their_kind);
    tcase_add_test(tc, test_bytes_are_what_was_written);
    tcase_add_test(tc, test_peer_that_does_not_read_is_cut_off);
    tcase_add_test(tc, test_exactly_as_much_as_a_read_takes);
    tcase_add_test(tc, test_slow_reader_gets_everything);
    tcase_add_test(tc, test_pause_holds_frames_back);
    tcase_add_test(tc, test_a_paused_connection_wakes_nobody);
    tcase_add_test(tc, test_a_stranger_that_is_known_now_may_send_more);
    tcase_add_test(tc, test_a_fast_peer_leaves_others_their_turn);
}

static void add_threadless(TCase *tc)
{
    tcase_add_test(tc, test_writing_where_nobody_reads_raises_no_signal);
}

int main(void)
{
    return run_tests("conn_io", add_tests, add_threadless);
}
