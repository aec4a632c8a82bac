/* What Go, C++ and ali-ons are given of messages that they would drop or misread as stored. */
#define RIG_MODULES \
    MODULE_send_handlers, MODULE_consume_handlers, MODULE_client_handlers, MODULE_admin_handlers
#include "broker/pipeline/context/counters.h"
#include "common/base/mem.h"
#include "common/protocol/compress.h"
#include "common/runtime/job_queue.h"
#include "tests/unit/broker/messaging/consume/consume_rig.h"

#define JAVA    {LANG_JAVA, VERSION_5_0_0}
#define ALI_ONS {LANG_JAVA, VERSION_3_4_9}
#define GO      {LANG_GO, 0}

static int32_t ask_as(struct client_library client, int32_t code, struct str body, const char *const *fields)
{
    struct remoting_out out;
    rig_again(ASKED);
    remoting_request(&out, REMOTING_BINARY, code, ASKED, false);
    for (; *fields; fields += 2)
        remoting_put_str(&out, fields[0], str_of(fields[1]));
    rig.language = client.language;
    out.version = client.version;
    rig_send(rig_client(), &out, body);
    return await_answer();
}
#define FIELDS(...) ((const char *const[]){__VA_ARGS__, NULL})

static void send_as_stored(struct str body, int32_t sys_flag, uint32_t reconsume_times)
{
    succeeds(ask_as((struct client_library)JAVA, SEND_MESSAGE, body,
                    FIELDS(SEND_FIELDS("T", "0", "TAGS\1t\2"), "sysFlag", text(sys_flag), "reconsumeTimes",
                           text(reconsume_times))));
}

static void send_compressed(const char *method, const char *body, int32_t more_flags)
{
    uint8_t *packed;
    size_t len;
    int32_t sys_flag;
    ck_assert_int_eq(body_deflate(method, body, strlen(body), &packed, &len, &sys_flag), 0);
    send_as_stored((struct str){(const char *)packed, len}, sys_flag | more_flags, 0);
    free(packed);
}

/* Pulls, checks that the response has the offsets from..next-1 and goes on there, and fills in `got`. */
static void pull_as(struct client_library client, uint32_t from, uint32_t next, struct message *got)
{
    finds(ask_as(client, PULL_MESSAGE, STR(""),
                 FIELDS(QUEUE, "queueOffset", text(from), "sysFlag", text(OWN_FILTER), "maxMsgNums", "32",
                        "subscription", "*")),
          next);
    struct rd left = rd_of(rig_answer(ASKED)->body.p, rig_answer(ASKED)->body.len);
    for (uint32_t offset = from; offset < next; offset++, got++) {
        ck_assert_int_eq(message_decode(left.p, rd_left(&left), true, got), 0);
        ck_assert_uint_eq(got->queue_offset, offset);
        expect_text(message_property(got->properties, "TAGS"), "t");
        (void)rd_str(&left, got->total_size);
    }
    ck_assert_uint_eq(rd_left(&left), 0);
}

static int32_t compression_of(const struct message *m)
{
    return m->sys_flag & (SYS_COMPRESSED | SYS_COMPRESSION_MASK);
}

START_TEST(clients_that_know_only_zlib_get_other_bodies_plain)
{
    static const struct client_library clients[] = {GO, {LANG_CPP, 0}, ALI_ONS};
    send_compressed("LZ4", "first", 0);
    send_compressed("ZLIB", "second", 0);
    send_compressed("ZSTD", "third", 0);
    send_compressed("ZLIB", "fourth", 0x300);
    struct message got[4];
    pull_as(clients[_i], 0, 4, got);
    expect_text(got[0].body, "first");
    expect_text(got[2].body, "third");
    ck_assert(compression_of(&got[0]) == 0 && compression_of(&got[2]) == 0);
    ck_assert(compression_of(&got[1]) == 0x001 && compression_of(&got[3]) == 0x301);
    pull_as((struct client_library)JAVA, 0, 4, got);
    ck_assert(compression_of(&got[0]) == 0x101 && compression_of(&got[2]) == 0x201);
}
END_TEST

START_TEST(what_no_longer_fits_is_left_for_the_next_pull)
{
    rig.settings.pull_bytes_max = 2000;
    send_compressed("ZSTD", filler(3000), 0);
    for (int i = 0; i < 3; i++)
        send_compressed("ZSTD", filler(800), 0);
    struct message got[2];
    pull_as((struct client_library)GO, 0, 1, got);
    ck_assert_uint_eq(got[0].body.len, 3000);
    size_t two_bytes = 2 * ((size_t)got[0].total_size - 3000 + 800);
    rig.settings.pull_bytes_max = (int64_t)two_bytes - 1;
    pull_as((struct client_library)GO, 1, 2, got);
    rig.settings.pull_bytes_max = (int64_t)two_bytes;
    pull_as((struct client_library)GO, 1, 3, got);
    ck_assert(got[0].body.len == 800 && got[1].body.len == 800);
    pull_as((struct client_library)GO, 3, 4, got);
}
END_TEST

static void store_large(const char *method)
{
    char *body = memset(mem_new(JOB_TURN_BYTES + 1, 1), 'a', JOB_TURN_BYTES);
    send_compressed(method, body, 0);
    free(body);
    pull_as((struct client_library)JAVA, 0, 1, &(struct message){0}); /* A first pull waits for the log. */
}

/* The loop gets no turn. */
static void begin_go_pull(int32_t opaque)
{
    rig.language = LANG_GO;
    rig_again(opaque);
    rig_ask(opaque, PULL_MESSAGE, PULL_FIELDS("T", "0", "0", text(OWN_FILTER), "*"));
}

