/* Pulls under special conditions: guessed offsets, unknown subscriptions, resized topics, budgets and lost clients. */
#define RIG_MODULES                                                                         \
    MODULE_resizer, MODULE_consume_handlers, MODULE_client_handlers, MODULE_admin_handlers, \
        MODULE_report_handlers, MODULE_second
#include "broker/messaging/consume/harvest.h"
#include "broker/messaging/consume/young.h"
#include "broker/messaging/stats/recent.h"
#include "broker/state/readers/readers.h"
#include "broker/state/tables/resizes.h"
#include "tests/unit/broker/messaging/consume/consume_rig.h"

#define TAG(tag) "TAGS\1" tag "\2"

static void begin(void)
{
    begin_clocked();
    configure_group("g", "consumeEnable:true");
    store_messages("T", 0, 10, TAG("a"));
}

START_TEST(a_pull_is_counted_and_recorded)
{
    heartbeat("c", "g", PUSHES, "T", "b");
    store_messages("T", 0, 2, TAG("b"));
    finds(pull_at(8, 0), 12);
    size_t bytes = rig_answer(ASKED)->body.len;
    ck_assert(counted(pulls) == 1 && counted(pull_messages) == 2 && counted(pull_bytes) == bytes);
    const struct flow_total *total = flows_total(rig.m.flows, topic_named("T")->uid, STR("g"));
    ck_assert(total && total->messages == 2 && total->bytes == bytes);
    for (uint64_t offset = 7; offset < 12; offset++) {
        struct recent_pull seen;
        ck_assert_uint_eq(recent_pulls(rig.m.recent, topic_named("T")->uid, 0, offset, &seen, 1),
                          offset >= 8);
        ck_assert(offset < 8 || (seen.given == (offset >= 10) && !strcmp(seen.client, "c")));
    }
    uint64_t change = flows_next_change(rig.m.flows);
    expect_next(pull_with(0, 0, "queueId", "1"), RC_PULL_NOT_FOUND, 0);
    ck_assert(flows_changed(rig.m.flows, topic_named("T")->uid, change));
}
END_TEST

/* Before its first heartbeat, a Java consumer gets every message and compares the tags itself. */
START_TEST(the_record_of_a_pull_says_whether_the_broker_knew_its_filter)
{
    bool is_known = _i;
    rig.language = LANG_JAVA;
    if (is_known)
        heartbeat("c", "g", PUSHES, "T", "a");
    finds(pull_with(0, COMMITS, "commitOffset", "0"), 5);
    succeeds(call(MESSAGE_RECENT, "topic", "T", "queueId", "0", "queueOffset", "0"));
    struct json_doc *doc;
    struct err err;
    ck_assert_int_eq(json_parse(rig_answer(ASKED)->body, 100, &doc, &err), 0);
    const struct json *pull = json_first(json_root(doc), "pulls");
    ck_assert(json_get_bool(pull, "given", false));
    ck_assert_int_eq(json_get_bool(pull, "lacksFilter", false), !is_known);
    json_free(doc);
}
END_TEST

START_TEST(a_consumer_that_has_guessed_its_start_is_sent_to_the_groups_offset)
{
    rig.language = LANG_CPP;
    heartbeat("c", "g", PUSHES, "T", "*");
    finds(pull_with(2, 0, "commitOffset", "-1"), 7);
    finds(pull_with(7, 0, "commitOffset", "-1"), 10); /* It has committed nothing yet, but has read on. */
    commit("g", "T", 0, 4);
    moves_to(pull_with(10, 0, "commitOffset", "-1"), 4);
    moves_to(pull_with(0, 0, "commitOffset", "-1"), 4);
    finds(pull_with(4, 0, "commitOffset", "-1"), 9);
    finds(pull_with(0, 0, "commitOffset", "4"), 5);
    moves_to(pull_with(5, 0, "commitOffset", "-1"), 4);
    become_follower();
    ask_pull(HELD, 4, 0, "commitOffset", "-1");
    ck_assert(!is_served_here(HELD));
}
END_TEST

START_TEST(a_negative_offset_leads_to_the_groups_and_is_not_counted_as_late)
{
    commit("g", "T", 0, (uint64_t)_i);
    moves_to(pull_at(-1, OWN_FILTER), _i);
    ck_assert_uint_eq(counted(pulls_too_late), _i == 0);
    ck_assert_ptr_null(pulls_last(rig.m.pulls, queue_of_t(0)).client);
}
END_TEST

