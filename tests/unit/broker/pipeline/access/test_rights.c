/*
 * test_rights.c - the rights that docs/security/acl.md names for each request, against those that the judge demands.
 * A lax row of requests.def breaks nothing that a user would report, so the table stands here a second time.
 */
#include "common/audit/audit_codes.h"
#include "tests/unit/broker/pipeline/access/court.h"

#define WIDE_CODES_FIRST 200000
#define CODES_END        200200
#define CODES_MAX        24

enum {
    PUB = ACTION_PUB,
    SUB = ACTION_SUB,
    CREATE = ACTION_CREATE,
    UPDATE = ACTION_UPDATE,
    DELETE = ACTION_DELETE,
    GET = ACTION_GET,
    LIST = ACTION_LIST,
};

/* Of each set one action is enough, and an empty set demands nothing. */
static const struct rights {
    int32_t codes[CODES_MAX];
    uint32_t topic, group, cluster, message;
    bool no_leader;
} table[] = {
    {{GET_ROUTEINFO_BY_TOPIC, GET_BROKER_CLUSTER_INFO, GET_ALL_TOPIC_LIST_FROM_NAMESERVER,
      GET_TOPICS_BY_CLUSTER, GET_SYSTEM_TOPIC_LIST_FROM_NS, ABSENT_BROKERS, WATCH_LEADER, RAFT_STATUS},
     .no_leader = true},
    {.codes = {CHECK_CLIENT_CONFIG, CATALOGUE_SHARE}},
    /* clients */
    {{SEND_MESSAGE, SEND_MESSAGE_V2, SEND_BATCH_MESSAGE, SEND_REPLY_MESSAGE, SEND_REPLY_MESSAGE_V2},
     .topic = PUB},
    {{ORDERED_BACKLOG}, .topic = PUB},
    {{END_TRANSACTION}, .message = PUB},
    {{RECALL_MESSAGE}, .topic = PUB, .message = PUB},
    {{PULL_MESSAGE, LITE_PULL_MESSAGE}, .topic = SUB, .group = SUB, .message = SUB},
    {{POP_LITE_MESSAGE, LITE_SUBSCRIPTION_CTL, HEART_BEAT, LOCK_BATCH_MQ, UNLOCK_BATCH_MQ, QUERY_ASSIGNMENT},
     .topic = SUB,
     .group = SUB},
    {{POP_MESSAGE, ACK_MESSAGE, BATCH_ACK_MESSAGE, CHANGE_MESSAGE_INVISIBLETIME, PEEK_MESSAGE, NOTIFICATION,
      POLLING_INFO},
     .topic = SUB,
     .group = SUB},
    {{UNREGISTER_CLIENT}, .group = SUB},
    {{REDELIVER, REDELIVERY_CHECK}, .topic = SUB, .group = SUB},
    {{LETTER_STATES}, .group = SUB | GET},
    {{LETTERS_MARK_RESENT}, .group = SUB},
    {{LETTERS_DISCARD}, .group = UPDATE},
    {{CONSUMER_SEND_MSG_BACK, CONSUME_MESSAGE_DIRECTLY}, .group = SUB, .message = SUB},
    {{QUERY_CONSUMER_OFFSET}, .topic = SUB | GET, .group = SUB | GET},
    {{UPDATE_CONSUMER_OFFSET}, .topic = SUB | UPDATE, .group = SUB | UPDATE},
    {{GET_CONSUMER_LIST_BY_GROUP}, .group = SUB | GET},
    {{QUERY_MESSAGE, SEARCH_OFFSET_BY_TIMESTAMP, GET_MAX_OFFSET, GET_MIN_OFFSET, GET_EARLIEST_MSG_STORETIME},
     .topic = SUB | GET},
    {{VIEW_MESSAGE_BY_ID}, .message = SUB | GET},
    /* operators who look */
    {{MESSAGE_FACTS}, .message = GET},
    {{MESSAGE_RECENT, GET_TOPIC_CONFIG, GET_TOPIC_STATS_INFO, QUERY_TOPIC_CONSUME_BY_WHO, RESIZE_PLAN,
      PREVIEW_DELETION},
     .topic = GET},
    {{GET_SUBSCRIPTIONGROUP_CONFIG, GET_CONSUMER_CONNECTION_LIST, GET_CONSUMER_RUNNING_INFO,
      QUERY_TOPICS_BY_CONSUMER},
     .group = GET},
    {{QUERY_CONSUME_QUEUE, GET_CONSUME_STATS, INVOKE_BROKER_TO_GET_CONSUMER_STATUS,
      QUERY_SUBSCRIPTION_BY_CONSUMER, QUERY_CONSUME_TIME_SPAN},
     .topic = GET,
     .group = GET},
    {{GET_ALL_TOPIC_CONFIG, GET_SYSTEM_TOPIC_LIST_FROM_BROKER, GET_QUOTAS}, .topic = LIST | GET},
    {{GET_ALL_SUBSCRIPTIONGROUP_CONFIG}, .group = LIST | GET},
    {{GET_BROKER_RUNTIME_INFO, GET_BROKER_CONFIG, GET_BROKER_HA_STATUS}, .cluster = GET, .no_leader = true},
    {{GET_ALL_CONSUMER_OFFSET, GET_ALL_DELAY_OFFSET, GET_PRODUCER_CONNECTION_LIST, GET_ALL_PRODUCER_INFO,
      GET_BROKER_CONSUME_STATS, VIEW_BROKER_STATS_DATA, STATS_CHANGES, TRANSACTION_LIST, TRANSACTION_STATUS,
      DRAIN_LIST, CONTROLLER_GET_METADATA_INFO, CONTROLLER_GET_SYNC_STATE_DATA, GET_KV_CONFIG,
      GET_KVLIST_BY_NAMESPACE, GET_NAMESRV_CONFIG, GET_ALL_MESSAGE_REQUEST_MODE},
     .cluster = GET},
    {{GET_BROKER_LITE_INFO, MIGRATION_STATUS, GET_READERS, RETIREMENT_STATUS, PARKED_LIST}, .cluster = GET},
    {{CATALOGUE_STATUS, CATALOGUE_DIFFERENCES}, .cluster = GET},
    {{RETIREMENT_CHANGE}, .cluster = UPDATE},
    {{GET_PARENT_TOPIC_INFO, GET_LITE_TOPIC_INFO}, .topic = GET},
    {{GET_LITE_CLIENT_INFO}, .topic = GET, .group = GET},
    {{GET_LITE_GROUP_INFO}, .group = GET, .message = GET},
    /* operators who change */
    {{TRIGGER_LITE_DISPATCH}, .group = UPDATE},
    {{UPDATE_AND_CREATE_TOPIC, UPDATE_AND_CREATE_TOPIC_LIST, UPDATE_AND_CREATE_STATIC_TOPIC},
     .topic = CREATE},
    {{DELETE_TOPIC_IN_BROKER, DELETE_TOPIC_IN_BROKER_LIST, DELETE_TOPIC_IN_NAMESRV, STATIC_RELEASE},
     .topic = DELETE},
    {{UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, UPDATE_AND_CREATE_SUBSCRIPTIONGROUP_LIST}, .group = CREATE},
    {{DELETE_SUBSCRIPTIONGROUP, DELETE_SUBSCRIPTION_GROUP_LIST}, .group = DELETE},
    {{UPDATE_AND_GET_GROUP_FORBIDDEN, INVOKE_BROKER_TO_RESET_OFFSET, MOVE_OFFSETS, CLONE_GROUP_OFFSET,
      RELEASE_READER},
     .topic = UPDATE,
     .group = UPDATE},
    {{SKIP_MESSAGE}, .topic = SUB | GET, .group = UPDATE},
    {{RESUME_CHECK_HALF_MESSAGE}, .message = UPDATE},
    {{TIMER_CANCEL, TRANSACTION_DECIDE}, .topic = UPDATE, .message = UPDATE},
    {{PARKED_OF_TOPIC}, .topic = SUB | GET},
    {{UPDATE_BROKER_CONFIG, SET_MESSAGE_REQUEST_MODE, CLEAN_EXPIRED_CONSUMEQUEUE, CLEAN_UNUSED_TOPIC,
      DELETE_EXPIRED_COMMITLOG, RAFT_TRANSFER, DRAIN_REPLICA, CONTROLLER_ELECT_MASTER, FORGET_BROKER,
      PUT_KV_CONFIG, DELETE_KV_CONFIG, WIPE_WRITE_PERM_OF_BROKER, ADD_WRITE_PERM_OF_BROKER,
      REGISTER_TOPIC_IN_NAMESRV},
     .cluster = UPDATE},
};

