/* test_group_metrics.c - what /metrics says about the group: only its leader says it, in a bounded number of rows. */
#include <stdio.h>

#define RIG_MODULES                                                                      \
    MODULE_stuck, MODULE_send_handlers, MODULE_consume_handlers, MODULE_client_handlers, \
        MODULE_admin_handlers, MODULE_deliver
#include "broker/pipeline/replica/leaders.h"
#include "broker/pipeline/replica/level.h"
#include "broker/protocols/monitor/group_metrics.h"
#include "broker/protocols/monitor/inventory.h"
#include "proto/command.pb-c.h"
#include "tests/unit/broker/process/rig.h"

#define ROCKETMQ "{cluster=\"DefaultCluster\",node_type=\"broker\",node_id=\"broker-a\",broker=\"broker-a\""

static char text[1u << 20];

static void keep(struct bld *out)
{
    struct buf *b = bld_take(out);
    memcpy(text, b->data, b->len);
    text[b->len] = '\0';
    buf_unref(b);
}

static void look(void)
{
    struct bld out = bld_of(sizeof text - 1);
    group_metrics_print(&rig.f, rig.m.stuck, rig.m.delays, "ours=\"1\"", &out);
    keep(&out);
}

/* `meddle` is called after so many pieces. Returns how many there were. */
static uint32_t count_page(enum inventory_page page, void (*meddle)(void), uint32_t after)
{
    struct bld out = bld_of(sizeof text - 1);
    struct inventory *c = inventory_new(&rig.f, rig.m.flows, rig.m.throttle, rig.m.slots, rig.m.lite,
                                        rig.m.group_progress, page, STR(""), STR(""));
    uint32_t pieces = 0;
    while (inventory_next(c, &out))
        if (++pieces == after)
            meddle();
    inventory_free(c);
    keep(&out);
    return pieces;
}

static void expect(const char *line)
{
    const char *at = strstr(text, line);
    ck_assert_msg(at && at > text && at[-1] == '\n', "no line \"%s\" in:\n%.4000s", line, text);
}

static uint32_t rows_of(const char *name)
{
    uint32_t count = 0;
    for (const char *at = text; (at = strstr(at, name)); at++)
        count += at > text && at[-1] == '\n';
    return count;
}

static void begin(void)
{
    rig_begin();
}

static void send_from(const char *group, const char *properties)
{
    rig_again(1);
    rig_ask(1, SEND_MESSAGE, "producerGroup", group, "topic", "T", "defaultTopic", "TBW102",
            "defaultTopicQueueNums", "4", "queueId", "0", "sysFlag", "0", "bornTimestamp", "1", "flag", "0",
            "properties", properties);
    rig_settle();
    rig_expect(1, RC_SUCCESS);
}

START_TEST(only_the_leader_says_it)
{
    send_from("p", "DELAY\0013\2");
    send_from("p", "TIMER_DELAY_SEC\00190\2");
    look();
    expect("rocketmq_timing_messages" ROCKETMQ ",delay_level=\"3\"} 1\n");
    expect("rocketmq_timing_messages" ROCKETMQ ",delay_level=\"timer\"} 1\n");
    expect("rocketmq_timing_messages" ROCKETMQ ",delay_level=\"18\"} 0\n");
    ck_assert_uint_eq(rows_of("rocketmq_timing_messages{"), 19);
    expect("rocketmq_timer_dequeue_latency_milliseconds" ROCKETMQ "} 0\n");
    expect("rocketmq_half_messages" ROCKETMQ ",producer_group=\"(others)\"} 0\n");
    expect("ledgermq_half_oldest_seconds{ours=\"1\"} 0\n");
    rig_role(false, OTHER);
    look();
    ck_assert_str_eq(text, "");
}
END_TEST

/* Those with the most; the others are added up. */
START_TEST(many_producer_groups)
{
    char group[16];
    for (uint32_t i = 0; i < PRODUCER_GROUPS_SHOWN + 3; i++) {
        snprintf(group, sizeof group, "g%u", i);
        send_from(group, "TRAN_MSG\1true\2");
        if (i == PRODUCER_GROUPS_SHOWN + 2)
            send_from(group, "TRAN_MSG\1true\2");
    }
    look();
    ck_assert_uint_eq(rows_of("rocketmq_half_messages{"), PRODUCER_GROUPS_SHOWN + 1);
    expect("rocketmq_half_messages" ROCKETMQ ",producer_group=\"g22\"} 2\n");
    expect("rocketmq_half_messages" ROCKETMQ ",producer_group=\"(others)\"} 3\n");
}
END_TEST

static void make_topic(const char *name, uint32_t queues)
{
    Ledgermq__Command__TopicConfig c = LEDGERMQ__COMMAND__TOPIC_CONFIG__INIT;
    Ledgermq__Command__TopicPut put = LEDGERMQ__COMMAND__TOPIC_PUT__INIT;
    c.name = (char *)name;
    c.read_queues = c.write_queues = queues;
    c.perm = 6;
    put.topic = &c;
    propose_command(rig.f.proposals, CMD_TOPIC_PUT, &put.base, rig_stored, NULL);
    rig_settle();
}

static void commit(const char *group, const char *offset)
{
    rig_again(1);
    rig_ask(1, UPDATE_CONSUMER_OFFSET, "consumerGroup", group, "topic", "T", "queueId", "0", "commitOffset",
            offset);
    rig_settle();
    rig_expect(1, RC_SUCCESS);
}

