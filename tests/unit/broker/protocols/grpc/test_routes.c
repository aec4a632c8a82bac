/* test_routes.c - the queues, assignments and endpoints that clients are told. */
#define RIG_MODULES MODULE_admin_handlers
#include "tests/unit/broker/protocols/grpc/gateway_rig.h"

#define ONE      "'10.0.0.1:8081'"
#define TWO      ONE ",'10.0.0.2:8081'"
#define NAMES    "'a.test:8081','b.test:8081'"
#define BOTH     "IPv4 10.0.0.1:8081 10.0.0.2:8081"
#define BALANCER "balancer.test"

static Mq__Endpoints *access_point(const char *host, int32_t port, size_t count)
{
    Mq__Endpoints *endpoints = NEW(endpoints);
    endpoints->scheme = MQ__ADDRESS_SCHEME__DOMAIN_NAME;
    endpoints->addresses = (Mq__Address **)arena_new(&memory, count, sizeof(Mq__Address *));
    while (endpoints->n_addresses < count) {
        Mq__Address *address = endpoints->addresses[endpoints->n_addresses++] = NEW(address);
        address->host = (char *)host;
        address->port = port;
    }
    return endpoints;
}

static struct grpc_call *start_query(const char *topic, Mq__Endpoints *endpoints)
{
    Mq__QueryRouteRequest *request = NEW(query_route_request);
    request->topic = named(topic);
    request->endpoints = endpoints;
    return start(&app, "QueryRoute", request);
}

static const Mq__QueryRouteResponse *route_of(const char *first, const char *second)
{
    struct grpc_call *call = start_query("T", NULL);
    answer_route_with(first, second);
    expect_code(call, OK);
    return next_response(call, query_route_response);
}

/* Appends " broker/id:permission". */
static const char *with_queue(const char *text, const Mq__MessageQueue *queue)
{
    static const char *const permissions[] = {"?", "-", "r", "w", "rw"};
    ck_assert_str_eq(queue->topic->name, "T");
    return quoted("%s%s%s/%d:%s", text, *text ? " " : "", queue->broker->name, queue->id,
                  permissions[queue->permission]);
}

static const char *queues_of(const char *first, const char *second)
{
    const Mq__QueryRouteResponse *route = route_of(first, second);
    const char *text = "";
    for (size_t i = 0; i < route->n_message_queues; i++)
        text = with_queue(text, route->message_queues[i]);
    return text;
}

static const char *group_with(const char *name, int perm, int read_queues, int write_queues)
{
    return route_group(
        name, quoted("'%s.test:8081'", name),
        quoted("'perm':%d,'readQueueNums':%d,'writeQueueNums':%d", perm, read_queues, write_queues));
}

START_TEST(test_a_route_lists_the_groups_in_turn_with_what_each_queue_allows)
{
    ck_assert_str_eq(queues_of(group_with("a", 6, 3, 1), group_with("b", 6, 1, 2)),
                     "a/0:rw b/0:rw a/1:r b/1:w a/2:r");
    ck_assert_str_eq(queues_of(group_with("a", 4, 1, 1), group_with("b", 2, 1, 1)), "a/0:r b/0:w");
    ck_assert_str_eq(queues_of(group_with("a", 0, 1, 1), group_with("b", 6, 0, 0)), "a/0:- b/0:-");
    ck_assert_uint_eq(route_of(group_with("a", 6, 1025, 1), NULL)->n_message_queues, 1024);
}
END_TEST

