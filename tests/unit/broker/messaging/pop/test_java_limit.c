/* Java's POP consumer is asked for its own maxReconsumeTimes, and is told of no more deliveries than it accepts. */
#define RIG_MODULES \
    MODULE_send_handlers, MODULE_consume_handlers, MODULE_client_handlers, MODULE_admin_handlers
#include "broker/pipeline/clients/push.h"
#include "broker/pipeline/clients/subscription_query.h"
#include "tests/unit/broker/messaging/consume/consume_rig.h"

#define OLD_MS (4 * 3600 * 1000)

static void begin(void)
{
    begin_clocked();
    for (int i = 0; i < CONNECTIONS; i++)
        connections[i].awaited_code = GET_CONSUMER_RUNNING_INFO;
    heartbeat("c", "g", PUSHES, "T", "*");
}

/* Stores a message with 20 earlier deliveries, and begins to pop it. */
static void begin_pop(uint64_t age_ms)
{
    succeeds(call(SEND_MESSAGE, SEND_FIELDS("T", "0", ""), "reconsumeTimes", "20", "bornTimestamp",
                  text(clock_wall_ms() - age_ms)));
    rig_again(ASKED);
    rig_ask(ASKED, POP_MESSAGE, QUEUE, "maxMsgNums", "1", "invisibleTime", "600000", "order", "false");
    rig_settle();
}

static void respond_with(uint64_t connection, int32_t code, const char *body)
{
    ck_assert(!rig_answered(ASKED));
    struct remoting_cmd response = {
        .code = code, .opaque = decoded(connections[connection].last)->opaque, .body = str_of(body)};
    pushes_on_response(rig.m.pushes, &(struct request){.cmd = &response, .handle.id = connection});
}

static void respond(uint64_t connection, const char *times)
{
    respond_with(connection, RC_SUCCESS, formatted("{\"properties\":{\"maxReconsumeTimes\":\"%s\"}}", times));
}

static int32_t told(void)
{
    succeeds(await_answer());
    struct str body = rig_answer(ASKED)->body;
    struct message m;
    ck_assert_int_eq(message_decode((const uint8_t *)body.p, body.len, true, &m), 0);
    return m.reconsume_times;
}

START_TEST(a_consumer_is_asked_once_and_told_no_more_than_its_limit)
{
    static const struct {
        const char *times;
        int32_t told, told_if_old;
    } rows[] = {{"3", 3, 2}, {"0", 0, -1}, {"-1", 16, 15}, {"many", 16, 15}, {"100", 20, 20}};
    begin_pop(0);
    respond(1, rows[_i].times);
    ck_assert_int_eq(told(), rows[_i].told);
    pass_ms(10);
    heartbeat("c", "g", PUSHES, "T", "*");
    begin_pop(OLD_MS);
    ck_assert_int_eq(told(), rows[_i].told_if_old);
    ck_assert_uint_eq(connections[1].received, 1);
}
END_TEST

START_TEST(a_silent_consumer_is_asked_again_after_its_next_heartbeat)
{
    begin_pop(0);
    pass_ms(SUBSCRIPTION_QUERY_TIMEOUT_MS + 1);
    ck_assert_int_eq(told(), 1);
    begin_pop(0);
    ck_assert_int_eq(told(), 1);
    ck_assert_uint_eq(connections[1].received, 1);
    heartbeat("c", "g", PUSHES, "T", "*");
    begin_pop(0);
    respond(1, "3");
    ck_assert_int_eq(told(), 3);
}
END_TEST

/* With _i = 1, the answer is malformed. */
START_TEST(a_consumer_that_answers_with_an_error_counts_as_silent)
{
    begin_pop(0);
    pass_ms(10);
    respond_with(1, _i == 0 ? RC_SYSTEM_ERROR : RC_SUCCESS, "{");
    ck_assert_int_eq(told(), 1);
    begin_pop(0);
    ck_assert_int_eq(told(), 1);
    ck_assert_uint_eq(connections[1].received, 1);
    heartbeat("c", "g", PUSHES, "T", "*");
    begin_pop(0);
    respond(1, "3");
    ck_assert_int_eq(told(), 3);
}
END_TEST

/* As after a failover behind a group address. */
START_TEST(a_pop_on_a_connection_without_heartbeats_is_told_little)
{
    rig.conn_id = 2;
    begin_pop(0);
    ck_assert_int_eq(told(), 1);
}
END_TEST

START_TEST(a_new_process_with_the_same_id_is_asked_anew)
{
    begin_pop(0);
    respond(1, "5");
    ck_assert_int_eq(told(), 5);
    pass_ms(10);
    rig.conn_id = 2;
    heartbeat("c", "g", PUSHES, "T", "*");
    begin_pop(0);
    respond(2, "3");
    ck_assert_int_eq(told(), 3);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("pop/java_limit");
    TCase *tc = clocked_case(suite, begin);
    tcase_add_loop_test(tc, a_consumer_is_asked_once_and_told_no_more_than_its_limit, 0, 5);
    tcase_add_test(tc, a_silent_consumer_is_asked_again_after_its_next_heartbeat);
    tcase_add_loop_test(tc, a_consumer_that_answers_with_an_error_counts_as_silent, 0, 2);
    tcase_add_test(tc, a_pop_on_a_connection_without_heartbeats_is_told_little);
    tcase_add_test(tc, a_new_process_with_the_same_id_is_asked_anew);
    return run_suite(suite);
}