START_TEST(a_pull_gets_no_message_before_its_place_is_stored)
{
    static const struct {
        int err;
        int32_t code;
    } rows[] = {
        {ERR_LOST, RC_SUCCESS}, {ERR_NOT_LEADER, RC_SUCCESS}, {ERR_TIMEOUT, RC_SERVICE_NOT_AVAILABLE}};
    heartbeat("c", "g", PUSHES, "T", "*");
    ask_pull(ASKED, 3, 0, NULL);
    run_loop();
    ck_assert(!rig_answered(ASKED));
    rig_lose(rows[_i].err);
    ck_assert_int_eq(await_answer(), rows[_i].code);
    ck_assert_int_eq(offset_of("g", 0), rows[_i].code == RC_SUCCESS ? 3 : NONE);
}
END_TEST

START_TEST(a_pull_gets_no_message_before_its_reader_is_recorded)
{
    static const int errors[] = {0, ERR_LOST, ERR_NOT_LEADER, ERR_BUSY, ERR_TIMEOUT};
    const struct reader_id id = {topic_named("T")->uid, STR(""), STR("g"), STR("")};
    ask_pull(ASKED, 3, OWN_FILTER, NULL);
    run_loop();
    ck_assert(!rig_answered(ASKED));
    if (errors[_i] != 0)
        rig_lose(errors[_i]);
    run_loop();
    ck_assert_int_eq(rig_answered(ASKED), errors[_i] == ERR_BUSY || errors[_i] == ERR_TIMEOUT);
    finds(await_answer(), 8);
    rig_settle();
    ck_assert_ptr_nonnull(state_reader(rig.f.state, &id));
}
END_TEST

START_TEST(a_first_pull_behind_a_deletion_gets_no_message)
{
    rig_ask(HELD, DELETE_TOPIC_IN_BROKER, "topic", "T");
    rig_until(rig.pending_count > 0);
    ck_assert_int_eq(pull_at(0, OWN_FILTER), RC_TOPIC_NOT_EXIST);
}
END_TEST

START_TEST(a_follower_serves_only_recorded_readers)
{
    if (_i)
        record_reader();
    become_follower();
    ask_pull(HELD, 0, OWN_FILTER, NULL);
    ck_assert_int_eq(is_served_here(HELD), _i);
}
END_TEST

/* A start may find segments gone before the entries that archived and deleted them are applied again. */
START_TEST(a_follower_serves_only_once_it_has_applied_a_deletion)
{
    record_reader();
    state_trim(rig.f.state, state_place(rig.f.state).end);
    if (_i)
        trim_log();
    store_messages("T", 0, 1, TAG("a"));
    become_follower();
    ask_pull(HELD, 10, OWN_FILTER, NULL);
    ck_assert_int_eq(is_served_here(HELD), _i);
}
END_TEST

START_TEST(only_members_that_share_their_queues_get_a_place)
{
    static const struct {
        const char *kind;
        int flags, offset;
    } rows[] = {{PUSHES, 0, 3}, {PULLS, 0, NONE}, {PULLS, LITE_PULL, 3}, {BROADCASTS, LITE_PULL, NONE}};
    heartbeat("c", "g", rows[_i].kind, "T", "*");
    finds(pull_at(3, rows[_i].flags), 8);
    ck_assert_int_eq(offset_of("g", 0), rows[_i].offset);
}
END_TEST

START_TEST(settings_and_relays_refuse_some_groups)
{
    rig.settings.reject_pull_consumer = true;
    succeeds(pull_at(0, OWN_FILTER));
    heartbeat("c", "g", PUSHES, "T", "*");
    succeeds(pull_at(0, OWN_FILTER));
    heartbeat("c", "active", PULLS, "T", "*");
    refused(pull_with(0, OWN_FILTER, "consumerGroup", "active"), "rejectPullConsumerEnable");
    configure_group("banned", "consumeEnable:true");
    succeeds(call(UPDATE_AND_GET_GROUP_FORBIDDEN, "group", "banned", "topic", "T", "readable", "false"));
    refused(pull_with(0, OWN_FILTER, "consumerGroup", "banned"), "forbidden to read topic T");
    start_relay("false");
    refused(pull_at(0, OWN_FILTER), "relayed into W");
    become_follower();
    ask_pull(HELD, 0, OWN_FILTER, NULL);
    ck_assert(!is_served_here(HELD));
}
END_TEST