START_TEST(test_a_typed_topic_accepts_its_type_and_another_those_that_all_sdks_know)
{
    static const char *const rows[][2] = {
        {"NORMAL", "1"},      {"FIFO", "2"}, {"DELAY", "3"},
        {"TRANSACTION", "4"}, {"LITE", "5"}, {"PRIORITY", "6"},
        {"MIXED", "1234"},    {"", "1234"},  {"MESSAGE_TYPE_UNSPECIFIED", "1234"}};
    for (size_t i = 0; i < COUNT(rows); i++) {
        const char *topic = quoted(TWO_QUEUES ",'attributes':{'message.type':'%s'}", rows[i][0]);
        const Mq__MessageQueue *queue = route_of(route_group("a", ONE, topic), NULL)->message_queues[0];
        const char *types = "";
        for (size_t k = 0; k < queue->n_accept_message_types; k++)
            types = quoted("%s%d", types, queue->accept_message_types[k]);
        ck_assert_str_eq(types, rows[i][1]);
    }
}
END_TEST

/* ---- endpoints ---- */

/* `live` is the address of a replica that runs. */
static const Mq__Endpoints *endpoints_for(Mq__Endpoints *called, const char *addresses, const char *live,
                                          bool is_only_group)
{
    struct grpc_call *call = start_query("T", called);
    const char *route = quoted("{%s'groups':[{'brokerName':'a','grpcAddresses':[%s],'grpcAddress':'%s'}]}",
                               is_only_group ? "'hasOtherGroups':false," : "", addresses, live);
    succeed_with(take(&to_pipeline, GET_ROUTEINFO_BY_TOPIC), str_of(route), NULL);
    expect_code(call, OK);
    const Mq__QueryRouteResponse *response = next_response(call, query_route_response);
    return response->message_queues[0]->broker->endpoints;
}

static const char *shown(const Mq__Endpoints *endpoints)
{
    static const char *const schemes[] = {"?", "IPv4", "IPv6", "name"};
    const char *text = schemes[endpoints->scheme];
    for (size_t i = 0; i < endpoints->n_addresses; i++)
        text = quoted("%s %s:%d", text, endpoints->addresses[i]->host, endpoints->addresses[i]->port);
    return text;
}

START_TEST(test_endpoints_are_distinct_addresses_of_one_scheme_or_a_single_name)
{
    static const struct {
        const char *addresses, *live, *called, *expected;
    } rows[] = {
        {TWO, "10.0.0.2:8081", NULL, BOTH},
        {TWO, "", "10.0.0.2", BOTH},
        {TWO, "", BALANCER, BOTH},
        {"'',7,'no port'," ONE "," TWO ",'[::1]:8081','a.test:8081'", "", NULL, BOTH},
        {ONE ",'10.0.0.1:8082'", "", NULL, "IPv4 10.0.0.1:8081 10.0.0.1:8082"},
        {"'[::1]:8081'," ONE ",'[::2]:8081'", "", NULL, "IPv6 ::1:8081 ::2:8081"},
        {NAMES, "", NULL, "name a.test:8081"},
        {NAMES, "b.test:8081", NULL, "name b.test:8081"},
        {NAMES, "a.test:8081", "b.test", "name b.test:8081"},
        {NAMES "," ONE, "10.0.0.1:8081", NULL, "IPv4 10.0.0.1:8081"},
    };
    for (size_t i = 0; i < COUNT(rows); i++) {
        Mq__Endpoints *called = rows[i].called ? access_point(rows[i].called, 8081, 1) : NULL;
        ck_assert_str_eq(shown(endpoints_for(called, rows[i].addresses, rows[i].live, false)),
                         rows[i].expected);
    }
}
END_TEST

static bool is_kept(Mq__Endpoints *called)
{
    return endpoints_for(called, "'127.0.0.1:8081'", "", true)->scheme == MQ__ADDRESS_SCHEME__DOMAIN_NAME;
}

