/* test_judge.c - who has signed a request, and which names in it are judged. */
#include "tests/unit/broker/pipeline/access/court.h"

#define CODES_END 32768

/* Every field by which any request names a topic or a group. */
#define NAMING(topic, group)                                                                             \
    "topic", topic, "b", topic, "consumerGroup", group, "group", group, "groupName", group, "destGroup", \
        group, "srcGroup", group

static enum finding ask_any(const char *user, const char *secret, int32_t code)
{
    return court_ask(user, secret, code, BODY_NAMING("T", "g"), FIELDS(NAMING("T", "g")));
}

/* The codes that ann may send, as text. */
static const char *allowed_codes(void)
{
    static char text[2048];
    size_t len = 0;
    for (int32_t code = 0; code < CODES_END; code++)
        if (ask_any("ann", "sesame", code) == FOUND_ALLOWED)
            len += (size_t)snprintf(text + len, sizeof text - len, "%d ", code);
    return text;
}

/* ---- all request codes ---- */

START_TEST(no_code_passes_without_a_signature)
{
    court.ann.super = true;
    for (int32_t code = -1; code < CODES_END; code++)
        ENSURE(ask_any(NULL, "", code) != FOUND_ALLOWED && ask_any("ann", "wrong", code) == FOUND_STRANGER);
}
END_TEST

/* Routes, the leader, a filter's syntax; and 33, 37, 323, 30013 and 30121, which their handlers judge. */
START_TEST(a_user_without_rules_may_next_to_nothing)
{
    ck_assert_str_eq(allowed_codes(), "33 37 46 105 106 206 224 304 323 30001 30013 30016 30026 30121 ");
}
END_TEST

START_TEST(pub_and_sub_are_enough_for_clients_and_no_more)
{
    allow(ACTION_PUB, "Topic:T");
    ck_assert_str_eq(
        allowed_codes(),
        "10 33 37 46 105 106 206 224 304 310 320 323 324 325 370 30001 30013 30016 30026 30121 30130 ");
    court.ann.rule_count = 0;
    allow(ACTION_SUB, "Topic:T");
    allow(ACTION_SUB, "Group:g");
    ck_assert_str_eq(allowed_codes(),
                     "11 12 14 15 29 30 31 32 33 34 35 36 37 38 41 42 46 105 106 206 224 304 309 323 361 400 "
                     "30001 30013 30016 30026 30121 30160 30161 30162 30164 30165 ");
}
END_TEST

START_TEST(each_topic_of_a_list_in_a_field_is_judged)
{
    allow(ACTION_GET, "Group:g");
    allow(ACTION_GET, "Topic:T");
    ck_assert(may(GET_CONSUME_STATS, "consumerGroup", "g", "topicList", "T;T;"));
    ck_assert(!may(GET_CONSUME_STATS, "consumerGroup", "g", "topicList", "T;U;"));
}
END_TEST

START_TEST(no_rule_leads_to_more_rights)
{
    static const int32_t codes[] = {
        AUTH_CREATE_USER, AUTH_UPDATE_USER, AUTH_GET_USER, AUTH_CREATE_ACL,       RAFT_MEMBERS,
        BACKUP,           BACKUP_EXPORT,    DRAIN_CHANGE,  UPDATE_NAMESRV_CONFIG, 200056};
    allow(ACTIONS_ALL, "*");
    for (size_t i = 0; i < sizeof codes / sizeof codes[0]; i++) {
        court.ann.super = false;
        ck_assert_int_eq(ask_any("ann", "sesame", codes[i]), FOUND_FORBIDDEN);
        court.ann.super = true;
        ck_assert_int_eq(ask_any("ann", "sesame", codes[i]), FOUND_ALLOWED);
    }
}
END_TEST