START_TEST(a_turn_sends_one_large_inflated_response)
{
    store_large(_i == 0 ? "LZ4" : "ZSTD");
    for (int32_t opaque = 1; opaque <= 3; opaque++)
        begin_go_pull(opaque);
    ck_assert_uint_gt(rig.f.counters->cold_read_bytes, 0);
    for (int32_t opaque = 1; opaque <= 3; opaque++) {
        ck_assert(!rig_answered(opaque));
        rig_until(rig_answered(opaque));
        struct message m;
        struct str body = rig_answer(opaque)->body;
        ck_assert_int_eq(message_decode((const uint8_t *)body.p, body.len, true, &m), 0);
        ck_assert_uint_eq(m.body.len, JOB_TURN_BYTES);
    }
    ck_assert_uint_eq(rig.f.counters->cold_read_bytes, 0);
    begin_go_pull(1); /* The shutdown asserts that no job is left. */
}
END_TEST

START_TEST(nothing_is_inflated_for_a_client_with_too_many_unread_responses)
{
    store_large("LZ4");
    begin_go_pull(1);
    connections[rig.conn_id].backlog = (size_t)rig.settings.reads_max_bytes + (size_t)_i;
    rig_until(rig_answered(1));
    ck_assert_int_eq(rig_answer(1)->code, _i == 0 ? RC_SUCCESS : RC_SYSTEM_BUSY);
    ck_assert_uint_eq(rig.f.counters->cold_read_bytes, 0);
}
END_TEST

START_TEST(a_body_that_cannot_be_inflated_is_passed_on_with_its_successors)
{
    send_as_stored(STR("no frame"), 0x201, 0);
    send_as_stored(STR("next"), 0, 0);
    struct message got[2];
    pull_as((struct client_library)ALI_ONS, 0, 2, got);
    expect_text(got[0].body, "no frame");
    ck_assert_int_eq(compression_of(&got[0]), 0);
}
END_TEST

START_TEST(ali_ons_is_never_told_of_more_retries_than_it_accepts)
{
    for (uint32_t times = 15; times <= 17; times++)
        send_as_stored(STR("dead"), 0, times);
    struct message got[3];
    pull_as((struct client_library)ALI_ONS, 0, 3, got);
    ck_assert(got[0].reconsume_times == 15 && got[1].reconsume_times == 16 && got[2].reconsume_times == 16);
    pull_as((struct client_library)GO, 0, 3, got);
    ck_assert_int_eq(got[2].reconsume_times, 17);
}
END_TEST

START_TEST(ali_ons_gets_a_retry_under_its_first_topic_if_it_has_a_handler_for_that)
{
    static const struct {
        struct client_library client;
        const char *group, *first_topic, *shown;
    } rows[] = {{ALI_ONS, "g", "T", "T"},
                {ALI_ONS, "g", "Other", "%RETRY%g"},
                {ALI_ONS, "h", "T", "%RETRY%g"},
                {GO, "g", "T", "%RETRY%g"}};
    heartbeat("c", "g", PUSHES, "T", "*");
    succeeds(call(SEND_MESSAGE,
                  SEND_FIELDS("%RETRY%g", "0", formatted(PROP_RETRY_TOPIC "\1%s\2", rows[_i].first_topic))));
    finds(ask_as(rows[_i].client, PULL_MESSAGE, STR(""),
                 FIELDS("consumerGroup", rows[_i].group, "topic", "%RETRY%g", "queueId", "0", "queueOffset",
                        "0", "sysFlag", text(OWN_FILTER), "maxMsgNums", "32", "subscription", "*")),
          1);
    struct message m;
    struct str body = rig_answer(ASKED)->body;
    ck_assert_int_eq(message_decode((const uint8_t *)body.p, body.len, true, &m), 0);
    expect_text(m.topic, rows[_i].shown);
}
END_TEST

/* After a failed request 36 it sends the retry itself. Its maxReconsumeTimes is 3 here. */
START_TEST(a_retry_that_ali_ons_would_drop_is_a_dead_letter)
{
    configure_group("g", "retryMaxTimes:16");
    for (uint32_t times = 3; times <= 4; times++)
        succeeds(ask_as((struct client_library)ALI_ONS, SEND_MESSAGE, STR("job"),
                        FIELDS(SEND_FIELDS("%RETRY%g", "0", ""), "reconsumeTimes", text(times),
                               "maxReconsumeTimes", "4")));
    ck_assert(rig_end_of("%RETRY%g", 0) == 1 && rig_end_of("%DLQ%g", 0) == 1);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("remoting/pull_response");
    TCase *tc = clocked_case(suite, begin_clocked);
    tcase_add_loop_test(tc, clients_that_know_only_zlib_get_other_bodies_plain, 0, 3);
    tcase_add_test(tc, what_no_longer_fits_is_left_for_the_next_pull);
    tcase_add_loop_test(tc, a_turn_sends_one_large_inflated_response, 0, 2);
    tcase_add_loop_test(tc, nothing_is_inflated_for_a_client_with_too_many_unread_responses, 0, 2);
    tcase_add_test(tc, a_body_that_cannot_be_inflated_is_passed_on_with_its_successors);
    tcase_add_test(tc, ali_ons_is_never_told_of_more_retries_than_it_accepts);
    tcase_add_loop_test(tc, ali_ons_gets_a_retry_under_its_first_topic_if_it_has_a_handler_for_that, 0, 4);
    tcase_add_test(tc, a_retry_that_ali_ons_would_drop_is_a_dead_letter);
    return run_suite(suite);
}
