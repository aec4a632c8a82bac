/*
 * Pulls: what each offset is answered with, filters, long polling, bytes from the disk.
 */
#define RIG_MODULES \
    MODULE_send_handlers, MODULE_consume_handlers, MODULE_client_handlers, MODULE_admin_handlers
#include "broker/pipeline/context/counters.h"
#include "tests/unit/broker/process/rig.h"

#define SUSPENDED "6" /* suspend | subscription */
#define AT_ONCE   "4"

static void send_tagged(const char *topic, const char *tag)
{
    char properties[64];
    snprintf(properties, sizeof properties, "TAGS\x01%s\x02", tag);
    rig_ask(500, SEND_MESSAGE, SEND_FIELDS(topic, "0", properties));
    rig_settle();
    rig.answer_count[500] = 0;
}

static void three_messages(void)
{
    rig_begin();
    for (int i = 0; i < 3; i++)
        send_tagged("T", i == 1 ? "b" : "a");
}

static uint32_t messages_in(struct str body)
{
    uint32_t count = 0;
    while (body.len > 0) {
        struct message m;
        ck_assert_int_eq(message_decode((const uint8_t *)body.p, body.len, true, &m), 0);
        body = (struct str){body.p + m.total_size, body.len - m.total_size};
        count++;
    }
    return count;
}

static void pull(int32_t opaque, const char *queue, const char *offset, const char *sys_flag,
                 const char *tags)
{
    rig_ask(opaque, PULL_MESSAGE, PULL_FIELDS("T", queue, offset, sys_flag, tags));
    rig_settle();
}

struct result_row {
    const char *queue, *offset, *tags;
    int32_t code;
    int64_t next, min, max;
    uint32_t messages;
};
/* queue 0 has 3 messages tagged a, b, a; queue 1 none */
static const struct result_row results[] = {
    {"0", "0", "*", RC_SUCCESS, 3, 0, 3, 3},
    {"0", "2", "*", RC_SUCCESS, 3, 0, 3, 1},
    {"0", "-1", "*", RC_PULL_OFFSET_MOVED, 0, 0, 3, 0},
    {"0", "0", "a", RC_SUCCESS, 3, 0, 3, 2},
    {"0", "0", " b || c ", RC_SUCCESS, 3, 0, 3, 1},
    {"0", "0", "none", RC_PULL_RETRY_IMMEDIATELY, 3, 0, 3, 0},
    {"0", "3", "*", RC_PULL_NOT_FOUND, 3, 0, 3, 0},
    {"0", "4", "*", RC_PULL_OFFSET_MOVED, 0, 0, 3, 0},
    {"0", "9223372036854775807", "*", RC_PULL_OFFSET_MOVED, 0, 0, 3, 0},
    {"1", "0", "*", RC_PULL_NOT_FOUND, 0, 0, 0, 0},
    {"1", "7", "*", RC_PULL_OFFSET_MOVED, 0, 0, 0, 0},
    {"1", "-1", "*", RC_PULL_OFFSET_MOVED, 0, 0, 0, 0},
};

static uint32_t priorities;

static void *find_any(void *listener, uint64_t id)
{
    (void)id;
    return listener;
}

static size_t no_backlog(void *client)
{
    (void)client;
    return 0;
}

static void count_priority(void *client)
{
    (void)client;
    priorities++;
}

START_TEST(only_a_consumer_that_is_behind_gets_priority)
{
    static const struct client_ops ops = {
        .find = find_any, .backlog = no_backlog, .prioritize = count_priority};
    for (int i = 3; i < 33; i++)
        send_tagged("T", "a");
    rig.client_ops = &ops;
    priorities = 0;
    pull(1, "0", "1", AT_ONCE, "*");
    rig_expect(1, RC_SUCCESS);
    ck_assert_uint_eq(priorities, 0);
    pull(2, "0", "0", AT_ONCE, "*");
    rig_expect(2, RC_SUCCESS);
    ck_assert_uint_eq(priorities, 1);
}
END_TEST

START_TEST(result_table)
{
    const struct result_row *r = &results[_i];
    pull(1, r->queue, r->offset, AT_ONCE, r->tags);
    rig_expect(1, r->code);
    ck_assert_int_eq(rig_number(1, "nextBeginOffset"), r->next);
    ck_assert_int_eq(rig_number(1, "minOffset"), r->min);
    ck_assert_int_eq(rig_number(1, "maxOffset"), r->max);
    ck_assert_int_eq(rig_number(1, "suggestWhichBrokerId"), 0);
    ck_assert_uint_eq(messages_in(rig_answer(1)->body), r->messages);
}
END_TEST