START_TEST(without_rules_the_cluster_still_belongs_to_super_users)
{
    static const int32_t codes[] = {AUTH_UPDATE_USER,     RAFT_MEMBERS, BACKUP,
                                    BACKUP_EXPORT,        DRAIN_CHANGE, UPDATE_NAMESRV_CONFIG,
                                    UPDATE_BROKER_CONFIG, RAFT_TRANSFER};
    struct judge_opts opts = court_opts();
    opts.authorizes = false;
    judge_free(court.judge);
    court.judge = judge_new(&opts);
    ck_assert(may_send("T") && may(DELETE_TOPIC_IN_BROKER, "topic", "T") && may_with(GET_BROKER_CONFIG, ""));
    judge_message(court.judge, &court.cmd, &court.peer, &(struct message){.topic = STR("T")}, &court.verdict);
    ck_assert_int_eq(court.verdict.finding, FOUND_ALLOWED);
    for (size_t i = 0; i < sizeof codes / sizeof codes[0]; i++) {
        court.ann.super = false;
        ck_assert_int_eq(ask_any("ann", "sesame", codes[i]), FOUND_FORBIDDEN);
        court.ann.super = true;
        ck_assert_int_eq(ask_any("ann", "sesame", codes[i]), FOUND_ALLOWED);
    }
}
END_TEST

/* ---- names ---- */

START_TEST(each_element_of_a_list_counts)
{
    allow(ACTIONS_ALL, "*");
    deny(ACTIONS_ALL, "Topic:no");
    deny(ACTIONS_ALL, "Group:no");
    static const struct {
        int32_t code;
        const char *before, *after;
    } rows[] = {
        {HEART_BEAT, "{\"consumerDataSet\":[{\"groupName\":\"g\"},{\"groupName\":\"", "\"}]}"},
        {HEART_BEAT, "{\"consumerDataSet\":{\"a\":{\"groupName\":\"",
         "\"}}}"}, /* handlers take an object, too */
        {HEART_BEAT, "{\"consumerDataSet\":[{\"groupName\":\"g\",\"groupName\":\"", "\"}]}"},
        {HEART_BEAT, "{\"x\":{\"groupName\":\"", "\"},\"consumerDataSet\":[{\"$ref\":\"$.x\"}]}"},
        {HEART_BEAT,
         "{\"consumerDataSet\":[{\"groupName\":\"g\",\"subscriptionDataSet\":[{\"topic\":\"T\"},{\"topic\":"
         "\"",
         "\"}]}]}"},
        {LOCK_BATCH_MQ, "{\"consumerGroup\":\"g\",\"mqSet\":[{\"topic\":\"", "\"},{\"topic\":\"T\"}]}"},
        {DELETE_TOPIC_IN_BROKER_LIST, "{\"topicList\":[\"T\",\"", "\"]}"},
        {DELETE_SUBSCRIPTION_GROUP_LIST, "{\"groupNameList\":[\"g\",\"", "\"]}"},
        {UNLOCK_BATCH_MQ, "{\"consumerGroup\":\"", "\",\"mqSet\":[]}"},
        {UPDATE_AND_CREATE_TOPIC_LIST, "{\"topicConfigList\":[{\"topicName\":\"T\"},{\"topicName\":\"",
         "\"}]}"},
        {UPDATE_AND_CREATE_SUBSCRIPTIONGROUP_LIST,
         "{\"groupConfigList\":[{\"groupName\":\"g\"},{\"groupName\":\"", "\"}]}"},
    };
    static const char *const names[] = {"yes", "no", "n\\u006f", "no\\u0000x", "", "\"broken"};
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        for (size_t n = 0; n < sizeof names / sizeof names[0]; n++) {
            char body[256];
            snprintf(body, sizeof body, "%s%s%s", rows[i].before, names[n], rows[i].after);
            ck_assert_msg(may_with(rows[i].code, body) == (n == 0), "%s", body);
        }
    }
}
END_TEST

#define SUBSCRIBING(topic) \
    "{\"consumerDataSet\":[{\"groupName\":\"g\",\"subscriptionDataSet\":[{\"topic\":\"" topic "\"}]}]}"

START_TEST(only_a_heartbeat_may_name_its_own_groups_pop_retry_topic)
{
    allow(ACTION_SUB, "Group:g");
    ck_assert(may_with(HEART_BEAT, SUBSCRIBING("%RETRY%g_T")));
    ck_assert(!may_with(HEART_BEAT, SUBSCRIBING("%RETRY%g2")));
    ck_assert(!may_with(HEART_BEAT, SUBSCRIBING("%RETRY%h_T")));
    ck_assert(!may_pull("%RETRY%g_T"));
}
END_TEST