/* NULL: for Super users only. */
/* No code lies between those of 16 bits and RocketMQ's for POP. */
static int32_t next_code(int32_t code)
{
    return code == INT16_MAX ? WIDE_CODES_FIRST : code + 1;
}

static const struct rights *rights_of(int32_t code)
{
    for (const struct rights *r = table; r < table + sizeof table / sizeof table[0]; r++)
        for (const int32_t *c = r->codes; *c != 0; c++)
            if (*c == code)
                return r;
    return NULL;
}

/* The request names a topic and a group in every way there is. */
static bool may_ask(int32_t code)
{
    return court_ask("ann", "sesame", code, BODY_NAMING("T", "g"),
                     FIELDS("topic", "T", "b", "T", "consumerGroup", "g", "group", "g", "groupName", "g",
                            "destGroup", "g", "parentTopic", "T")) == FOUND_ALLOWED;
}

/* The actions on `resource` of which one is enough for a user who may do everything else; 0: it needs none. */
static uint32_t demanded(int32_t code, const char *resource)
{
    uint32_t enough = 0;
    for (uint32_t action = 1; action < ACTIONS_ALL; action <<= 1) {
        court.ann.rule_count = 0;
        allow(ACTIONS_ALL, "*")->policy = POLICY_DEFAULT;
        deny(ACTIONS_ALL, resource)->policy = POLICY_DEFAULT;
        allow(action, resource);
        enough |= may_ask(code) ? action : 0;
    }
    ck_assert_msg(enough != 0, "no action is enough for code %d", code);
    return enough == ACTIONS_ALL ? 0 : enough;
}

