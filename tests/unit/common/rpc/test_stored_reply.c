/* test_stored_reply.c - the client gets the same response to a send, whichever thread encodes it. */
#include "common/rpc/dispatch.h"
#include "tests/unit/common/conn_rig.h"

#define OPAQUE 77

static uint8_t received[16384];
static size_t received_len;

static bool has_received(int fd)
{
    ssize_t count = recv(fd, received + received_len, sizeof received - received_len, MSG_DONTWAIT);
    if (count > 0)
        received_len += (size_t)count;
    return received_len >= 4 && received_len >= 4 + get_be32(received);
}

/* The strings of a response are only lent, so they are overwritten before the loop turns. */
static void expect_response(int fd, enum remoting_form form, size_t ids_len, bool is_batch)
{
    static char texts[8192];
    static uint8_t expected[sizeof received];
    for (size_t i = 0; i < sizeof texts; i++)
        texts[i] = (char)('A' + i % 23);
    const struct send_response response = {.ids = {texts + 100, ids_len},
                                           .recall_handle = {texts, is_batch ? 0 : 7},
                                           .unique_key =
                                               is_batch ? (struct str){0} : (struct str){texts + 10, 9},
                                           .region = {texts + 20, 5},
                                           .queue_offset = 12,
                                           .queue_id = 3,
                                           .durability = DURABILITY_STRICT};
    size_t len = send_response_encode(&response, form, OPAQUE, expected);
    const struct remoting_cmd request = {.form = form, .code = SEND_MESSAGE_V2, .opaque = OPAQUE};
    const struct reply_to to = reply_to_conn(server.conn, &request);
    reply_stored(&to, &response);
    memset(texts, 0, sizeof texts);
    received_len = 0;
    TURN_UNTIL(has_received(fd));
    ck_assert_uint_eq(received_len, len);
    ck_assert_mem_eq(received, expected, len);
}

START_TEST(test_a_response_of_any_size_arrives_as_it_was_given)
{
    int fd = raw_connect();
    TURN_UNTIL(server.conn);
    expect_response(fd, (enum remoting_form)_i, 32, false);
    for (size_t ids_len = 32; ids_len <= 4096; ids_len *= 2)
        expect_response(fd, (enum remoting_form)_i, ids_len, true);
    close(fd);
}
END_TEST

static void add_tests(TCase *tc)
{
    tcase_add_loop_test(tc, test_a_response_of_any_size_arrives_as_it_was_given, 0, 2);
}

int main(void)
{
    return run_tests("stored_reply", add_tests, NULL);
}