START_TEST(a_name_is_not_cut_at_a_nul)
{
    struct remoting_out out;
    allow(ACTION_SUB, "Group:*");
    deny(ACTION_SUB, "Group:victim");
    remoting_request(&out, REMOTING_BINARY, SEND_MESSAGE_V2, 1, false);
    remoting_put_str(&out, "b", STR("%RETRY%victim\0x"));
    ck_assert_int_eq(court_judge("ann", "sesame", &out, STR("body")), FOUND_FORBIDDEN);
}
END_TEST

START_TEST(fields_that_a_request_may_have_count_when_it_has_them)
{
    allow(ACTION_UPDATE | ACTION_GET, "Group:g");
    ck_assert(may(MOVE_OFFSETS, "group", "g") && may(GET_CONSUMER_LIST_BY_GROUP, "consumerGroup", "g"));
    ck_assert(!may(MOVE_OFFSETS, "group", "g", "srcGroup", "h") &&
              !may(MOVE_OFFSETS, "group", "g", "topic", "T"));
    ck_assert(!may(CLONE_GROUP_OFFSET, "group", "g", "srcGroup", "g", "destGroup", "h"));
    ck_assert(!may(GET_CONSUMER_LIST_BY_GROUP, "consumerGroup", "g", "clientID", "c"));
    ck_assert(may(UNREGISTER_CLIENT, "producerGroup", "p") && !may(UNREGISTER_CLIENT, "consumerGroup", "g"));
}
END_TEST

static bool may_use(int32_t code, const char *topic, const char *properties)
{
    (void)ask_any("ann", "sesame", code);
    struct message m = {.topic = str_of(topic), .properties = str_of(properties)};
    judge_message(court.judge, &court.cmd, &court.peer, &m, &court.verdict);
    return court.verdict.finding == FOUND_ALLOWED;
}

START_TEST(a_message_counts_by_its_real_topic)
{
    allow(ACTION_PUB | ACTION_SUB, "Topic:T");
    ck_assert(may_use(VIEW_MESSAGE_BY_ID, "T", "") && may_use(CONSUMER_SEND_MSG_BACK, "T", ""));
    ck_assert(!may_use(VIEW_MESSAGE_BY_ID, "U", "REAL_TOPIC\1T\2") && !may_use(MESSAGE_FACTS, "T", ""));
    ck_assert(may_use(END_TRANSACTION, TOPIC_HALVES, "REAL_TOPIC\1T\2"));
    ck_assert(!may_use(END_TRANSACTION, TOPIC_HALVES, "REAL_TOPIC\1U\2") &&
              !may_use(END_TRANSACTION, TOPIC_HALVES, ""));
    /* Not before its time. */
    ck_assert(!may_use(VIEW_MESSAGE_BY_ID, TOPIC_HALVES, "REAL_TOPIC\1T\2"));
    ck_assert(!may_use(CONSUMER_SEND_MSG_BACK, TOPIC_HALVES, "REAL_TOPIC\1T\2"));
    allow(ACTION_GET, "Topic:*");
    ck_assert(may_use(VIEW_MESSAGE_BY_ID, TOPIC_HALVES, "REAL_TOPIC\1T\2"));
}
END_TEST

/* ---- who it is ---- */

START_TEST(a_changed_secret_holds_at_once)
{
    ck_assert_int_eq(ask_any("ann", "sesame", RAFT_STATUS), FOUND_ALLOWED);
    uint64_t edition = judge_edition(court.judge);
    strcpy(court.ann.secret, "new");
    court.edition++;
    ck_assert_int_eq(ask_any("ann", "sesame", RAFT_STATUS), FOUND_STRANGER);
    ck_assert_int_eq(ask_any("ann", "new", RAFT_STATUS), FOUND_ALLOWED);
    ck_assert_uint_ne(judge_edition(court.judge), edition);
}
END_TEST

