/* test_listener.c - the gRPC listener from start to shutdown: methods, decoding, counters and the health service. */
#define RIG_MODULES MODULE_client_handlers
#include "tests/unit/broker/protocols/grpc/gateway_rig.h"

#define HEALTH "/grpc.health.v1.Health/"

static uint64_t counted_calls(void)
{
    return metric_get(&rig.f.counters->grpc_calls);
}

START_TEST(test_without_a_port_there_is_no_service)
{
    struct messaging *none = NULL;
    struct err err;
    rig.settings.grpc_port = 0;
    ck_assert(messaging_open(&rig.f, rig.m.rng, rig.m.dispatch, rig.m.pops, rig.m.lite, rig.m.inflater, NULL,
                             &none, &err) == 0 &&
              !none);
    ck_assert(!messaging_on_relay(none, 1, &(struct dl_relay){0}) && !messaging_owes_responses(none));
    ck_assert_uint_eq(messaging_stats(none).connections, 0);
    messaging_drain(none);
    messaging_close(none);
    messaging_free(none);
}
END_TEST

START_TEST(test_a_port_in_use_is_reported_with_its_setting)
{
    ck_assert(server.options.port == 8081 && server.options.may_self_sign);
    struct messaging *second = NULL;
    struct err err;
    server.is_port_taken = true;
    ck_assert_int_eq(messaging_open(&rig.f, rig.m.rng, rig.m.dispatch, rig.m.pops, rig.m.lite, rig.m.inflater,
                                    NULL, &second, &err),
                     ERR_LOCKED);
    ck_assert_str_eq(err.text, "grpcServerPort: the port is in use");
    messaging_close(second);
    messaging_free(second);
}
END_TEST

START_TEST(test_unknown_methods_and_malformed_requests_are_counted_as_failures)
{
    const char *const paths[] = {SERVICE_PATH "PullMessage", SERVICE_PATH, "/other.Service/SendMessage",
                                 HEALTH "List"};
    for (size_t i = 0; i < COUNT(paths); i++)
        ck_assert_int_eq(open_path(&app, paths[i])->status, GRPC_UNIMPLEMENTED);
    ck_assert_int_eq(write_bytes(open_call(&app, "SendMessage"), STR("\xFF"))->status, GRPC_INTERNAL);
    ck_assert(counted_calls() == 5 && failed_calls() == 5);

    handle_of(&app);
    cancel(open_call(&app, "SendMessage"));
    ck_assert(counted_calls() == 7 && failed_calls() == 5);
    struct messaging_stats stats = messaging_stats(messaging);
    ck_assert(stats.connections == 1 && stats.clients == 1 && stats.calls == 0);
}
END_TEST

/* Each of these messages has two bytes on the wire, and more than 64 in memory. */
static struct grpc_call *send_empty_messages(size_t count)
{
    char *bytes = arena_new(&memory, count, 2);
    for (size_t i = 0; i < count; i++)
        bytes[2 * i] = '\n';
    return write_bytes(open_call(&app, "SendMessage"), (struct str){bytes, 2 * count});
}

START_TEST(test_a_request_may_grow_by_32_mib_when_it_is_decoded_if_there_is_room)
{
    for (int again = 0; again < 3; again++)
        expect_code(send_empty_messages(40000), ILLEGAL_TOPIC);
    ck_assert_int_eq(send_empty_messages(500000)->status, GRPC_RESOURCE_EXHAUSTED);
    rig.settings.conns_max_bytes = 1000;
    ck_assert_int_eq(send_empty_messages(40000)->status, GRPC_RESOURCE_EXHAUSTED);
    expect_code(send_empty_messages(1000), ILLEGAL_TOPIC);
}
END_TEST

START_TEST(test_a_decoded_request_counts_with_the_memory_that_it_has_taken)
{
    Mq__Message *messages[12000];
    messages[0] = new_message("body");
    for (size_t i = 1; i < COUNT(messages); i++)
        messages[i] = messages[0];
    start_batch(&app, messages, COUNT(messages));
    take(&to_pipeline, SEND_BATCH_MESSAGE);
    rig.settings.conns_max_bytes = 8 << 20;
    handle_of(&app);
    rig.settings.conns_max_bytes = 2 << 20;
    expect_code(start_heartbeat(&app, NULL), TOO_MANY_REQUESTS);
}
END_TEST

/* ---- health ---- */

static struct grpc_call *ask_health(const char *path, const char *service)
{
    Mq__HealthCheckRequest *request = NEW(health_check_request);
    request->service = (char *)service;
    return write_bytes(open_path(&(struct sdk){.conn = app.conn}, path), packed(request));
}

static int next_status(struct grpc_call *call)
{
    const Mq__HealthCheckResponse *response = next_response(call, health_check_response);
    return response->status;
}

static bool is_serving(void)
{
    struct grpc_call *call = ask_health(HEALTH "Check", "");
    ck_assert(!call->is_open && call->status == GRPC_OK);
    return next_status(call) == MQ__SERVING_STATUS__SERVING;
}