START_TEST(test_a_client_of_the_only_group_keeps_an_access_point_that_is_no_replica)
{
    ck_assert_str_eq(shown(endpoints_for(access_point(BALANCER, 80, 1), TWO, "", true)),
                     "name " BALANCER ":80");
    ck_assert_str_eq(shown(endpoints_for(access_point("localhost", 8081, 1), TWO, "", true)),
                     "name localhost:8081");
    ck_assert(is_kept(access_point("127.0.0.1", 8082, 1)) && is_kept(access_point(BALANCER, 8081, 1)));
    ck_assert(!is_kept(access_point("127.0.0.1", 8081, 1)) && !is_kept(access_point("localhost", 8081, 1)));
    ck_assert(is_kept(access_point(BALANCER, 1, 1)) && !is_kept(access_point(BALANCER, 0, 1)));
    ck_assert(is_kept(access_point(BALANCER, 65535, 1)) && !is_kept(access_point(BALANCER, 65536, 1)));
    ck_assert(is_kept(access_point(BALANCER, 80, 64)) && !is_kept(access_point(BALANCER, 80, 65)));
    ck_assert(!is_kept(NULL) && !is_kept(access_point(BALANCER, 80, 0)) && !is_kept(access_point("", 80, 1)));

    struct err err;
    ck_assert_int_eq(conf_set(&rig.conf, "test", STR("grpcAdvertisedAddress"), STR("127.0.0.1:8081"), &err),
                     0);
    ck_assert(!is_kept(access_point(BALANCER, 80, 1)));
}
END_TEST

START_TEST(test_each_release_of_the_node_sdk_gets_endpoints_that_it_can_dial)
{
    static const char *const prefixed = "IPv4 ipv4:10.0.0.1:8081 10.0.0.2:8081", *const live =
                                                                                     "IPv4 10.0.0.2:8081";
    const char *const rows[][3] = {{"1.0.0", TWO, prefixed},
                                   {"1.0.8", TWO, prefixed},
                                   {"1.0.9", TWO, live},
                                   {"1.0.10", TWO, live},
                                   {"0.9.9", TWO, live},
                                   {"1.0.8", ONE, "IPv4 10.0.0.1:8081"},
                                   {"1.0.8", "'[::1]:8081','[::2]:8081'", live}};
    for (size_t i = 0; i < COUNT(rows); i++) {
        app = new_sdk("app@1", APP_IP);
        app.language = "HTTP";
        app.version = rows[i][0];
        ck_assert_str_eq(shown(endpoints_for(NULL, rows[i][1], "10.0.0.2:8081", false)), rows[i][2]);
    }
}
END_TEST

START_TEST(test_a_group_warns_when_another_has_its_address)
{
    route_of(route_group("a", ONE, TWO_QUEUES),
             quoted("%s,%s", route_group("b", ONE, TWO_QUEUES), group_with("broker-a", 6, 1, 1)));
    ck_assert_ptr_null(strstr(last_warning, "same gRPC address"));
    route_of(route_group("a", ONE, TWO_QUEUES), route_group("broker-a", TWO, TWO_QUEUES));
    ck_assert_ptr_nonnull(strstr(last_warning, "groups=broker-a,a "));
}
END_TEST

/* ---- topics without a route ---- */

START_TEST(test_a_missing_topic_has_the_route_of_the_template_if_a_send_creates_it)
{
    static const struct {
        const char *topic;
        bool creates, grpc_creates, uses_template;
    } rows[] = {{"T", true, true, true},
                {"T", false, true, false},
                {"T", true, false, false},
                {"%RETRY%g", true, true, false},
                {"%DLQ%g", true, true, false}};
    for (size_t i = 0; i < COUNT(rows); i++) {
        rig.settings.auto_create_topic = rows[i].creates;
        rig.settings.grpc_auto_create_topic = rows[i].grpc_creates;
        struct grpc_call *call = start_query(rows[i].topic, NULL);
        for (int asked = 0; asked <= rows[i].uses_template; asked++) {
            struct sent *sent = take(&to_pipeline, GET_ROUTEINFO_BY_TOPIC);
            expect_fields(sent, "topic", asked ? "TBW102" : rows[i].topic, FIELD_GRPC, "true");
            respond(sent, RC_TOPIC_NOT_EXIST);
        }
        expect_code(call, TOPIC_NOT_FOUND);
    }
}
END_TEST