/* An offset that cannot be, of a consumer that has slept through the deletion of its topic: it goes on where its group
 * is by now. */
START_TEST(who_is_lost_is_led_to_its_group)
{
    rig_ask(1, UPDATE_CONSUMER_OFFSET, "consumerGroup", "g", "topic", "T", "queueId", "0", "commitOffset",
            "2");
    rig_settle();
    rig_expect(1, RC_SUCCESS);
    pull(2, "0", "9", AT_ONCE, "*");
    rig_expect(2, RC_PULL_OFFSET_MOVED);
    ck_assert_int_eq(rig_number(2, "nextBeginOffset"), 2);
}
END_TEST

START_TEST(refusals)
{
    pull(1, "-1", "0", AT_ONCE, "*");
    rig_expect(1, RC_INVALID_PARAMETER);
    pull(2, "4", "0", AT_ONCE, "*");
    rig_expect(2, RC_INVALID_PARAMETER);
    pull(3, "0", "9223372036854775808", AT_ONCE, "*");
    rig_expect(3, RC_INVALID_PARAMETER);
    pull(4, "0", "0", "8", "*"); /* class filter: without its own subscription, and no heartbeat */
    rig_expect(4, RC_SUBSCRIPTION_NOT_EXIST);
    rig_ask(5, PULL_MESSAGE, PULL_FIELDS("None", "0", "0", AT_ONCE, "*"));
    rig_settle();
    rig_expect(5, RC_TOPIC_NOT_EXIST);
    rig.settings.broker_permission = 2;
    pull(6, "0", "0", AT_ONCE, "*");
    rig_expect(6, RC_NO_PERMISSION);
}
END_TEST

/* A leader that has just started has heard no heartbeat yet: clients sort out what they get, by tags only. */
START_TEST(what_is_not_known_is_not_filtered)
{
    pull(1, "0", "0", "0", "");
    rig_expect(1, RC_SUCCESS);
    ck_assert_uint_eq(messages_in(rig_answer(1)->body), 3);
    rig_ask(2, PULL_MESSAGE, PULL_FIELDS("T", "0", "0", "0", ""), "expressionType", "SQL92");
    rig_settle();
    rig_expect(2, RC_SUBSCRIPTION_NOT_EXIST);
    rig_ask_body(3, UPDATE_AND_CREATE_SUBSCRIPTIONGROUP,
                 STR("{\"groupName\":\"g\",\"consumeEnable\":true,\"consumeBroadcastEnable\":false}"), NULL);
    rig_settle();
    rig_expect(3, RC_SUCCESS);
    pull(4, "0", "0", "0", "");
    rig_expect(4, RC_SUBSCRIPTION_NOT_EXIST);
}
END_TEST

/* Go before 2.1.2 takes what it gets, and every Go says TAG for SQL92. */
START_TEST(what_is_not_known_is_refused_to_whom_does_not_look_again)
{
    rig.language = LANG_GO;
    rig_ask(1, PULL_MESSAGE, PULL_FIELDS("T", "0", "0", "0", ""), "expressionType", "TAG");
    rig_settle();
    rig_expect(1, RC_SUBSCRIPTION_NOT_EXIST);
}
END_TEST

START_TEST(the_answer_is_bounded_but_never_empty)
{
    rig.settings.pull_bytes_max = 1;
    pull(1, "0", "0", AT_ONCE, "*");
    ck_assert_uint_eq(messages_in(rig_answer(1)->body), 1);
    ck_assert_int_eq(rig_number(1, "nextBeginOffset"), 1);
    rig.settings.pull_bytes_max = 1 << 20;
    rig.settings.pull_count_max = 2;
    pull(2, "0", "0", AT_ONCE, "*");
    ck_assert_uint_eq(messages_in(rig_answer(2)->body), 2);
}
END_TEST

START_TEST(arrival_wakes)
{
    pull(1, "0", "3", SUSPENDED, "*");
    pull(2, "1", "0", SUSPENDED, "*");
    ck_assert_uint_eq(hold_count(rig.m.hold), 2);
    send_tagged("T", "a");
    rig_expect(1, RC_SUCCESS);
    ck_assert_int_eq(rig_number(1, "nextBeginOffset"), 4);
    ck_assert(!rig_answered(2)); /* another queue */
    ck_assert_uint_eq(hold_count(rig.m.hold), 1);
    rig_expect_sleep();
}
END_TEST