START_TEST(many_groups_with_dead_letters)
{
    char topic[32];
    rig.settings.metrics_series_max = 1001; /* Each group has two series, and one with letters has a third. */
    for (uint32_t i = 0; i < 500; i++) {
        snprintf(topic, sizeof topic, "%s%03u", DLQ_PREFIX, i);
        make_topic(topic, 2);
    }
    state_watch_traffic(rig.f.state, UINT64_MAX); /* no rows for what comes in */
    rig_store_at(DLQ_PREFIX "000", 0, 1000);
    rig_store_at(DLQ_PREFIX "000", 1, 1000);
    count_page(INVENTORY_MAIN, NULL, 0);
    expect("rocketmq_send_to_dlq_messages_total" ROCKETMQ ",consumer_group=\"000\",is_system=\"false\"} 2\n");
    expect("rocketmq_send_to_dlq_messages_total" ROCKETMQ ",consumer_group=\"499\",is_system=\"false\"} 0\n");
    expect("ledgermq_metrics_left_out" ROCKETMQ "} 0\n");
    make_topic(DLQ_PREFIX "500", 2);
    count_page(INVENTORY_MAIN, NULL, 0);
    ck_assert_uint_eq(
        rows_of("rocketmq_send_to_dlq_messages_total{") + rows_of("ledgermq_dead_letters_waiting{"), 1000);
    expect("ledgermq_dead_letters_waiting" ROCKETMQ ",consumer_group=\"000\"} 2\n");
    expect("ledgermq_metrics_left_out" ROCKETMQ "} 2\n");
    rig_store_at(DLQ_PREFIX "500", 0, clock_wall_ms());
    count_page(INVENTORY_MAIN, NULL, 0);
    expect("ledgermq_dead_letter_age_seconds" ROCKETMQ ",consumer_group=\"500\"} ");
}
END_TEST

/* The ranks 0 to 1008 come in a scrambled order. */
START_TEST(the_highest_ranks_stay)
{
    static const struct family pair[] = {{.name = "a", .help = "a"}, {.name = "b", .help = "b"}, {0}};
    struct series *s = series_new(201, "");
    for (uint64_t i = 0, rank = 0; i < 1009; i++, rank = (rank + 389) % 1009)
        series_offer(s, pair, rank, (uint64_t[]){0, 1}, "high=\"%d\"", rank >= 909);
    struct bld out = bld_of(sizeof text - 1);
    while (series_print(s, &out))
        ;
    keep(&out);
    ck_assert_uint_eq(rows_of("a{high=\"1\"} 0\n"), 100);
    ck_assert_uint_eq(rows_of("b{high=\"1\"} 1\n"), 100);
    ck_assert_uint_eq(series_left_out(s), 2 * 909);
    series_free(s);
}
END_TEST

static void everything_goes(void)
{
    front_on_conn_closed(&rig.f, rig.conn_id);
    rig_again(1);
    rig_ask(1, DELETE_TOPIC_IN_BROKER, "topic", "T");
    rig_settle();
    rig_expect(1, RC_SUCCESS);
}

/* Between any two pieces; AddressSanitizer is the judge. */
START_TEST(tables_change_during_an_inventory)
{
    for (uint32_t after = 1, pieces = 1; after <= pieces + 1; after++) {
        make_topic("T", 200);
        send_from("p", "");
        commit("other", "0");
        rig_consumer("CLUSTERING", "CONSUME_PASSIVELY", "*", 1);
        pieces = count_page((enum inventory_page)_i, everything_goes, after);
        expect("ledgermq_metrics_left_out" ROCKETMQ "} 0\n");
    }
    ck_assert_uint_eq(rows_of("ledgermq_group_state{"), _i == INVENTORY_MAIN ? 2 : 0);
}
END_TEST

START_TEST(a_wide_topic_takes_many_pieces)
{
    make_topic("T", 6400);
    commit("g", "0");
    ck_assert_uint_gt(count_page(INVENTORY_TOPICS, NULL, 0), 200);
}
END_TEST

START_TEST(gaps_between_leaders_add_up)
{
    static const struct leaders_news news[] = {
        {.term = 1, .now_ms = 50},
        {.term = 1, .leader = OTHER, .now_ms = 100},
        {.term = 1, .now_ms = 200},
        {.term = 1, .leader = OTHER, .now_ms = 203},
        {.term = 2, .now_ms = 300},
        {.term = 3, .now_ms = 310},
        {.term = 3, .leader = SELF, .now_ms = 320},
        {.term = 4, .leader = OTHER, .now_ms = 400},
        {.term = 5, .now_ms = 500},
    };
    struct leaders h = {0};
    for (size_t i = 0; i < sizeof news / sizeof news[0]; i++)
        leaders_note(&h, &news[i]);
    ck_assert_uint_eq(h.changes, 2);
    ck_assert_uint_eq(leaders_vacant_ms(&h, 600), 3 + 20 + 100);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("group_metrics");
    TCase *tc = add_case(suite, "group_metrics", begin, rig_end);
    tcase_add_test(tc, only_the_leader_says_it);
    tcase_add_test(tc, many_producer_groups);
    tcase_add_test(tc, many_groups_with_dead_letters);
    tcase_add_test(tc, the_highest_ranks_stay);
    tcase_add_loop_test(tc, tables_change_during_an_inventory, INVENTORY_MAIN, INVENTORY_QUEUES + 1);
    tcase_add_test(tc, a_wide_topic_takes_many_pieces);
    tcase_add_test(tc, gaps_between_leaders_add_up);
    return run_suite(suite);
}