START_TEST(test_a_health_check_knows_one_service_and_is_not_counted)
{
    ck_assert(is_serving());
    ck_assert_int_eq(next_status(ask_health(HEALTH "Check", "apache.rocketmq.v2.MessagingService")),
                     MQ__SERVING_STATUS__SERVING);
    ck_assert_int_eq(ask_health(HEALTH "Check", "other")->status, GRPC_NOT_FOUND);
    ck_assert_int_eq(write_bytes(open_path(&app, HEALTH "Check"), STR("\xFF"))->status, GRPC_INTERNAL);
    ck_assert_uint_eq(counted_calls(), 0);
}
END_TEST

START_TEST(test_a_replica_serves_while_it_leads_or_has_caught_up_with_a_leader_that_it_reaches)
{
    static const struct {
        dl_peer_t leader;
        bool leads, is_up, is_replaying, serves;
    } rows[] = {{SELF, true, false, false, true},  {SELF, false, true, false, false},
                {OTHER, false, true, false, true}, {OTHER, false, false, false, false},
                {OTHER, false, true, true, false}, {DL_NOBODY, false, true, false, false}};
    rig.settings.park_send_ms = 0;
    for (size_t i = 0; i < COUNT(rows); i++) {
        rig.other_up = rows[i].is_up;
        rig.replaying = rows[i].is_replaying;
        rig_role(rows[i].leads, rows[i].leader);
        pass_time(250);
        ck_assert_msg(is_serving() == rows[i].serves, "row %zu", i);
    }
}
END_TEST

START_TEST(test_watchers_hear_each_change_but_not_a_short_election)
{
    struct grpc_call *watch = ask_health(HEALTH "Watch", ""), *unknown = ask_health(HEALTH "Watch", "other");
    cancel(ask_health(HEALTH "Watch", ""));
    ck_assert_int_eq(next_status(watch), MQ__SERVING_STATUS__SERVING);
    ck_assert_int_eq(next_status(unknown), MQ__SERVING_STATUS__SERVICE_UNKNOWN);
    rig_role(false, DL_NOBODY);
    expect_after((uint32_t)rig.settings.park_send_ms + 250, watch->count == 2);
    ck_assert_int_eq(next_status(watch), MQ__SERVING_STATUS__NOT_SERVING);
    become_follower();
    expect_after(250, watch->count == 3);
    ck_assert_int_eq(next_status(watch), MQ__SERVING_STATUS__SERVING);
    ck_assert(watch->is_open && unknown->is_open && unknown->count == 1);
}
END_TEST

/* ---- shutdown ---- */

START_TEST(test_a_drain_sends_clients_away_and_lets_sends_finish)
{
    struct grpc_call *watch = ask_health(HEALTH "Watch", ""), *stream = announce(&app, producer_settings());
    struct grpc_call *send = start_send(&app, new_message("body"));
    messaging_drain(messaging);
    messaging_drain(messaging);
    settle();
    ck_assert(server.is_drained && watch->status == GRPC_UNAVAILABLE && stream->status == GRPC_UNAVAILABLE);
    watch->taken++;
    ck_assert_int_eq(next_status(watch), MQ__SERVING_STATUS__NOT_SERVING);
    ck_assert(!is_serving());
    ck_assert_int_eq(ask_health(HEALTH "Watch", "")->status, GRPC_UNAVAILABLE);

    ck_assert(messaging_owes_responses(messaging));
    respond(take(&to_pipeline, SEND_MESSAGE_V2), RC_SUCCESS);
    expect_code(send, OK);
    ck_assert(!messaging_owes_responses(messaging));
    server.unsent_bytes = 1;
    ck_assert(messaging_owes_responses(messaging));
}
END_TEST

START_TEST(test_a_stopped_pipeline_gets_no_request)
{
    struct grpc_call *stream = announce(&app, producer_settings());
    const struct client_handle handle = handle_of(&app);
    modules_stop(&rig.m);
    expect_code(start_send(&app, new_message("body")), HA_NOT_AVAILABLE);
    ck_assert(!is_serving());
    struct remoting_out out;
    remoting_request(&out, REMOTING_BINARY, NOTIFY_UNSUBSCRIBE_LITE, 0, true);
    notify(&handle, &out, STR(""));
    ck_assert(to_pipeline.count == 0 && stream->count == 1);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("listener");
    TCase *tc = add_case(suite, "gateway", open_gateway, close_gateway);
    tcase_add_test(tc, test_without_a_port_there_is_no_service);
    tcase_add_test(tc, test_a_port_in_use_is_reported_with_its_setting);
    tcase_add_test(tc, test_unknown_methods_and_malformed_requests_are_counted_as_failures);
    tcase_add_test(tc, test_a_request_may_grow_by_32_mib_when_it_is_decoded_if_there_is_room);
    tcase_add_test(tc, test_a_decoded_request_counts_with_the_memory_that_it_has_taken);
    tcase_add_test(tc, test_a_health_check_knows_one_service_and_is_not_counted);
    tcase_add_test(tc, test_a_replica_serves_while_it_leads_or_has_caught_up_with_a_leader_that_it_reaches);
    tcase_add_test(tc, test_watchers_hear_each_change_but_not_a_short_election);
    tcase_add_test(tc, test_a_drain_sends_clients_away_and_lets_sends_finish);
    tcase_add_test(tc, test_a_stopped_pipeline_gets_no_request);
    return run_suite(suite);
}