START_TEST(a_filter_skips_without_answering)
{
    pull(1, "0", "3", SUSPENDED, "b");
    send_tagged("T", "a");
    ck_assert(!rig_answered(1));
    send_tagged("T", "b");
    rig_expect(1, RC_SUCCESS);
    ck_assert_uint_eq(messages_in(rig_answer(1)->body), 1);
    ck_assert_int_eq(rig_number(1, "nextBeginOffset"), 5);
}
END_TEST

/* "Aa" and "BB" have one hash: the index lets both through. */
START_TEST(equal_hashes_are_told_apart)
{
    send_tagged("T", "BB");
    send_tagged("T", "Aa");
    pull(1, "0", "3", AT_ONCE, "Aa");
    rig_expect(1, RC_SUCCESS);
    ck_assert_uint_eq(messages_in(rig_answer(1)->body), 1);
    ck_assert_int_eq(rig_number(1, "nextBeginOffset"), 5);
    pull(2, "0", "3", "4", "C#"); /* and this one, too: nothing is left after reading both */
    rig_expect(2, RC_PULL_RETRY_IMMEDIATELY);
    ck_assert_int_eq(rig_number(2, "nextBeginOffset"), 5);
    pull(3, "0", "3", SUSPENDED, "C#");
    ck_assert(!rig_answered(3));
    send_tagged("T", "C#");
    rig_expect(3, RC_SUCCESS);
    ck_assert_uint_eq(messages_in(rig_answer(3)->body), 1);
}
END_TEST

/* The consumer wants more tags while its pull is held. A message it wants by now must not be passed over. */
START_TEST(a_changed_subscription_ends_a_held_pull)
{
    rig_consumer("CLUSTERING", "CONSUME_PASSIVELY", "a", 1);
    pull(1, "0", "3", "2", "");
    ck_assert_uint_eq(hold_count(rig.m.hold), 1);
    rig_consumer("CLUSTERING", "CONSUME_PASSIVELY", "a", 2); /* only told again */
    send_tagged("T", "b");
    ck_assert(!rig_answered(1));
    rig_consumer("CLUSTERING", "CONSUME_PASSIVELY", "a || b", 3);
    send_tagged("T", "b");
    rig_expect(1, RC_PULL_NOT_FOUND);
    ck_assert_int_eq(rig_number(1, "nextBeginOffset"), 3); /* The first "b" has not woken it. */
    pull(2, "0", "3", "2", "");
    rig_expect(2, RC_SUCCESS);
    ck_assert_uint_eq(messages_in(rig_answer(2)->body), 2);
}
END_TEST

START_TEST(time_is_up)
{
    rig_ask(1, PULL_MESSAGE, "consumerGroup", "g", "topic", "T", "queueId", "0", "queueOffset", "3",
            "maxMsgNums", "32", "sysFlag", SUSPENDED, "suspendTimeoutMillis", "1", "subscription", "*");
    rig_settle();
    rig_until(rig_answered(1));
    rig_expect(1, RC_PULL_NOT_FOUND);
    ck_assert_int_eq(rig_number(1, "nextBeginOffset"), 3);
    ck_assert_uint_eq(hold_count(rig.m.hold), 0);
}
END_TEST

START_TEST(what_cannot_be_held_is_refused)
{
    static char text[4096];
    struct str body = {text, sizeof text};
    pull(2, "0", "0", AT_ONCE, "*"); /* makes the group */
    for (uint32_t i = 0; i < HOLD_MAX_BYTES / sizeof text && !rig_answered(1); i++)
        rig_ask_body(1, PULL_MESSAGE, body, PULL_FIELDS("T", "0", "3", SUSPENDED, "*"), NULL);
    rig_expect(1, RC_SYSTEM_BUSY); /* not 19: clients pull again at once on it */
}
END_TEST

START_TEST(held_pulls_move_with_the_leader)
{
    pull(1, "0", "3", SUSPENDED, "*");
    rig.other_up = true;
    rig_role(false, OTHER);
    ck_assert_uint_eq(hold_count(rig.m.hold), 0);
    rig_until(rig.relay_count == 1);
    ck_assert_uint_eq(gate_unanswered(rig.f.gate), 0); /* a long poll keeps nobody from ending */
    rig.other_up = false;
    rig_relay_ends(ERR_CLOSED, NULL, 0);
    ck_assert(!rig_answered(1));
    rig_role(true, SELF);
    rig_settle();
    send_tagged("T", "a");
    rig_expect(1, RC_SUCCESS);
}
END_TEST