START_TEST(test_groups_without_a_grpc_port_are_left_out)
{
    ck_assert_str_eq(queues_of(route_group("a", "", TWO_QUEUES), group_with("b", 6, 1, 1)), "b/0:rw");
    static const struct {
        const char *route;
        int code;
    } rows[] = {{"{'groups':[{'brokerName':'a'}]}", MQ__CODE__TOPIC_NOT_FOUND},
                {"{}", MQ__CODE__TOPIC_NOT_FOUND},
                {"{", MQ__CODE__INTERNAL_SERVER_ERROR}};
    for (size_t i = 0; i < COUNT(rows); i++) {
        struct grpc_call *call = start_query("T", NULL);
        succeed_with(take(&to_pipeline, GET_ROUTEINFO_BY_TOPIC), str_of(quoted("%s", rows[i].route)), NULL);
        ck_assert_int_eq(code_of(call), rows[i].code);
    }
    expect_code(start_query("a b", NULL), ILLEGAL_TOPIC);
}
END_TEST

/* ---- assignments ---- */

static struct grpc_call *start_assignment(const char *topic, const char *group)
{
    Mq__QueryAssignmentRequest *request = NEW(query_assignment_request);
    request->topic = named(topic);
    request->group = named(group);
    return start(&app, "QueryAssignment", request);
}

static const char *assignments_of(const char *first, const char *second)
{
    struct grpc_call *call = start_assignment("T", "g");
    answer_route_with(first, second);
    expect_code(call, OK);
    const Mq__QueryAssignmentResponse *response = next_response(call, query_assignment_response);
    const char *text = "";
    for (size_t i = 0; i < response->n_assignments; i++)
        text = with_queue(text, response->assignments[i]->message_queue);
    return text;
}

START_TEST(test_only_a_fifo_group_is_assigned_single_queues)
{
    const char *a = group_with("a", 6, 2, 5), *b = group_with("b", 4, 1, 1);
    ck_assert_str_eq(assignments_of(a, b), "a/-1:rw b/-1:r");
    put_group("'consumeMessageOrderly':false");
    ck_assert_str_eq(assignments_of(a, b), "a/-1:rw b/-1:r");
    put_group("'consumeMessageOrderly':true");
    ck_assert_str_eq(assignments_of(a, b), "a/0:rw a/1:rw b/0:r");
    put_group("'consumeMessageOrderly':true," LITE_GROUP);
    ck_assert_str_eq(assignments_of(a, b), "a/-1:rw b/-1:r");
}
END_TEST

static void answer_with_unknown_replicas(void)
{
    const char *route =
        quoted("{'hasOtherGroups':false,'hasUnknownReplicas':true,'groups':[{'brokerName':'a',"
               "'grpcAddresses':[" TWO "],'topic':{" TWO_QUEUES "}}]}");
    succeed_with(take(&to_pipeline, GET_ROUTEINFO_BY_TOPIC), str_of(route), NULL);
}

static const char *assigned_with_unknown_replicas(const char *host)
{
    Mq__QueryAssignmentRequest *request = NEW(query_assignment_request);
    request->topic = named("T");
    request->group = named("g");
    request->endpoints = access_point(host, 8081, 1);
    struct grpc_call *call = start(&app, "QueryAssignment", request);
    answer_with_unknown_replicas();
    expect_code(call, OK);
    const Mq__QueryAssignmentResponse *response = next_response(call, query_assignment_response);
    return shown(response->assignments[0]->message_queue->broker->endpoints);
}