START_TEST(a_broadcasting_member_reads_a_new_queue_from_its_beginning)
{
    heartbeat("c", "g", BROADCASTS, "T", "*");
    finds(pull_at(0, 0), 5);
    pass_ms(SECOND_MS);
    force_queues(5);
    store_messages("T", 4, 3, "");
    if (_i) {
        become_follower();
        ask_pull(HELD, 2, 0, "queueId", "4");
        ck_assert(!is_served_here(HELD));
        return;
    }
    moves_to(pull_with(3, 0, "queueId", "4"), 0);
    ck_assert_int_eq(rig_number(ASKED, "maxOffset"), 3);
}
END_TEST

static const struct {
    int version;
    const char *broadcasts, *may_broadcast;
    int32_t code;
} remote_groups[] = {{5, "false", "false", RC_SUCCESS},
                     {4, "false", "true", RC_SUBSCRIPTION_NOT_EXIST},
                     {5, "true", "true", RC_SUCCESS},
                     {5, "true", "false", RC_SUBSCRIPTION_NOT_EXIST}};

START_TEST(a_new_leader_filters_as_another_replica_says)
{
    configure_group("g", formatted("consumeBroadcastEnable:%s", remote_groups[_i].may_broadcast));
    store_messages("T", 0, 1, TAG("b"));
    add_other_replica();
    rig.language = LANG_GO;
    ask_pull(ASKED, 2, 0, "subVersion", "5");
    respond_as_other(RC_SUCCESS,
                     formatted("{replica:2,broadcasting:%s,consumeType:\"CONSUME_PASSIVELY\",members:{c:0},"
                               "subscriptions:[{topic:\"T\",subString:\"b\",subVersion:%d}]}",
                               remote_groups[_i].broadcasts, remote_groups[_i].version));
    ck_assert_int_eq(await_answer(), remote_groups[_i].code);
    ck_assert_int_eq(offset_of("g", 0), _i == 0 ? 2 : NONE);
    if (remote_groups[_i].code != RC_SUCCESS)
        return;
    ck_assert_int_eq(rig_number(ASKED, "nextBeginOffset"), 11);
    ask_pull(HELD, 11, WAITS, "subVersion", "5");
    heartbeat("c", "g", PUSHES, "T", "a");
    store_messages("T", 0, 1, TAG("a"));
    expect_text(rig_answer(HELD)->remark, "SUBSCRIPTION_CHANGED");
}
END_TEST

START_TEST(a_group_that_leaves_pop_gets_only_what_is_unacknowledged)
{
    uint64_t pop_ms = pop_messages(0, 5);
    ack_message(0, 0, pop_ms);
    ack_message(0, 2, pop_ms);
    ack_message(0, 4, pop_ms);
    finds(pull_at(1, OWN_FILTER), 6);
    heartbeat("c", "g", PUSHES, "T", "*");
    finds(pull_at(1, 0), 8);
    uint32_t numbers[32];
    ck_assert(pulled(numbers) == 5 && numbers[0] == 1 && numbers[1] == 3 && numbers[2] == 5);
    finds(pull_at(0, 0), 5); /* One that seeks back wants them all. */
}
END_TEST

/* ---- a topic with another number of queues ---- */

static void resize_to(uint32_t queues)
{
    succeeds(call(UPDATE_AND_CREATE_TOPIC, "topic", "T", "readQueueNums", text(queues), "writeQueueNums",
                  text(queues), "graceMs", "0"));
    rig_settle_until(topic_named("T")->resize->phase >= RESIZE_FENCED);
}

static void begin_in_order(const char *kind)
{
    heartbeat("c", "g", kind, "T", "*");
    lock_queue("g", "T", 0);
}