static enum finding judge_again(uint64_t key_serial)
{
    judge_verified_request(court.judge, &court.cmd, &court.peer, key_serial, &court.verdict);
    return court.verdict.finding;
}

START_TEST(a_threads_check_counts_only_for_the_users_current_key)
{
    uint64_t serial;
    (void)judge_key_of(court.judge, &court.ann, &serial);
    ck_assert_int_eq(ask_any("bob", "sesame", SEND_MESSAGE), FOUND_STRANGER);
    ck_assert_int_eq(judge_again(serial), FOUND_STRANGER);
    /* The wrong secret shows whether the signature is checked a second time. */
    ck_assert_int_eq(ask_any("ann", "wrong", SEND_MESSAGE), FOUND_STRANGER);
    ck_assert_int_eq(judge_again(serial + 1), FOUND_STRANGER);
    ck_assert_int_eq(judge_again(serial), FOUND_FORBIDDEN);
    allow(ACTION_PUB, "Topic:T");
    ck_assert_int_eq(judge_again(serial), FOUND_ALLOWED);
    court.edition++;
    ck_assert_int_eq(judge_again(serial), FOUND_STRANGER);
}
END_TEST

START_TEST(neither_an_unknown_nor_a_disabled_user_passes)
{
    ck_assert_int_eq(ask_any("bob", "", RAFT_STATUS), FOUND_STRANGER);
    ck_assert(court.verdict.by_table && !court.verdict.user);
    ck_assert_int_eq(ask_any("bob\nforged line", "", RAFT_STATUS), FOUND_STRANGER);
    ck_assert_ptr_null(strchr(court.verdict.why, '\n'));
    court.ann.super = true;
    court.ann.enabled = false;
    ck_assert_int_eq(ask_any("ann", "sesame", RAFT_STATUS), FOUND_STRANGER);
    ck_assert(!judge_allows_user(court.judge, STR("ann"), &court.peer,
                                 &(struct need){RESOURCE_TOPIC, STR("T"), ACTION_PUB, false}));
}
END_TEST

START_TEST(an_address_that_is_vouched_for_needs_no_signature_but_rules)
{
    court.peer = court.trusted;
    ck_assert_int_eq(ask_any(NULL, "", SEND_MESSAGE), FOUND_FORBIDDEN);
    allow(ACTION_PUB, "Topic:T");
    ck_assert_int_eq(ask_any(NULL, "", SEND_MESSAGE), FOUND_ALLOWED);
}
END_TEST

static enum finding ask_sealed(const struct cluster_key *key, int32_t code)
{
    struct remoting_out out;
    remoting_request(&out, REMOTING_JSON, code, 1, false);
    remoting_put_str(&out, "topic", STR("T"));
    cluster_key_seal(key, &out, STR(""));
    return court_judge(NULL, "", &out, STR(""));
}

START_TEST(the_clusters_key_is_for_brokers_and_nothing_else_is)
{
    struct cluster_key *ours, *other;
    char text[] = "{\"accessKey\":\"cluster\",\"secretKey\":\"only-a-test-0000\"}";
    ck_assert_int_eq(cluster_key_new(&(struct cluster_key_settings){.text = text}, &ours, NULL), 0);
    *strchr(text, '0') = '1';
    ck_assert_int_eq(cluster_key_new(&(struct cluster_key_settings){.text = text}, &other, NULL), 0);
    ck_assert_int_eq(ask_sealed(ours, REPLICA_REPORT), FOUND_STRANGER); /* this judge has no key */
    struct judge_opts opts = court_opts();
    opts.cluster_key = ours;
    opts.authorizes = _i;
    judge_free(court.judge);
    court.judge = judge_new(&opts);
    ck_assert_int_eq(ask_sealed(ours, REPLICA_REPORT), FOUND_ALLOWED);
    ck_assert(!court.verdict.by_table);
    ck_assert_int_eq(ask_sealed(other, REPLICA_REPORT), FOUND_STRANGER);
    ck_assert_int_eq(ask_sealed(ours, SEND_MESSAGE), FOUND_FORBIDDEN);
    court.ann.super = true;
    ck_assert_int_eq(ask_any("ann", "sesame", REGISTER_BROKER), FOUND_STRANGER);
    ck_assert_int_eq(ask_any("ann", "sesame", REPLICA_REPORT), FOUND_STRANGER);
    cluster_key_free(ours);
    cluster_key_free(other);
}
END_TEST