/* However long it was held: its client waits for as long as it has asked for. */
START_TEST(a_held_pull_waits_for_the_next_leader)
{
    pull(2, "0", "3", AT_ONCE, "*"); /* makes the group */
    rig.settings.park_read_ms = 1;
    pull(1, "0", "3", SUSPENDED, "*");
    uint64_t until_ms = loop_now_ms(rig.f.loop) + 2;
    rig_until(loop_now_ms(rig.f.loop) >= until_ms);
    rig.settings.park_read_ms = 600000;
    rig_role(false, DL_NOBODY);
    for (int i = 0; i < 5; i++)
        loop_turn(rig.f.loop, 1);
    ck_assert(!rig_answered(1));
    rig_role(true, SELF);
    send_tagged("T", "a");
    rig_expect(1, RC_SUCCESS);
}
END_TEST

/* This process ends, and another replica leads before all held pulls have been woken. Given to that one, they would be
 * held there, and nobody would be here to pass the answers on. */
START_TEST(pulls_end_with_this_process)
{
    pull(1, "0", "3", SUSPENDED, "*");
    rig.lease = false; /* it has asked the other one to lead */
    rig_ask(2, PULL_MESSAGE, PULL_FIELDS("T", "0", "3", SUSPENDED, "*"));
    hold_end_all(rig.m.hold);
    gate_end_pulls(rig.f.gate);
    ck_assert_uint_eq(gate_unanswered(rig.f.gate), 2);
    rig.other_up = true;
    rig_role(false, OTHER);
    rig_until(rig_answered(1) && rig_answered(2));
    rig_expect(1, RC_SERVICE_NOT_AVAILABLE);
    rig_expect(2, RC_SERVICE_NOT_AVAILABLE);
    ck_assert_uint_eq(rig.relay_count, 0);
    ck_assert_uint_eq(gate_unanswered(rig.f.gate), 0);
}
END_TEST

/* Its message is still being read when this process is told to end, and turns out not to be what it wants. */
START_TEST(a_process_that_ends_waits_for_its_disk)
{
    send_tagged("T", "Aa");
    pull(2, "0", "4", AT_ONCE, "*"); /* makes the group */
    rig.conn_id = 7;
    rig.cold = true;
    pull(1, "0", "3", SUSPENDED, "BB");
    ck_assert_uint_eq(gate_unanswered(rig.f.gate), 0);
    hold_end_all(rig.m.hold);
    gate_end_pulls(rig.f.gate);
    ck_assert_uint_eq(gate_unanswered(rig.f.gate), 1);
    rig_read_done(0);
    rig_expect(1, RC_PULL_RETRY_IMMEDIATELY);
    ck_assert_uint_eq(gate_unanswered(rig.f.gate), 0);
}
END_TEST

/* The new topic is as long as the old one before anybody looks again: the offset fits, and is wrong all the same. */
START_TEST(deleted_topic_under_a_held_pull)
{
    pull(1, "0", "3", SUSPENDED, "*");
    pull(2, "1", "0", SUSPENDED, "*");
    rig_ask(3, DELETE_TOPIC_IN_BROKER, "topic", "T");
    rig_ask(4, UPDATE_AND_CREATE_TOPIC, "topic", "T", "readQueueNums", "4", "writeQueueNums", "4", "perm",
            "6");
    rig_settle();
    rig_expect(3, RC_SUCCESS);
    rig_expect(4, RC_SUCCESS);
    for (int i = 0; i < 5; i++)
        rig_ask_oneway(SEND_MESSAGE, SEND_FIELDS("T", "0", ""), NULL);
    rig_ask_oneway(SEND_MESSAGE, SEND_FIELDS("T", "1", ""), NULL);
    rig_settle();
    rig_expect(1, RC_PULL_RETRY_IMMEDIATELY);
    ck_assert(str_is(rig_answer(1)->remark, "HISTORY_CHANGED"));
    ck_assert_int_eq(rig_number(1, "nextBeginOffset"), 0);
    rig_expect(2, RC_SUCCESS); /* from 0, as it wanted */
    ck_assert_int_eq(rig_number(2, "nextBeginOffset"), 1);
}
END_TEST

START_TEST(bytes_from_the_disk)
{
    rig.cold = true;
    pull(1, "0", "0", AT_ONCE, "*");
    ck_assert(!rig_answered(1));
    rig_read_done(0);
    ck_assert_uint_eq(messages_in(rig_answer(1)->body), 3);
    pull(2, "0", "0", AT_ONCE, "*");
    rig_read_done(ERR_IO);
    rig_expect(2, RC_SYSTEM_ERROR);
    rig.read_refuse = ERR_BUSY;
    pull(3, "0", "0", AT_ONCE, "*");
    rig_expect(3, RC_SYSTEM_BUSY);
}
END_TEST