START_TEST(a_new_queue_waits_for_the_old_one_of_its_keys)
{
    begin_in_order(PUSHES);
    resize_to(8);
    store_messages("T", 0, 1, "");
    store_messages("T", 4, 1, "");
    store_messages("T", 5, 1, "");
    finds(pull_with(0, 0, "queueId", "5"), 1);
    finds(pull_with(0, OWN_FILTER, "queueId", "4", "consumerGroup", "unordered"), 1);
    finds(pull_at(9, 0), 11);
    ask_pull(HELD, 0, WAITS, "queueId", "4");
    rig_settle();
    pass_ms(199);
    ck_assert(!rig_answered(HELD));
    uint64_t change = flows_next_change(rig.m.flows);
    pass_ms(201);
    expect_text(rig_answer(HELD)->remark, "OLDER_QUEUE_FIRST");
    /* It has finished all that it may have, so it does not count as stuck. */
    ck_assert_uint_ge(pulls_last(rig.m.pulls, queue_of_t(4)).moved_ms, loop_now_ms(rig.f.loop) - 200);
    ck_assert(flows_changed(rig.m.flows, topic_named("T")->uid, change));
    commit("g", "T", 0, 10); /* Message 10 came after the change, and has no key that has moved. */
    finds(pull_with(0, 0, "queueId", "4"), 1);
}
END_TEST

START_TEST(a_remaining_queue_waits_for_the_older_messages_of_all_its_retired_ones)
{
    begin_in_order(PUSHES);
    commit("g", "T", 0, 10);
    for (uint32_t queue_id = 1; queue_id < 4; queue_id++) {
        store_messages("T", queue_id, 1, "");
        store_messages("T", 0, 1, "");
    }
    resize_to(1);
    for (uint32_t queue_id = 1; queue_id < 4; queue_id++) {
        expect_next(pull_at(9 + queue_id, 0), RC_PULL_NOT_FOUND, 9 + queue_id);
        finds(pull_with(0, 0, "queueId", text(queue_id)), 1);
        commit("g", "T", queue_id, 1);
        finds(pull_at(9 + queue_id, 0), 10 + queue_id);
    }
}
END_TEST

START_TEST(with_a_consistent_hash_a_new_queue_waits_for_all_old_ones)
{
    rig.settings.grpc_placement = PLACEMENT_PROXY_LOCAL;
    begin_in_order(PUSHES);
    resize_to(8);
    store_messages("T", 1, 1, "");
    store_messages("T", 4, 1, "");
    store_messages("T", 5, 1, "");
    finds(pull_with(0, 0, "queueId", "1"), 1);
    expect_next(pull_with(0, 0, "queueId", "5"), RC_PULL_NOT_FOUND, 0);
    commit("g", "T", 0, 10);
    finds(pull_with(0, 0, "queueId", "5"), 1);
}
END_TEST

START_TEST(with_a_consistent_hash_a_remaining_queue_waits_for_all_retired_ones)
{
    rig.settings.grpc_placement = PLACEMENT_PROXY_LOCAL;
    begin_in_order(PUSHES);
    store_messages("T", 2, 1, "");
    store_messages("T", 1, 1, "");
    resize_to(2);
    expect_next(pull_with(0, 0, "queueId", "1"), RC_PULL_NOT_FOUND, 0);
    finds(pull_with(0, 0, "queueId", "2"), 1);
    commit("g", "T", 2, 1);
    finds(pull_with(0, 0, "queueId", "1"), 1);
}
END_TEST

enum bystander { IS_BROADCASTING, OLD_QUEUE_IS_DELETED, IS_AT_A_FOLLOWER, BYSTANDERS };

START_TEST(some_pulls_do_not_wait_for_the_old_queue)
{
    begin_in_order(_i == IS_BROADCASTING ? BROADCASTS : PUSHES);
    commit("g", "T", 0, 2);
    resize_to(8);
    if (_i == OLD_QUEUE_IS_DELETED)
        trim_log();
    store_messages("T", 4, 1, "");
    commit("g", "T", 4, 0);
    if (_i == IS_AT_A_FOLLOWER) {
        become_follower();
        ask_pull(HELD, 0, 0, "queueId", "4");
        ck_assert(!is_served_here(HELD));
    } else {
        finds(pull_with(0, 0, "queueId", "4"), 1);
    }
}
END_TEST

START_TEST(the_order_of_two_queues_is_read_from_the_index)
{
    static const int32_t codes[] = {RC_PULL_NOT_FOUND, RC_SYSTEM_ERROR, RC_SYSTEM_BUSY};
    begin_in_order(PUSHES);
    store_messages("T", 0, 2 * ROWS_PER_BLOCK, "");
    resize_to(8);
    store_messages("T", 4, 2 * ROWS_PER_BLOCK, "");
    commit("g", "T", 4, 0);
    evict_index();
    set_index(_i);
    ck_assert_int_eq(pull_with(0, 0, "queueId", "4"), codes[_i]);
}
END_TEST