START_TEST(test_an_access_point_that_may_be_a_dead_replica_is_not_assigned_alone)
{
    ck_assert_str_eq(assigned_with_unknown_replicas("10.0.0.3"),
                     "IPv4 10.0.0.3:8081 10.0.0.1:8081 10.0.0.2:8081");
    ck_assert_str_eq(assigned_with_unknown_replicas("10.0.0.2"), BOTH);
    ck_assert_str_eq(assigned_with_unknown_replicas(BALANCER), "name " BALANCER ":8081");

    struct grpc_call *call = start_query("T", access_point("10.0.0.3", 8081, 1));
    answer_with_unknown_replicas();
    expect_code(call, OK);
    const Mq__QueryRouteResponse *response = next_response(call, query_route_response);
    ck_assert_uint_eq(response->message_queues[0]->broker->endpoints->n_addresses, 1);
}
END_TEST

START_TEST(test_an_assignment_needs_valid_names_and_a_readable_queue)
{
    ck_assert_str_eq(assignments_of(group_with("a", 2, 1, 1), group_with("b", 6, 1, 1)), "b/-1:rw");
    struct grpc_call *call = start_assignment("T", "g");
    answer_route_with(group_with("a", 2, 1, 1), group_with("b", 6, 0, 1));
    expect_code(call, FORBIDDEN);
    call = start_assignment("T", "g");
    respond(take(&to_pipeline, GET_ROUTEINFO_BY_TOPIC), RC_NO_PERMISSION);
    expect_code(call, UNAUTHORIZED);
    expect_code(start_assignment("a b", "g"), ILLEGAL_TOPIC);
    expect_code(start_assignment("T", "a b"), ILLEGAL_CONSUMER_GROUP);
    expect_code(start_assignment("T", "CID_RMQ_SYS_own"), ILLEGAL_CONSUMER_GROUP);
}
END_TEST

/* Returns the id and endpoints of the last assignment, or "none" if there are only the `usual` ones. */
static const char *spare_of(const char *groups, const char *own_address, size_t usual)
{
    struct grpc_call *call = start_assignment("T", "g");
    const char *route = quoted("{'ownGrpcAddress':'%s','groups':[%s]}", own_address, groups);
    succeed_with(take(&to_pipeline, GET_ROUTEINFO_BY_TOPIC), str_of(route), NULL);
    expect_code(call, OK);
    const Mq__QueryAssignmentResponse *response = next_response(call, query_assignment_response);
    if (response->n_assignments == usual)
        return "none";
    ck_assert_uint_eq(response->n_assignments, usual + 1);
    const Mq__MessageQueue *first = response->assignments[0]->message_queue;
    const Mq__MessageQueue *spare = response->assignments[usual]->message_queue;
    ck_assert_uint_eq(first->broker->endpoints->n_addresses, spare->broker->endpoints->n_addresses + 1);
    return with_queue(shown(spare->broker->endpoints), spare);
}

static const char *usual_spare(size_t usual)
{
    return spare_of(route_group("a", TWO, TWO_QUEUES), "10.0.0.1:8081", usual);
}

START_TEST(test_a_spare_assignment_names_the_other_replicas_of_a_topics_only_group)
{
    const char *a = route_group("a", TWO ",'10.0.0.2:8091'", TWO_QUEUES);
    ck_assert_str_eq(spare_of(a, "10.0.0.1:8081", 1), "IPv4 10.0.0.2:8081 10.0.0.2:8091 a/-1:rw");
    ck_assert_str_eq(spare_of(a, "10.0.0.2:8091", 1), BOTH " a/-1:rw");
    ck_assert_str_eq(spare_of(a, "10.0.0.3:8081", 1), "none");
    ck_assert_str_eq(spare_of(a, "", 1), "none");
    ck_assert_str_eq(spare_of(route_group("a", ONE, TWO_QUEUES), "10.0.0.1:8081", 1), "none");
    ck_assert_str_eq(spare_of(route_group("a", NAMES, TWO_QUEUES), "a.test:8081", 1), "none");
    const char *both = quoted("%s,%s", a, route_group("b", "'10.0.1.1:8081'", TWO_QUEUES));
    ck_assert_str_eq(spare_of(both, "10.0.0.1:8081", 2), "none");
}
END_TEST