/* Sends `size` times the letter. */
static void send_letters(const char *queue, char letter, uint32_t size)
{
    static char body[80000];
    memset(body, letter, size);
    rig_ask_body(1, SEND_MESSAGE, (struct str){body, size}, SEND_FIELDS("Near", queue, ""), NULL);
    rig_settle();
    rig_again(1);
}

/* Messages of one queue with those of others between them: some are read together with what lies between, some alone.
 * */
START_TEST(messages_near_and_far_from_each_other)
{
    static const struct {
        uint32_t size, foreign; /* bytes of the message, and of one of another queue behind it */
    } sent[] = {{10, 0},     {20, 100}, {3000, 7900}, {30, 8192}, {40, 9000}, {50, 0},
                {20000, 10}, {1, 7000}, {40000, 10},  {70, 10},   {70000, 0}, {80, 0}};
    uint32_t count = sizeof sent / sizeof sent[0];
    for (uint32_t i = 0; i < count; i++) {
        send_letters("0", (char)('a' + i), sent[i].size);
        if (sent[i].foreign > 0)
            send_letters("1", '.', sent[i].foreign);
    }
    rig_ask(2, PULL_MESSAGE, PULL_FIELDS("Near", "0", "0", AT_ONCE, "*"));
    rig_settle();
    rig_expect(2, RC_SUCCESS);
    struct str body = rig_answer(2)->body;
    for (uint32_t i = 0; i < count; i++) {
        struct message m;
        ck_assert_int_eq(message_decode((const uint8_t *)body.p, body.len, true, &m), 0);
        ck_assert_uint_eq(m.queue_offset, i);
        ck_assert_uint_eq(m.body.len, sent[i].size);
        ck_assert_int_eq(m.body.p[0], 'a' + (int)i);
        ck_assert_int_eq(m.body.p[m.body.len - 1], 'a' + (int)i);
        body = (struct str){body.p + m.total_size, body.len - m.total_size};
    }
    ck_assert_uint_eq(body.len, 0);
}
END_TEST

/* 20,000 messages without a tag on queue 0: more rows than are kept in memory. */
static void store_many(void)
{
    static const char message[] = "\0\0\0\x17\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\1m\0";
    static char batch[20000][sizeof message];
    for (size_t i = 0; i < sizeof batch / sizeof message; i++)
        memcpy(batch[i], message, sizeof message);
    rig_ask_body(1, SEND_BATCH_MESSAGE, (struct str){batch[0], sizeof batch}, "a", "p", "b", "T", "e", "0",
                 NULL);
    rig_settle();
    rig_expect(1, RC_SUCCESS);
    rig_again(1);
}

/* The broker looks at some thousand messages for one that fits, then it lets others go first. */
START_TEST(a_long_search_goes_on)
{
    char offset[32] = "3";
    int pulls = 0;
    store_many();
    send_tagged("T", "b");
    do {
        rig_again(1);
        pull(1, "0", offset, SUSPENDED, "b");
        ck_assert_int_gt(rig_number(1, "nextBeginOffset"), atoll(offset));
        snprintf(offset, sizeof offset, "%lld", (long long)rig_number(1, "nextBeginOffset"));
        pulls++;
    } while (rig_answer(1)->code == RC_PULL_RETRY_IMMEDIATELY);
    rig_expect(1, RC_SUCCESS);
    ck_assert_uint_eq(messages_in(rig_answer(1)->body), 1);
    ck_assert_int_gt(pulls, 1);
}
END_TEST

/* More ask for index blocks on the disk than can be read at a time: they are told so, and nobody is forgotten. */
START_TEST(too_many_want_the_disk)
{
    enum { ASKED = 400 };
    rig.language = LANG_OTHER; /* A Java client would hear nothing of a refused offset query. */
    store_many();
    state_flush(rig.f.state, NULL, NULL);
    pull(500, "1", "0", AT_ONCE, "*"); /* makes the group */
    for (int i = 0; i < ASKED; i++)
        if (_i == 0)
            rig_ask(i, PULL_MESSAGE, PULL_FIELDS("T", "0", "0", AT_ONCE, "*"));
        else if (_i == 1)
            rig_ask(i, GET_EARLIEST_MSG_STORETIME, "topic", "T", "queueId", "0");
        else if (_i == 2)
            rig_ask(i, SEARCH_OFFSET_BY_TIMESTAMP, "topic", "T", "queueId", "0", "timestamp", "1");
        else
            rig_ask(i, QUERY_CONSUMER_OFFSET, "consumerGroup", "new", "topic", "T", "queueId", "0");
    int refused = 0;
    for (int i = 0; i < ASKED; i++)
        refused += rig_answered(i) && rig_answer(i)->code == RC_SYSTEM_BUSY;
    ck_assert_int_gt(refused, 0);
    rig_settle();
    for (int i = 0; i < ASKED; i++)
        refused -= rig_answer(i)->code != RC_SUCCESS;
    ck_assert_int_eq(refused, 0);
}
END_TEST