/* ---- budgets ---- */

/* Unread responses count as reads. One of up to 64 KiB may exceed the budget by a quarter. */
START_TEST(a_read_must_fit_the_budget_to_the_byte)
{
    enum { BUDGET = 1 << 20 };
    size_t size = 65536 + (size_t)_i;
    rig.settings.reads_max_bytes = BUDGET;
    rig_store_body("T", 1, 1, str_of(filler(size - MESSAGE_FIXED_BYTES - 1)));
    rig.f.counters->sql_waiting_bytes = rig.f.counters->cold_read_bytes = 100;
    connections[1].backlog = (_i ? BUDGET : BUDGET + BUDGET / 4) - size - 200;
    finds(pull_with(0, OWN_FILTER, "queueId", "1"), 1);
    ck_assert_uint_eq(rig_answer(ASKED)->body.len, size);
    connections[1].backlog++;
    refused(pull_with(0, OWN_FILTER, "queueId", "1"), "readsMaxBytes");
    ck_assert_uint_eq(counted(delivery_failures), 0);
}
END_TEST

START_TEST(a_long_poll_waits_for_capacity_and_then_for_messages)
{
    record_reader();
    rig.f.counters->cold_read_bytes = 2 * (uint64_t)rig.settings.reads_max_bytes;
    rig.settings.sql_filters = true;
    ask_pull(HELD, 5, OWN_FILTER | WAITS, "expressionType", "SQL92", "subscription", "TAGS = 'b'",
             "suspendTimeoutMillis", "2000");
    pass_ms(SECOND_MS);
    if (_i)
        rig.f.counters->cold_read_bytes = 0;
    pass_ms(900);
    ck_assert(!rig_answered(HELD));
    pass_ms(_i ? 200 : 100);
    rig_expect(HELD, _i ? RC_PULL_NOT_FOUND : RC_SYSTEM_BUSY);
}
END_TEST

START_TEST(a_pull_that_cannot_be_held_is_refused)
{
    fill_hold();
    rig.f.counters->cold_read_bytes = 2 * (uint64_t)rig.settings.reads_max_bytes;
    refused(pull_at(_i ? 0 : 10, OWN_FILTER | WAITS), _i ? "readsMaxBytes" : "too many pulls wait");
}
END_TEST

START_TEST(sql_filters_have_a_budget_of_their_own)
{
    rig.settings.sql_filters = true;
    rig.f.counters->sql_waiting_bytes = HARVEST_SQL_BYTES_MAX - (unsigned)_i;
    ck_assert_int_eq(pull_with(0, OWN_FILTER, "expressionType", "SQL92", "subscription", "TAGS > 5"),
                     _i ? RC_PULL_RETRY_IMMEDIATELY : RC_SYSTEM_BUSY);
    ck_assert_uint_eq(rig.f.counters->sql_waiting_bytes, HARVEST_SQL_BYTES_MAX - (unsigned)_i);
    ck_assert_uint_eq(counted(sql_mismatches), _i ? 10 : 0);
}
END_TEST

START_TEST(a_response_is_filled_up_to_its_byte_limit)
{
    finds(pull_at(0, OWN_FILTER), 5);
    rig.settings.pull_bytes_max = (int64_t)rig_answer(ASKED)->body.len;
    finds(pull_at(0, OWN_FILTER), 5);
    rig.settings.pull_bytes_max--;
    finds(pull_at(0, OWN_FILTER), 4);
}
END_TEST

START_TEST(only_a_lasting_read_error_is_a_failed_delivery)
{
    static const int errors[] = {ERR_IO, ERR_NOT_FOUND, ERR_BUSY};
    record_reader();
    rig.cold = true;
    ask_pull(ASKED, 0, OWN_FILTER, NULL);
    ck_assert_uint_gt(rig.f.counters->cold_read_bytes, 0);
    rig_read_done(errors[_i]);
    refused(await_answer(), "the log cannot be read");
    ck_assert(counted(delivery_failures) == (_i == 0) && rig.f.counters->cold_read_bytes == 0);
}
END_TEST