START_TEST(each_code_needs_exactly_its_rights)
{
    for (int32_t code = 0; code < CODES_END; code = next_code(code)) {
        const struct rights *r = rights_of(code);
        if (!r)
            continue;
        ck_assert_msg(demanded(code, "Topic:*") == r->topic, "code %d, on the topic", code);
        ck_assert_msg(demanded(code, "Group:*") == r->group, "code %d, on the group", code);
        ck_assert_msg(demanded(code, "Cluster:*") == r->cluster, "code %d, on the cluster", code);
        ck_assert_msg(needs_of_message(code, &(struct message){.topic = STR("T")}).actions == r->message,
                      "code %d, on its message", code);
        ck_assert_msg(needs_no_leader(code) == r->no_leader, "code %d, by an outdated table", code);
    }
}
END_TEST

START_TEST(no_rule_allows_another_code)
{
    allow(ACTIONS_ALL, "*");
    for (int32_t code = 0; code < CODES_END; code = next_code(code))
        if (!rights_of(code) && may_ask(code))
            ck_abort_msg("code %d has NEEDS in requests.def, and no row here", code);
}
END_TEST

START_TEST(an_ack_without_its_namespace_is_judged_by_the_whole_topic)
{
    const char *marked = "0 1 1 998 0 b 0 0", *plain = "0 1 1 0 0 b 0 0";
    int32_t code = _i ? CHANGE_MESSAGE_INVISIBLETIME : ACK_MESSAGE;
    allow(SUB, "Group:shop%g");
    allow(SUB, "Topic:shop%T");
    allow(SUB, "Topic:U");
    ck_assert(may(code, "consumerGroup", "shop%g", "topic", "T", "extraInfo", marked));
    ck_assert(may(code, "consumerGroup", "shop%g", "topic", "shop%T", "extraInfo", marked));
    ck_assert(!may(code, "consumerGroup", "shop%g", "topic", "U", "extraInfo", marked));
    ck_assert(!may(code, "consumerGroup", "shop%g", "topic", "T", "extraInfo", plain));
    ck_assert(may(code, "consumerGroup", "shop%g", "topic", "U", "extraInfo", plain));
}
END_TEST

static bool is_topic_t(void *arg, const struct need *need)
{
    (void)arg;
    return str_is(need->name, "T");
}