static uint64_t position_of(uint64_t offset)
{
    struct index_row row;
    uint32_t n;
    ck_assert_int_eq(state_rows(rig.f.state, STR("T"), 0, offset, 1, &row, &n), 0);
    return row.position;
}

/* Long after it was sent, when neither the message nor its place in the index are in memory. */
START_TEST(an_old_message_is_found_by_its_id)
{
    struct message m;
    char position[32];
    snprintf(position, sizeof position, "%llu", (unsigned long long)position_of(1));
    store_many();
    state_flush(rig.f.state, NULL, NULL);
    rig_settle();
    rig.cold = true;
    rig_ask(1, VIEW_MESSAGE_BY_ID, "offset", position);
    ck_assert_uint_eq(gate_unanswered(rig.f.gate), 1); /* who ends has to wait for the disk */
    for (int reads = 0; !rig_answered(1); reads++) {
        ck_assert_int_lt(reads, 10);
        rig_settle();
        if (rig.read_done)
            rig_read_done(0);
    }
    rig_expect(1, RC_SUCCESS);
    struct str body = rig_answer(1)->body;
    ck_assert_int_eq(message_decode((const uint8_t *)body.p, body.len, true, &m), 0);
    ck_assert_uint_eq(m.queue_offset, 1);
    ck_assert(str_is(message_property(m.properties, "TAGS"), "b"));
}
END_TEST

/* The log has lost its oldest segments. Its first message may be in the middle of an index block (170 rows). */
START_TEST(messages_that_the_log_has_forgotten)
{
    struct message m;
    for (int i = 3; i < 200; i++)
        send_tagged("T", "a");
    uint64_t in_tail = position_of(180);
    state_trim(rig.f.state, position_of(100));
    pull(5, "0", "99", AT_ONCE, "*");
    rig_expect(5, RC_PULL_OFFSET_MOVED);
    ck_assert_int_eq(rig_number(5, "nextBeginOffset"), 100);
    ck_assert_int_eq(rig_number(5, "minOffset"), 100);
    ck_assert_uint_eq(metric_get(&rig.f.counters->pulls_too_late), 1);
    pull(1, "0", "100", AT_ONCE, "*");
    rig_expect(1, RC_SUCCESS);
    ck_assert_int_eq(
        message_decode((const uint8_t *)rig_answer(1)->body.p, rig_answer(1)->body.len, true, &m), 0);
    ck_assert_uint_eq(m.queue_offset, 100);
    rig_ask(2, SEARCH_OFFSET_BY_TIMESTAMP, "topic", "T", "queueId", "0", "timestamp", "0");
    rig_settle();
    ck_assert_int_eq(rig_number(2, "offset"), 100);

    state_trim(rig.f.state, in_tail);
    pull(3, "0", "100", AT_ONCE, "*");
    rig_expect(3, RC_PULL_OFFSET_MOVED);
    ck_assert_int_eq(rig_number(3, "nextBeginOffset"), 180);
    rig_ask(4, GET_MIN_OFFSET, "topic", "T", "queueId", "0");
    rig_settle();
    ck_assert_int_eq(rig_number(4, "offset"), 180);
}
END_TEST

/* Nor when it is asked for again, and the kernel still has what the disk gave. */
START_TEST(damage_is_not_delivered)
{
    struct index_row row;
    uint32_t n;
    ck_assert_int_eq(state_rows(rig.f.state, STR("T"), 0, 2, 1, &row, &n), 0);
    rig.log[row.position + MESSAGE_FIXED_BYTES - 3] ^= 1; /* the first byte of the body */
    rig.cold = true;
    pull(1, "0", "2", AT_ONCE, "*");
    rig_read_done(0);
    rig_expect(1, RC_SYSTEM_ERROR);
    rig.cold = false;
    rig.page_cache = true;
    pull(2, "0", "2", AT_ONCE, "*");
    rig_expect(2, RC_SYSTEM_ERROR);
}
END_TEST