START_TEST(a_read_that_a_second_reset_overtakes_lets_no_commit_undo_it)
{
    record_reader();
    reset_queue(0, 4);
    rig.cold = true;
    ask_pull(HELD, 4, OWN_FILTER, NULL);
    rig.cold = false;
    reset_queue(0, 0);
    rig_read_done(0);
    rig_settle();
    finds(pull_at(0, OWN_FILTER), 5);
    ck_assert_int_eq(commit_one_way(9), 0);
    ck_assert_int_eq(commit_one_way(5), 5);
}
END_TEST

START_TEST(a_filtered_pull_reads_on_unless_the_disk_is_slow)
{
    record_reader();
    rig.settings.sql_filters = true;
    rig.cold = true;
    ask_pull(ASKED, 0, OWN_FILTER, "expressionType", "SQL92", "subscription", "TAGS = 'b'");
    bool is_slow = _i;
    skip_ms(is_slow ? HARVEST_DISK_MS : HARVEST_DISK_MS - 1);
    rig_read_done(0);
    if (!is_slow)
        rig_read_done(0);
    ck_assert_ptr_null(rig.read_done);
    expect_next(await_answer(), RC_PULL_RETRY_IMMEDIATELY, is_slow ? 8 : 10);
}
END_TEST

/* ---- clients that go ---- */

enum moment { WHILE_HELD, BEFORE_IT_IS_HELD, WHILE_FILTERED, MOMENTS };

START_TEST(the_pull_of_a_closed_connection_ends_without_an_answer)
{
    record_reader();
    rig.settings.sql_filters = true;
    rig.cold = _i == WHILE_FILTERED;
    if (_i == BEFORE_IT_IS_HELD)
        close_connection(1);
    ask_pull(HELD, _i == WHILE_FILTERED ? 0 : 10, OWN_FILTER | WAITS, "expressionType", "SQL92",
             "subscription", "TAGS = 'a'");
    close_connection(1);
    if (_i == WHILE_FILTERED)
        rig_read_done(0);
    ck_assert(!rig_answered(HELD) && hold_count(rig.m.hold) == 0 && counted(delivery_failures) == 0);
}
END_TEST

START_TEST(a_closed_connection_takes_only_its_own_pulls_along)
{
    record_reader();
    for (int32_t opaque = 2; opaque < 6; opaque++) {
        rig.conn_id = 1 + (uint64_t)opaque % 2;
        ask_pull(opaque, 10, OWN_FILTER | WAITS, NULL);
    }
    close_connection(1);
    ck_assert_uint_eq(hold_count(rig.m.hold), 2);
    store_messages("T", 0, 1, "");
    ck_assert(!rig_answered(2) && rig_answered(3) && !rig_answered(4) && rig_answered(5));
    close_connection(2);
}
END_TEST

START_TEST(a_broker_that_ends_holds_no_pull_of_its_own_clients)
{
    record_reader();
    ask_pull(HELD, 10, OWN_FILTER | WAITS, NULL);
    hold_end_all(rig.m.hold);
    rig_expect(HELD, RC_PULL_NOT_FOUND);
    ask_pull(HELD, 10, OWN_FILTER | WAITS, NULL);
    rig_expect(HELD, RC_PULL_NOT_FOUND);
    rig_ask_relayed(1, false, PULL_MESSAGE, PULL_FIELDS("T", "0", "10", "6", "*"), NULL);
    ck_assert_uint_eq(hold_count(rig.m.hold), 1);
    store_messages("T", 0, 1, "");
    ck_assert_uint_eq(rig.ticket_replies[1], 1);
}
END_TEST

START_TEST(a_user_that_was_deleted_meanwhile_gets_no_message)
{
    record_reader();
    require_users();
    ask_pull(HELD, 10, OWN_FILTER | WAITS, NULL);
    revoke_user();
    store_messages("T", 0, 1, "");
    rig_expect(HELD, RC_NO_PERMISSION);
}
END_TEST

/* ---- new groups ---- */

