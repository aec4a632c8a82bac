/* What a message costs the groups that do not want it, the order of topics, and the pops of members that leave. */
#define RIG_MODULES \
    MODULE_send_handlers, MODULE_consume_handlers, MODULE_client_handlers, MODULE_admin_handlers
#include "broker/messaging/pop/dispatcher.h"
#include "tests/unit/broker/messaging/pop/clocked_pops.h"

#define CROWD    100
#define WANTS(e) "expType", "TAG", "exp", e

static uint64_t entries(void)
{
    return state_place(rig.f.state).index;
}

START_TEST(an_unwanted_message_costs_no_entry_and_the_offset_moves_on)
{
    start_pop(HELD, "32", WAITS, WANTS("a"));
    uint64_t before = entries();
    for (int i = 0; i < 10; i++)
        store_messages("T", i % 2, 3, TAG("x"));
    ck_assert_uint_eq(entries() - before, 10);
    pass_ms(2 * POP_RECHECK_MS);
    ck_assert(committed(0) == 15 && committed(1) == 15 && !rig_answered(HELD));
    store_messages("T", 1, 2, TAG("x"));
    put("1", "wanted", TAG("a"));
    expect_messages(HELD, "wanted");
}
END_TEST

/* Messages come during each commit, as on a busy topic. */
START_TEST(a_filtered_pop_on_a_busy_topic_comes_to_wait_and_misses_nothing)
{
    put("0", "x", TAG("x"));
    ask_pop(HELD, "32", WAITS, WANTS("a"));
    for (int i = 0; i < 3; i++) {
        rig_again(ASKED);
        rig_ask(ASKED, SEND_MESSAGE, SEND_FIELDS("T", "0", TAG("x")));
        run_loop();
        rig_commit();
    }
    rig_settle();
    ck_assert(hold_count(rig.m.hold) == 1 && committed(0) < 4);
    put("2", "wanted", TAG("a"));
    expect_messages(HELD, "wanted");
}
END_TEST

START_TEST(a_member_with_another_filter_is_woken_too)
{
    if (_i == 0) {
        start_pop(HELD, "32", WAITS, WANTS("a"));
        start_pop(HELD + 1, "32", WAITS, WANTS("b"));
    } else {
        rig_ask(HELD + 1, NOTIFICATION, ALL_OF_T, WAITS);
    }
    rig_settle();
    put("0", "b", TAG("b"));
    pass_ms(100);
    rig_expect(HELD + 1, RC_SUCCESS);
}
END_TEST

START_TEST(topics_take_turns)
{
    create_topic("Quiet", 1, "");
    for (int i = 0; i <= CROWD; i++)
        start_pop(HELD + i, "1", WAITS, "consumerGroup", formatted("g%d", i), "topic",
                  i < CROWD ? "T" : "Quiet");
    struct pops *pops = rig.m.pops;
    for (int i = 0; i <= CROWD; i++)
        dispatcher_wake(
            dispatcher_find(pops, str_of(formatted("g%d", i)), topic_named(i < CROWD ? "T" : "Quiet")->uid));
    expect_text(dispatchers_take_ready(pops)->topic, "T");
    expect_text(dispatchers_take_ready(pops)->topic, "Quiet");
}
END_TEST

START_TEST(progress_in_the_earlier_pieces_of_a_static_topic_wakes_its_groups)
{
    create_topic("Quiet", 1, "");
    start_pop(HELD, "1", WAITS, WANTS("a"));
    start_pop(HELD + 1, "1", WAITS, "consumerGroup", "h");
    start_pop(HELD + 2, "1", WAITS, "topic", "Quiet");
    rig.f.raise(&rig.f, &(struct front_event){EVENT_STATIC_PROGRESS, .topic_uid = topic_named("T")->uid});
    for (int i = 0; i < 2; i++) {
        const struct dispatcher *d = dispatchers_take_ready(rig.m.pops);
        ck_assert(d && d->has_news && str_is(d->topic, "T"));
    }
    ck_assert_ptr_null(dispatchers_take_ready(rig.m.pops));
}
END_TEST

