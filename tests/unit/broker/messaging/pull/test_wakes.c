/* Which waiting pulls a message wakes, and how the offset of a filtered pull moves on. */
#define RIG_MODULES \
    MODULE_send_handlers, MODULE_consume_handlers, MODULE_client_handlers, MODULE_admin_handlers
#include "broker/messaging/consume/harvest.h"
#include "tests/unit/broker/messaging/consume/consume_rig.h"

#define TAG(tag) "TAGS\1" tag "\2"
#define CROWD    (5 * WATCH_PASS_PER_MS)

static struct held waiters[CROWD];
static uint32_t wakes[CROWD];
static struct filter *filters[CROWD];

static void hold_waiter(size_t i)
{
    struct watch_filter only = {filters[i], rig.f.state, topic_named("T")};
    ck_assert_int_eq(hold_add_filtered(rig.m.hold, &waiters[i], &only, 0, rig_end_of("T", 0)), 0);
}

static void on_wake(struct held *w, enum hold_end why)
{
    size_t i = (size_t)(w - waiters);
    wakes[i]++;
    if (why == HOLD_NEWS)
        hold_waiter(i);
    else
        filter_free(filters[i]);
}

static void start_waiter(size_t i, struct filter *filter)
{
    filters[i] = filter;
    wakes[i] = 0;
    waiters[i] = (struct held){.wake = on_wake, .until_ms = loop_now_ms(rig.f.loop) + 30 * SECOND_MS};
    hold_waiter(i);
}

static uint32_t all_wakes(void)
{
    uint32_t sum = 0;
    for (size_t i = 0; i < CROWD; i++)
        sum += wakes[i];
    return sum;
}

START_TEST(a_tag_wakes_only_those_who_want_it_and_the_others_once_a_second)
{
    for (size_t i = 0; i < CROWD; i++)
        start_waiter(i, filter_of_tags(str_of(formatted("s%zu || half%zu", i, i % 2))));
    for (int i = 0; i < 5; i++)
        store_messages("T", 0, 3, TAG("none"));
    store_messages("T", 1, 1, TAG("s7"));
    ck_assert_uint_eq(all_wakes(), 0);
    store_messages("T", 0, 2, TAG("s7"));
    ck_assert(all_wakes() == 1 && wakes[7] == 1);
    store_messages("T", 0, 1, TAG("half0"));
    ck_assert(all_wakes() == 1 + CROWD / 2 && wakes[0] == 1 && wakes[1] == 0);
    skip_ms(WATCH_UNMATCHED_MS - 1);
    ck_assert_uint_eq(all_wakes(), 1 + CROWD / 2);
    skip_ms(1);
    pass_ms(3 * WATCH_UNMATCHED_MS);
    ck_assert_uint_eq(all_wakes(), 1 + CROWD / 2 + CROWD);
}
END_TEST

START_TEST(conditions_are_woken_in_passes_and_miss_no_message)
{
    for (size_t i = 0; i < CROWD; i++) {
        struct sql *sql;
        struct err err;
        ck_assert_int_eq(sql_compile(STR("a = 1"), &sql, &err), 0);
        start_waiter(i, filter_of_sql(sql));
    }
    for (int i = 0; i < 10; i++)
        store_messages("T", 0, 1, "");
    skip_ms(CROWD / WATCH_PASS_PER_MS - 1);
    ck_assert_uint_eq(all_wakes(), CROWD);
    skip_ms(1);
    pass_ms(SECOND_MS);
    ck_assert_uint_eq(all_wakes(), 2 * CROWD);
}
END_TEST

START_TEST(a_filter_with_too_many_tags_for_the_index_is_woken_by_any_message)
{
    char tags[1024] = "";
    for (uint32_t i = 0, at = 0; i < TAG_INDEX_TAGS_MAX + (uint32_t)_i; i++)
        at += (uint32_t)snprintf(tags + at, sizeof tags - at, "t%u||", i);
    start_waiter(0, filter_of_tags(str_of(tags)));
    store_messages("T", 0, 1, TAG("none"));
    ck_assert_uint_eq(wakes[0], _i);
}
END_TEST

static void hold_pull(void)
{
    configure_group("g", "consumeEnable:true");
    record_reader();
    ask_pull(HELD, 0, WAITS | OWN_FILTER, "subscription", "a || b", NULL);
    rig_settle();
    ck_assert_uint_eq(hold_count(rig.m.hold), 1);
}

/* One read looks at no more than HARVEST_ROWS_MAX rows, so these answers show that the dropped rows were not read. */
START_TEST(a_woken_pull_begins_at_its_first_match)
{
    hold_pull();
    store_messages("T", 0, HARVEST_ROWS_MAX + 1, TAG("x"));
    store_messages("T", 0, 2, TAG("b"));
    rig_expect(HELD, RC_SUCCESS);
    struct str body = rig_answer(HELD)->body;
    struct message first;
    ck_assert_int_eq(message_decode((const uint8_t *)body.p, body.len, false, &first), 0);
    ck_assert_uint_eq(first.queue_offset, HARVEST_ROWS_MAX + 1);
    ck_assert_int_eq(rig_number(HELD, "nextBeginOffset"), HARVEST_ROWS_MAX + 3);
}
END_TEST

START_TEST(a_pull_that_nothing_matches_ends_at_the_end_of_its_queue)
{
    hold_pull();
    pass_ms(19900);
    store_messages("T", 0, HARVEST_ROWS_MAX + 1, TAG("x"));
    ck_assert(!rig_answered(HELD));
    pass_ms(300);
    rig_expect(HELD, RC_PULL_RETRY_IMMEDIATELY);
    ck_assert_int_eq(rig_number(HELD, "nextBeginOffset"), HARVEST_ROWS_MAX + 1);
}
END_TEST

START_TEST(a_pull_skips_nothing_of_a_new_topic_with_the_same_name)
{
    hold_pull();
    succeeds(call(DELETE_TOPIC_IN_BROKER, "topic", "T"));
    create_topic("T", 4, "");
    store_messages("T", 0, 1, TAG("a"));
    pass_ms(100);
    rig_expect(HELD, RC_SUCCESS);
    ck_assert_int_eq(rig_number(HELD, "nextBeginOffset"), 1);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("pull/wakes");
    TCase *tc = clocked_case(suite, begin_clocked);
    tcase_add_test(tc, a_tag_wakes_only_those_who_want_it_and_the_others_once_a_second);
    tcase_add_test(tc, conditions_are_woken_in_passes_and_miss_no_message);
    tcase_add_loop_test(tc, a_filter_with_too_many_tags_for_the_index_is_woken_by_any_message, 0, 2);
    tcase_add_test(tc, a_woken_pull_begins_at_its_first_match);
    tcase_add_test(tc, a_pull_that_nothing_matches_ends_at_the_end_of_its_queue);
    tcase_add_test(tc, a_pull_skips_nothing_of_a_new_topic_with_the_same_name);
    return run_suite(suite);
}