START_TEST(a_queue_is_young_for_ten_minutes_or_while_it_is_near_the_logs_end)
{
    uint64_t memory_bytes = (uint64_t)sysconf(_SC_PHYS_PAGES) * (uint64_t)sysconf(_SC_PAGESIZE);
    rig.log_elsewhere = memory_bytes / 100 * 41;
    move_clock(10 * MINUTE_MS - 1);
    ck_assert_int_eq(young_check_queue(&rig.f, STR("T"), 0), 0);
    move_clock(1);
    ck_assert_int_eq(young_check_queue(&rig.f, STR("T"), 0), ERR_NOT_FOUND);
    rig.log_elsewhere = memory_bytes / 100 * 39;
    ck_assert_int_eq(young_check_queue(&rig.f, STR("T"), 0), 0);
    rig.log_elsewhere = 0;
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("consume/pull_conditions");
    TCase *tc = clocked_case(suite, begin);
    tcase_add_test(tc, a_pull_is_counted_and_recorded);
    tcase_add_loop_test(tc, the_record_of_a_pull_says_whether_the_broker_knew_its_filter, 0, 2);
    tcase_add_test(tc, a_consumer_that_has_guessed_its_start_is_sent_to_the_groups_offset);
    tcase_add_loop_test(tc, a_negative_offset_leads_to_the_groups_and_is_not_counted_as_late, 0, 2);
    tcase_add_loop_test(tc, a_pull_gets_no_message_before_its_place_is_stored, 0, 3);
    tcase_add_loop_test(tc, a_pull_gets_no_message_before_its_reader_is_recorded, 0, 5);
    tcase_add_test(tc, a_first_pull_behind_a_deletion_gets_no_message);
    tcase_add_loop_test(tc, a_follower_serves_only_recorded_readers, 0, 2);
    tcase_add_loop_test(tc, a_follower_serves_only_once_it_has_applied_a_deletion, 0, 2);
    tcase_add_loop_test(tc, only_members_that_share_their_queues_get_a_place, 0, 4);
    tcase_add_test(tc, settings_and_relays_refuse_some_groups);
    tcase_add_loop_test(tc, a_broadcasting_member_reads_a_new_queue_from_its_beginning, 0, 2);
    tcase_add_loop_test(tc, a_new_leader_filters_as_another_replica_says, 0, COUNT(remote_groups));
    tcase_add_test(tc, a_group_that_leaves_pop_gets_only_what_is_unacknowledged);
    tcase_add_test(tc, a_new_queue_waits_for_the_old_one_of_its_keys);
    tcase_add_test(tc, with_a_consistent_hash_a_new_queue_waits_for_all_old_ones);
    tcase_add_test(tc, with_a_consistent_hash_a_remaining_queue_waits_for_all_retired_ones);
    tcase_add_test(tc, a_remaining_queue_waits_for_the_older_messages_of_all_its_retired_ones);
    tcase_add_loop_test(tc, some_pulls_do_not_wait_for_the_old_queue, 0, BYSTANDERS);
    tcase_add_loop_test(tc, the_order_of_two_queues_is_read_from_the_index, 0, INDEX_STATES);
    tcase_add_loop_test(tc, a_read_must_fit_the_budget_to_the_byte, 0, 2);
    tcase_add_loop_test(tc, a_long_poll_waits_for_capacity_and_then_for_messages, 0, 2);
    tcase_add_loop_test(tc, a_pull_that_cannot_be_held_is_refused, 0, 2);
    tcase_add_loop_test(tc, sql_filters_have_a_budget_of_their_own, 0, 2);
    tcase_add_test(tc, a_response_is_filled_up_to_its_byte_limit);
    tcase_add_loop_test(tc, only_a_lasting_read_error_is_a_failed_delivery, 0, 3);
    tcase_add_test(tc, a_read_that_a_second_reset_overtakes_lets_no_commit_undo_it);
    tcase_add_loop_test(tc, a_filtered_pull_reads_on_unless_the_disk_is_slow, 0, 2);
    tcase_add_loop_test(tc, the_pull_of_a_closed_connection_ends_without_an_answer, 0, MOMENTS);
    tcase_add_test(tc, a_closed_connection_takes_only_its_own_pulls_along);
    tcase_add_test(tc, a_broker_that_ends_holds_no_pull_of_its_own_clients);
    tcase_add_test(tc, a_user_that_was_deleted_meanwhile_gets_no_message);
    tcase_add_test(tc, a_queue_is_young_for_ten_minutes_or_while_it_is_near_the_logs_end);
    return run_suite(suite);
}