/* A watch that outlived its dispatcher would be woken in freed memory. */
START_TEST(a_group_that_has_stopped_popping_is_not_woken)
{
    uint32_t uid = topic_named("T")->uid;
    start_pop(HELD, "1", "pollTime", "100");
    ck_assert(watch_is_added(&dispatcher_find(rig.m.pops, STR("g"), uid)->watch));
    pass_ms(3 * POP_RECHECK_MS);
    ck_assert_ptr_null(dispatcher_find(rig.m.pops, STR("g"), uid));
    start_pop(HELD, "1", WAITS);
    put("0", "a", "");
    expect_messages(HELD, "a");
}
END_TEST

/* ---- members that leave ---- */

static void unregister(const char *client, const char *group)
{
    succeeds(call(UNREGISTER_CLIENT, "clientID", client, "consumerGroup", group));
}

/* The member is known by its heartbeat, by the pop's own field, or only by its connection. */
START_TEST(a_member_that_unregisters_keeps_no_pop)
{
    if (_i == 0)
        heartbeat("c", "g", POPS, "T", "*");
    start_pop(HELD, "1", WAITS, "clientId", _i == 1 ? "c" : "");
    start_pop(HELD + 1, "1", WAITS, "clientId", "d");
    unregister("c", "h");
    ck_assert(!rig_answered(HELD));
    unregister("c", "g");
    expect_messages(HELD, "");
    put("0", "a", "");
    expect_messages(HELD + 1, "a");
}
END_TEST

START_TEST(a_pop_that_is_under_way_when_its_member_leaves_spends_no_attempt)
{
    put("0", "a", "");
    ask_pop(HELD, "1", WAITS, "clientId", "c");
    if (_i == 1)
        run_loop();
    rig_again(ASKED);
    rig_ask(ASKED, UNREGISTER_CLIENT, "clientID", "c", "consumerGroup", "g");
    rig_settle();
    expect_messages(HELD, "");
    pops("a", "1", PLAIN);
}
END_TEST

START_TEST(a_follower_tells_the_leader_who_has_left)
{
    rig_role(false, OTHER);
    unregister("c", "g");
    struct buf *notice = buf_ref(rig.relays[rig.relay_count - 1].frame);
    ck_assert_uint_eq(relayed_count(UNREGISTER_CLIENT), 1);
    lead_again();
    heartbeat("c", "g", POPS, "T", "*");
    start_pop(HELD, "1", WAITS);
    /* The notice names no group for access control, so it counts only from a replica. */
    struct request from_client = {.frame = buf_str(notice), .reply = rig_client()};
    rig_again(0);
    ck_assert_int_eq(dispatch_request(rig.m.dispatch, &from_client), 0);
    ck_assert(!rig_answered(HELD));
    rig_again(0);
    gate_on_relay(
        rig.f.gate, OTHER, 1,
        &(struct dl_relay){.term = gate_role(rig.f.gate)->term, .left_ms = 1000, .frame = buf_str(notice)});
    buf_unref(notice);
    expect_messages(HELD, "");
    ck_assert_ptr_nonnull(clients_group(rig.f.clients, CLIENT_CONSUMER, STR("g")));
}
END_TEST

/* Group g has started in all queues, and its only filter is the tag a. */
static void begin(void)
{
    begin_clocked();
    put_group("\"consumeEnable\":true");
    pops("", "1", WANTS("a"));
}

int main(void)
{
    Suite *suite = suite_create("pop/wakes");
    TCase *tc = clocked_case(suite, begin);
    tcase_add_test(tc, an_unwanted_message_costs_no_entry_and_the_offset_moves_on);
    tcase_add_test(tc, a_filtered_pop_on_a_busy_topic_comes_to_wait_and_misses_nothing);
    tcase_add_loop_test(tc, a_member_with_another_filter_is_woken_too, 0, 2);
    tcase_add_test(tc, topics_take_turns);
    tcase_add_test(tc, progress_in_the_earlier_pieces_of_a_static_topic_wakes_its_groups);
    tcase_add_test(tc, a_group_that_has_stopped_popping_is_not_woken);
    tcase_add_loop_test(tc, a_member_that_unregisters_keeps_no_pop, 0, 3);
    tcase_add_loop_test(tc, a_pop_that_is_under_way_when_its_member_leaves_spends_no_attempt, 0, 2);
    tcase_add_test(tc, a_follower_tells_the_leader_who_has_left);
    return run_suite(suite);
}