/* In the middle of an answer or at its end, from the disk or from the kernel's memory. */
START_TEST(an_answer_ends_before_a_damaged_body)
{
    uint32_t damaged = 1 + (uint32_t)_i / 2;
    rig.log[position_of(damaged) + MESSAGE_FIXED_BYTES - 3] ^= 1;
    rig.cold = _i % 2;
    rig.page_cache = !rig.cold;
    pull(1, "0", "0", AT_ONCE, "*");
    if (rig.cold)
        rig_read_done(0);
    rig_expect(1, RC_SUCCESS);
    ck_assert_uint_eq(messages_in(rig_answer(1)->body), damaged);
    ck_assert_int_eq(rig_number(1, "nextBeginOffset"), damaged);
}
END_TEST

/* Damage in a tag must not look like a message that the consumer does not want: it would be passed over. Messages
 * before the damaged one are delivered. */
START_TEST(damage_does_not_hide_messages)
{
    send_tagged("T", "b");
    char *tag = memmem(rig.log + position_of(3), 200,
                       "TAGS\x01"
                       "b",
                       6);
    ck_assert_ptr_nonnull(tag);
    tag[5] ^= 1;
    rig.page_cache = true;
    pull(1, "0", "0", AT_ONCE, "b");
    rig_expect(1, RC_SUCCESS);
    ck_assert_uint_eq(messages_in(rig_answer(1)->body), 1);
    ck_assert_int_eq(rig_number(1, "nextBeginOffset"), 3);
    pull(2, "0", "2", AT_ONCE, "*");
    rig_expect(2, RC_SUCCESS);
    ck_assert_int_eq(rig_number(2, "nextBeginOffset"), 3);
    pull(3, "0", "3", AT_ONCE, "b");
    rig_expect(3, RC_SYSTEM_ERROR);
}
END_TEST

static uint64_t committed(void)
{
    uint64_t offset = UINT64_MAX;
    (void)!state_offset(rig.f.state, STR("g"), STR("T"), 0, &offset);
    return offset;
}

/* Offsets are gathered for a while before they are committed. */
static void until_committed(uint64_t offset)
{
    for (int turns = 0; committed() != offset; turns++) {
        ck_assert_msg(turns < 20000, "never committed: %llu", (unsigned long long)offset);
        loop_turn(rig.f.loop, 1);
        rig_settle();
    }
}

START_TEST(offset_rides_on_a_pull)
{
    rig_ask(1, PULL_MESSAGE, "consumerGroup", "g", "topic", "T", "queueId", "0", "queueOffset", "0",
            "maxMsgNums", "1", "sysFlag", "5", "commitOffset", "2", "suspendTimeoutMillis", "0",
            "subscription", "*");
    until_committed(2);
}
END_TEST

/* Pull from the end of the queue, to be held, with an offset to commit. */
static void pull_committing(int32_t opaque, const char *sys_flag, const char *offset)
{
    rig_ask(opaque, PULL_MESSAGE, "consumerGroup", "g", "topic", "T", "queueId", "0", "queueOffset", "3",
            "maxMsgNums", "1", "sysFlag", sys_flag, "commitOffset", offset, "suspendTimeoutMillis", "20000",
            "subscription", "*");
}

/* Held or relayed, then run again: the offset it carried was told already, and a newer one stands. */
START_TEST(an_offset_rides_once)
{
    rig.settings.offsets_gather_ms = 1;
    pull_committing(1, "7", "1");
    until_committed(1);
    rig_ask(2, UPDATE_CONSUMER_OFFSET, "consumerGroup", "g", "topic", "T", "queueId", "0", "commitOffset",
            "3");
    until_committed(3);
    rig_role(false, DL_NOBODY); /* parked, and run by the next leader: us */
    rig_role(true, SELF);
    for (int i = 0; i < 20; i++) {
        loop_turn(rig.f.loop, 1);
        rig_settle();
    }
    ck_assert_uint_eq(hold_count(rig.m.hold), 1);
    ck_assert_uint_eq(committed(), 3);
    send_tagged("T", "a");
    rig_expect(1, RC_SUCCESS);
}
END_TEST