START_TEST(light_queues_need_their_own_rights_and_lite_topics_their_parents)
{
    allow(SUB, "Group:g");
    allow(PUB | SUB, "Topic:T");
    allow(PUB | SUB, "Topic:%LMQ%mine");
    ck_assert(may(SEND_MESSAGE_V2, "b", "T", "i", "INNER_MULTI_DISPATCH\1%LMQ%mine\2"));
    ck_assert(!may(SEND_MESSAGE_V2, "b", "T", "i", "INNER_MULTI_DISPATCH\1%LMQ%mine,%LMQ%other\2"));
    ck_assert(!may(SEND_MESSAGE, "topic", "T", "properties", "INNER_MULTI_DISPATCH\1%LMQ%other\2"));
    ck_assert(may_pull("%LMQ%mine") && !may_pull("%LMQ%other"));
    allow(SUB, "Topic:%LMQ%*");
    ck_assert(may_pull("%LMQ%$T$a") && !may_pull("%LMQ%$U$a") && !may_pull("%LMQ%$T$a$U"));

    struct bld body = bld_of(256);
    batch_put(&body, 0, STR(""), STR("x"));
    batch_put(&body, 0, STR("INNER_MULTI_DISPATCH\1%LMQ%other\2"), STR("x"));
    struct buf *batch = bld_take(&body);
    struct remoting_cmd cmd = {.code = SEND_BATCH_MESSAGE,
                               .field_count = 1,
                               .fields = {{STR("b"), STR("T")}},
                               .body = {(const char *)batch->data, batch->len}};
    struct err err;
    ck_assert_int_eq(needs_each(&cmd, is_topic_t, NULL, &err), ERR_NO_PERMISSION);
    buf_unref(batch);
}
END_TEST

static bool changes(const struct rights *r)
{
    uint32_t all = r->topic | r->group | r->cluster | r->message;
    return all != 0 && (all & ~(uint32_t)(CREATE | UPDATE | DELETE)) == 0;
}

START_TEST(the_clusters_key_is_good_for_these_codes_only)
{
    char text[256] = "";
    size_t len = 0;
    for (int32_t code = 0; code < CODES_END && len < sizeof text; code = next_code(code))
        if (needs_cluster_key(code) != CLUSTER_KEY_USELESS)
            len += (size_t)snprintf(text + len, sizeof text - len, "%d%s ", code,
                                    needs_cluster_key(code) == CLUSTER_KEY_NEEDED ? "!" : "");
    /* With a "!": no user may send it. */
    ck_assert_str_eq(
        text, "103! 104! 105 106 300 322! 30016 30023! 30031! 30094! 30095! 30096! 30097! 30120! 30125! ");
}
END_TEST

static bool is_always_recorded(int32_t code)
{
    return audit_kind_of(&(struct remoting_cmd){.code = code}) == AUDIT_CHANGE;
}

START_TEST(what_needs_a_right_to_change_is_always_in_the_audit_trail)
{
    static const int32_t of_supers[] = {AUTH_CREATE_USER, AUTH_UPDATE_USER, AUTH_DELETE_USER,
                                        AUTH_CREATE_ACL,  AUTH_UPDATE_ACL,  AUTH_DELETE_ACL,
                                        RAFT_MEMBERS,     DRAIN_CHANGE,     UPDATE_NAMESRV_CONFIG};
    for (size_t i = 0; i < sizeof of_supers / sizeof of_supers[0]; i++)
        ck_assert_msg(is_always_recorded(of_supers[i]), "code %d", of_supers[i]);
    for (int32_t code = 0; code < CODES_END; code = next_code(code)) {
        bool has_no_effect = code == CLEAN_EXPIRED_CONSUMEQUEUE || code == CLEAN_UNUSED_TOPIC;
        if (rights_of(code) && changes(rights_of(code)) && !has_no_effect)
            ck_assert_msg(is_always_recorded(code), "code %d", code);
    }
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("rights");
    TCase *tc = add_case(suite, "rights", court_open, court_close);
    tcase_add_test(tc, each_code_needs_exactly_its_rights);
    tcase_add_test(tc, no_rule_allows_another_code);
    tcase_add_loop_test(tc, an_ack_without_its_namespace_is_judged_by_the_whole_topic, 0, 2);
    tcase_add_test(tc, light_queues_need_their_own_rights_and_lite_topics_their_parents);
    tcase_add_test(tc, the_clusters_key_is_good_for_these_codes_only);
    tcase_add_test(tc, what_needs_a_right_to_change_is_always_in_the_audit_trail);
    return run_suite(suite);
}