START_TEST(lists_of_codes_are_numbers_and_have_a_limit)
{
    struct code_list list;
    char text[2 * CODE_LIST_MAX + 3] = "";
    ck_assert(code_list_read("105, 106", &list, NULL) == 0 && list.count == 2 && list.codes[1] == 106);
    ck_assert(code_list_read("105,x", &list, NULL) != 0 && code_list_read("4294967306", &list, NULL) != 0);
    for (uint32_t n = 1; n <= CODE_LIST_MAX + 1; n++)
        ck_assert((code_list_read(strcat(text, "1,"), &list, NULL) == 0) == (n <= CODE_LIST_MAX));
}
END_TEST

/* Returns the finding on the gRPC port. The signature is that of 20270102T030405Z with the secret of ann. */
static enum finding judge_call(const char *user, const char *date)
{
    enum finding on_remoting_port =
        court_ask(NULL, "", SEND_MESSAGE_V2, "",
                  FIELDS("b", "T", "AccessKey", user, SIGNATURE_DATE_FIELD, date, "Signature",
                         "5AF2A5ECAF167C594C7D6A88EB521ED2D1C7480D"));
    ck_assert_int_eq(on_remoting_port, *user ? FOUND_STRANGER : FOUND_UNSIGNED);
    judge_request_or_call(court.judge, &court.cmd, &court.peer, &court.verdict);
    ck_assert(judge_knows_caller(court.judge, &court.cmd, &court.peer) ==
              (court.verdict.finding == FOUND_ALLOWED));
    return court.verdict.finding;
}

START_TEST(a_signed_date_counts_only_on_the_grpc_port)
{
    allow(ACTION_PUB, "Topic:T");
    ck_assert_int_eq(judge_call("ann", "20270102T030405Z"), FOUND_ALLOWED);
    ck_assert_int_eq(judge_call("ann", "20270102T030406Z"), FOUND_STRANGER);
    ck_assert_int_eq(judge_call("bob", "20270102T030405Z"), FOUND_STRANGER);
    ck_assert_int_eq(judge_call("", "20270102T030405Z"), FOUND_UNSIGNED);
    ck_assert_ptr_nonnull(strstr(court.verdict.why, "gRPC client"));
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("judge");
    TCase *tc = add_case(suite, "judge", court_open, court_close);
    tcase_add_test(tc, no_code_passes_without_a_signature);
    tcase_add_test(tc, a_user_without_rules_may_next_to_nothing);
    tcase_add_test(tc, pub_and_sub_are_enough_for_clients_and_no_more);
    tcase_add_test(tc, each_topic_of_a_list_in_a_field_is_judged);
    tcase_add_test(tc, no_rule_leads_to_more_rights);
    tcase_add_test(tc, without_rules_the_cluster_still_belongs_to_super_users);
    tcase_add_test(tc, each_element_of_a_list_counts);
    tcase_add_test(tc, only_a_heartbeat_may_name_its_own_groups_pop_retry_topic);
    tcase_add_test(tc, a_name_is_not_cut_at_a_nul);
    tcase_add_test(tc, fields_that_a_request_may_have_count_when_it_has_them);
    tcase_add_test(tc, a_message_counts_by_its_real_topic);
    tcase_add_test(tc, a_changed_secret_holds_at_once);
    tcase_add_test(tc, a_threads_check_counts_only_for_the_users_current_key);
    tcase_add_test(tc, neither_an_unknown_nor_a_disabled_user_passes);
    tcase_add_test(tc, an_address_that_is_vouched_for_needs_no_signature_but_rules);
    tcase_add_loop_test(tc, the_clusters_key_is_for_brokers_and_nothing_else_is, 0, 2);
    tcase_add_test(tc, lists_of_codes_are_numbers_and_have_a_limit);
    tcase_add_test(tc, a_signed_date_counts_only_on_the_grpc_port);
    return run_suite(suite);
}