START_TEST(a_relayed_offset_rides_once)
{
    rig.other_up = true;
    rig_role(false, OTHER);
    pull_committing(1, "7", "1");
    ck_assert_uint_eq(rig.relay_count, 1);
    ck_assert(!rig.relays[0].repeated);
    rig_relay_ends(ERR_CLOSED, NULL, 0); /* the leader has gone; another one comes */
    rig_role(false, OTHER);
    rig_until(rig.relay_count == 1);
    ck_assert(rig.relays[0].repeated);
}
END_TEST

/* Each follows a pull of all messages of queue 0, and another such pull follows it. */
static const struct {
    const char *queue, *tags, *count_max, *found;
} neighbours[] = {
    {"0", "*", "32", "ab"}, {"0", "b", "32", "b"}, {"0", "*", "1", "a"}, {"1", "*", "32", "cd"}};

static void ask_send(int32_t opaque, const char *queue, char tag)
{
    const char properties[] = {'T', 'A', 'G', 'S', 1, tag, 2, 0};
    rig_ask(opaque, SEND_MESSAGE, SEND_FIELDS("T", queue, properties));
}

static bool has_tags(int32_t opaque, const char *tags)
{
    struct str body = rig_answer(opaque)->body;
    size_t at = 0;
    for (struct message m; *tags; tags++, at += m.total_size)
        if (message_decode((const uint8_t *)body.p + at, body.len - at, true, &m) != 0 ||
            message_property(m.properties, "TAGS").p[0] != *tags)
            return false;
    return at == body.len;
}

START_TEST(pulls_that_are_woken_together_each_get_what_they_asked_for)
{
    for (int i = 0; i < 3; i++)
        ask_send(20 + i, "1", 'x');
    rig_settle();
    pull(1, "0", "3", SUSPENDED, "*");
    rig_ask(2, PULL_MESSAGE, PULL_FIELDS("T", neighbours[_i].queue, "3", SUSPENDED, neighbours[_i].tags),
            "maxMsgNums", neighbours[_i].count_max);
    pull(3, "0", "3", SUSPENDED, "*");
    for (int i = 0; i < 4; i++)
        ask_send(10 + i, i < 2 ? "0" : "1", (char)('a' + i));
    rig_settle();
    ck_assert(has_tags(1, "ab") && has_tags(2, neighbours[_i].found) && has_tags(3, "ab"));
}
END_TEST

int main(void)
{
    Suite *s = suite_create("pull");
    TCase *t = add_case(s, "pull", three_messages, rig_end);
    tcase_add_loop_test(t, result_table, 0, sizeof results / sizeof results[0]);
    tcase_add_test(t, who_is_lost_is_led_to_its_group);
    tcase_add_test(t, refusals);
    tcase_add_test(t, what_is_not_known_is_not_filtered);
    tcase_add_test(t, what_is_not_known_is_refused_to_whom_does_not_look_again);
    tcase_add_test(t, the_answer_is_bounded_but_never_empty);
    tcase_add_test(t, arrival_wakes);
    tcase_add_loop_test(t, pulls_that_are_woken_together_each_get_what_they_asked_for, 0,
                        sizeof neighbours / sizeof neighbours[0]);
    tcase_add_test(t, a_filter_skips_without_answering);
    tcase_add_test(t, equal_hashes_are_told_apart);
    tcase_add_test(t, a_changed_subscription_ends_a_held_pull);
    tcase_add_test(t, only_a_consumer_that_is_behind_gets_priority);
    tcase_add_test(t, time_is_up);
    tcase_add_test(t, what_cannot_be_held_is_refused);
    tcase_add_test(t, held_pulls_move_with_the_leader);
    tcase_add_test(t, a_held_pull_waits_for_the_next_leader);
    tcase_add_test(t, pulls_end_with_this_process);
    tcase_add_test(t, a_process_that_ends_waits_for_its_disk);
    tcase_add_test(t, deleted_topic_under_a_held_pull);
    tcase_add_test(t, bytes_from_the_disk);
    tcase_add_test(t, messages_near_and_far_from_each_other);
    tcase_add_test(t, a_long_search_goes_on);
    tcase_add_loop_test(t, too_many_want_the_disk, 0, 4);
    tcase_add_test(t, an_old_message_is_found_by_its_id);
    tcase_add_test(t, damage_is_not_delivered);
    tcase_add_loop_test(t, an_answer_ends_before_a_damaged_body, 0, 4);
    tcase_add_test(t, damage_does_not_hide_messages);
    tcase_add_test(t, messages_that_the_log_has_forgotten);
    tcase_add_test(t, offset_rides_on_a_pull);
    tcase_add_test(t, an_offset_rides_once);
    tcase_add_test(t, a_relayed_offset_rides_once);
    return run_suite(s);
}