START_TEST(test_a_spare_assignment_is_for_java_and_not_for_lite_topics)
{
    ck_assert_str_eq(usual_spare(1), "IPv4 10.0.0.2:8081 a/-1:rw");
    struct sdk java = app;
    app = new_sdk("go@1", APP_IP);
    app.language = "GO";
    ck_assert_str_eq(usual_spare(1), "none");
    app = java;
    put_group(LITE_GROUP);
    ck_assert_str_eq(usual_spare(1), "none");
}
END_TEST

START_TEST(test_an_orderly_group_has_no_spare_assignment)
{
    put_group("'consumeMessageOrderly':false");
    ck_assert_str_ne(usual_spare(1), "none");
    put_group("'consumeMessageOrderly':true");
    ck_assert_str_eq(usual_spare(2), "none");
}
END_TEST

START_TEST(test_a_spare_assignment_needs_a_java_sdk_after_5_0_0)
{
    app = new_sdk("old@1", APP_IP);
    app.version = "5.0.0";
    ck_assert_str_eq(usual_spare(1), "none");
    app = new_sdk("new@1", APP_IP);
    app.version = "5.0.1";
    ck_assert_str_ne(usual_spare(1), "none");
}
END_TEST

START_TEST(test_a_consumer_has_no_spare_assignment_after_five_minutes_without_a_message)
{
    rig.settings.channel_expired_ms = 3600000;
    for (int round = 0; round < 2; round++) {
        ck_assert_str_ne(usual_spare(1), "none");
        skip_time(300000 - 1);
        settle();
        ck_assert_str_ne(usual_spare(1), "none");
        pass_time(1);
        ck_assert_str_eq(usual_spare(1), "none");
        struct grpc_call *call = start(&app, "ReceiveMessage", receive_request());
        answer_pop(take(&to_pipeline, POP_MESSAGE), &(struct message){.body = STR("job")}, 1);
        expect_code(call, OK);
    }
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("routes");
    TCase *tc = add_case(suite, "gateway", open_gateway, close_gateway);
    tcase_add_test(tc, test_a_route_lists_the_groups_in_turn_with_what_each_queue_allows);
    tcase_add_test(tc, test_a_typed_topic_accepts_its_type_and_another_those_that_all_sdks_know);
    tcase_add_test(tc, test_endpoints_are_distinct_addresses_of_one_scheme_or_a_single_name);
    tcase_add_test(tc, test_a_client_of_the_only_group_keeps_an_access_point_that_is_no_replica);
    tcase_add_test(tc, test_each_release_of_the_node_sdk_gets_endpoints_that_it_can_dial);
    tcase_add_test(tc, test_a_group_warns_when_another_has_its_address);
    tcase_add_test(tc, test_a_missing_topic_has_the_route_of_the_template_if_a_send_creates_it);
    tcase_add_test(tc, test_groups_without_a_grpc_port_are_left_out);
    tcase_add_test(tc, test_only_a_fifo_group_is_assigned_single_queues);
    tcase_add_test(tc, test_an_access_point_that_may_be_a_dead_replica_is_not_assigned_alone);
    tcase_add_test(tc, test_an_assignment_needs_valid_names_and_a_readable_queue);
    tcase_add_test(tc, test_a_spare_assignment_names_the_other_replicas_of_a_topics_only_group);
    tcase_add_test(tc, test_a_spare_assignment_is_for_java_and_not_for_lite_topics);
    tcase_add_test(tc, test_an_orderly_group_has_no_spare_assignment);
    tcase_add_test(tc, test_a_spare_assignment_needs_a_java_sdk_after_5_0_0);
    tcase_add_test(tc, test_a_consumer_has_no_spare_assignment_after_five_minutes_without_a_message);
    return run_suite(suite);
}
