/*
 * test_operators.c - what operators see of transactions and do about them: the list of those that are undecided, how
 * one ended, and one that was given up and is asked for again.
 */
#define RIG_MODULES MODULE_deliver, MODULE_send_handlers
#include "broker/pipeline/message/parking.h"
#include "broker/pipeline/replica/level.h"
#include "broker/state/internal.h"
#include "broker/state/tables/given_up.h"
#include "tests/lib/hang_guard.h"
#include "tests/unit/broker/process/rig.h"

#define SENT 600u /* more than the broker looks at in one piece */

struct place {
    char position[24], offset[24], id[MESSAGE_ID_CHARS + 1];
};

static void begin(void)
{
    rig_begin();
}

/* A half message of a producer group; where it lies. */
static struct place send_half(const char *group)
{
    struct place p;
    uint64_t position;
    struct sockaddr_in host;
    rig_again(1);
    rig_ask(1, SEND_MESSAGE, "producerGroup", group, "topic", "T", "defaultTopic", "TBW102",
            "defaultTopicQueueNums", "4", "queueId", "2", "sysFlag", "4", "properties", "TRAN_MSG\1true\2");
    rig_settle();
    rig_expect(1, RC_SUCCESS);
    ck_assert(str_copy(remoting_str(rig_answer(1), "msgId"), p.id, sizeof p.id));
    ck_assert(str_copy(remoting_str(rig_answer(1), "queueOffset"), p.offset, sizeof p.offset));
    ck_assert_int_eq(message_id_parse(str_of(p.id), &host, &position), 0);
    snprintf(p.position, sizeof p.position, "%llu", (unsigned long long)position);
    return p;
}

static struct json_doc *body_of(int32_t opaque)
{
    struct json_doc *doc;
    rig_expect(opaque, RC_SUCCESS);
    ck_assert_int_eq(json_parse(rig_answer(opaque)->body, 100000, &doc, NULL), 0);
    return doc;
}

static void expect_outcome(const struct place *p, const char *outcome)
{
    rig_again(2);
    rig_ask(2, TRANSACTION_STATUS, "commitLogOffset", p->position, "tranStateTableOffset", p->offset);
    struct json_doc *doc = body_of(2);
    struct str found = json_get_str(json_root(doc), "outcome");
    ck_assert_msg(str_is(found, outcome), "%.*s", (int)found.len, found.p);
    json_free(doc);
}

/* Ask for `max` from `from` on; the number in the answer, and where to go on: -1 behind the last. */
static uint32_t list(const char *group, int64_t from, const char *max, int64_t *next, int64_t *first)
{
    char text[24];
    snprintf(text, sizeof text, "%lld", (long long)from);
    rig_again(3);
    rig_ask(3, TRANSACTION_LIST, "producerGroup", group, "from", text, "maxNums", max);
    rig_settle();
    struct json_doc *doc = body_of(3);
    const struct json *rows = json_get(json_root(doc), "transactions");
    uint32_t count = json_count(rows);
    *next = json_get_i64(json_root(doc), "next", -1);
    *first = count > 0 ? json_get_i64(rows->first, "tranStateTableOffset", -1) : -1;
    json_free(doc);
    return count;
}

START_TEST(the_oldest_first_and_each_once)
{
    int64_t next = 0, first;
    for (uint32_t i = 0; i < SENT; i++)
        send_half(i % 3 == 0 ? "a" : "b");
    ck_assert_uint_eq(list("", 0, "1000", &next, &first), SENT);
    ck_assert(next == -1 && first == 0);
    next = 0;
    for (uint32_t seen = 0; seen < SENT / 3; seen += 50) {
        ck_assert_uint_eq(list("a", next, "50", &next, &first), 50);
        ck_assert_int_eq(first, seen * 3);
    }
    ck_assert_int_ne(next, -1); /* those of "b" behind it were not looked at */
    ck_assert_uint_eq(list("a", next, "50", &next, &first), 0);
    ck_assert_int_eq(next, -1);
    ck_assert_uint_eq(list("nobody", 0, "1", &next, &first), 0);
    ck_assert_int_eq(next, -1);
}
END_TEST

START_TEST(how_one_ended)
{
    struct place good = send_half("a"), bad = send_half("a"), other = good;
    expect_outcome(&good, "UNDECIDED");
    rig_ask(5, END_TRANSACTION, "producerGroup", "a", "commitLogOffset", good.position,
            "tranStateTableOffset", good.offset, "commitOrRollback", "8");
    rig_ask(6, END_TRANSACTION, "producerGroup", "a", "commitLogOffset", bad.position, "tranStateTableOffset",
            bad.offset, "commitOrRollback", "12");
    rig_settle();
    expect_outcome(&good, "COMMITTED");
    expect_outcome(&bad, "ROLLED_BACK");
    snprintf(other.offset, sizeof other.offset, "99999999");
    expect_outcome(&other, "UNKNOWN");
}
END_TEST

static int32_t resume(const char *id)
{
    rig_again(7);
    rig_ask(7, RESUME_CHECK_HALF_MESSAGE, "topic", TOPIC_GIVEN_UP, "msgId", id);
    rig_settle();
    return rig_answer(7)->code;
}

static uint64_t given_up(void)
{
    uint64_t min, max;
    return state_queue_bounds(rig.f.state, STR(TOPIC_GIVEN_UP), 0, &min, &max) == 0 ? max : 0;
}

static void wait_until_given_up(uint64_t times)
{
    uint64_t until_ms = clock_mono_ms() + HANG_GUARD_MS;
    while (given_up() < times && clock_mono_ms() < until_ms) {
        loop_turn(rig.f.loop, 5);
        rig_settle();
    }
    ck_assert_uint_eq(given_up(), times);
}

/* By the id that its sender has, and by that of the copy in TRANS_CHECK_MAX_TIME_TOPIC. */
START_TEST(given_up_and_asked_for_again)
{
    struct index_row row;
    uint32_t n;
    char copy[MESSAGE_ID_CHARS + 1];
    rig.settings.check_first_ms = rig.settings.check_interval_ms = 1;
    rig.settings.check_max = GIVE_UP_UNASKED;
    struct place half = send_half("a");
    wait_until_given_up(1);
    expect_outcome(&half, "GIVEN_UP");
    rig.settings.check_max = 15;
    ck_assert_int_eq(resume(half.id), RC_SUCCESS);
    expect_outcome(&half, "UNDECIDED");
    ck_assert_int_eq(resume(half.id), RC_ILLEGAL_OPERATION);
    ck_assert_int_eq(state_rows(rig.f.state, STR(TOPIC_GIVEN_UP), 0, 0, 1, &row, &n), 0);
    message_id_format(&rig.f.store_host, row.position, copy);
    ck_assert_int_eq(resume(copy), RC_ILLEGAL_OPERATION);
    rig.settings.check_max = GIVE_UP_UNASKED;
    wait_until_given_up(2);
    rig.settings.check_max = 15;
    ck_assert_int_eq(resume(copy), RC_SUCCESS);
    rig_ask(5, END_TRANSACTION, "producerGroup", "a", "commitLogOffset", half.position,
            "tranStateTableOffset", half.offset, "commitOrRollback", "8");
    rig_settle();
    rig_expect(5, RC_SUCCESS);
    expect_outcome(&half, "COMMITTED");
    ck_assert_int_eq(resume(copy), RC_ILLEGAL_OPERATION);
    ck_assert_uint_eq(given_up_count(rig.f.state), 0); /* The old copy's id has settled the new copy. */
}
END_TEST

static void ask_decision(int32_t opaque, const struct place *p, const char *decision)
{
    rig_again(opaque);
    rig_ask(opaque, TRANSACTION_DECIDE, "topic", "T", "commitLogOffset", p->position, "tranStateTableOffset",
            p->offset, "decision", decision);
}

static int32_t decide(const struct place *p, const char *decision)
{
    ask_decision(8, p, decision);
    rig_settle();
    return rig_answer(8)->code;
}

/* Gives the first transaction up. `copy` names it by its copy. */
static struct place give_up_one(struct place *copy)
{
    rig.settings.check_first_ms = rig.settings.check_interval_ms = 1;
    rig.settings.check_max = GIVE_UP_UNASKED;
    struct place half = *copy = send_half("a");
    wait_until_given_up(1);
    rig.settings.check_max = 15;
    struct index_row row;
    uint32_t n;
    ck_assert_int_eq(state_rows(rig.f.state, STR(TOPIC_GIVEN_UP), 0, 0, 1, &row, &n), 0);
    snprintf(copy->position, sizeof copy->position, "%llu", (unsigned long long)row.position);
    return half;
}

/* The loop chooses the feature level, whether the copy or the half message is named, and who comes first. */
START_TEST(of_two_operators_one_decides)
{
    bool is_old = _i & 1, commits_first = _i & 4;
    if (is_old) {
        rig_end();
        rig_begin_at(LEVEL_BASELINE);
    }
    struct place copy, half = give_up_one(&copy);
    const struct place *named = _i & 2 ? &copy : &half;
    ck_assert_uint_eq(given_up_count(rig.f.state), !is_old);
    ask_decision(5, named, commits_first ? "commit" : "rollback");
    ask_decision(6, named, commits_first ? "rollback" : "commit");
    rig_settle();
    rig_expect(5, RC_SUCCESS);
    rig_expect(6, RC_ILLEGAL_OPERATION);
    ck_assert_int_eq(decide(named, commits_first ? "commit" : "rollback"), RC_SUCCESS);
    ck_assert_int_eq(decide(named, "resume"), RC_ILLEGAL_OPERATION);
    ck_assert_uint_eq(rig_end_of("T", 2), commits_first);
    ck_assert_uint_eq(given_up_count(rig.f.state), 0);
}
END_TEST

static void forget_outcomes(uint64_t round)
{
    outcome_set(rig.f.state, round * 20'000'000, HALF_COMMITTED);
    ck_assert_int_eq(state_outcome(rig.f.state, 0), HALF_UNKNOWN);
}

START_TEST(a_given_up_transaction_outlives_its_outcome)
{
    struct place copy;
    give_up_one(&copy);
    forget_outcomes(1);
    ck_assert_int_eq(decide(&copy, "commit"), RC_SUCCESS);
    forget_outcomes(2);
    ck_assert_int_ne(decide(&copy, "commit"), RC_SUCCESS);
    ck_assert_int_ne(decide(&copy, "resume"), RC_SUCCESS);
    ck_assert_uint_eq(rig_end_of("T", 2), 1);
    ck_assert_uint_eq(state_half_count(rig.f.state), 0);
}
END_TEST

START_TEST(a_decision_names_the_right_topic)
{
    struct place half = send_half("a");
    rig_ask(5, TRANSACTION_DECIDE, "topic", "Other", "commitLogOffset", half.position, "tranStateTableOffset",
            half.offset, "decision", "rollback");
    rig_settle();
    rig_expect(5, RC_INVALID_PARAMETER);
    ck_assert_int_eq(decide(&half, "abort"), RC_INVALID_PARAMETER);
    expect_outcome(&half, "UNDECIDED");
}
END_TEST

START_TEST(what_cannot_be_resumed)
{
    rig_ask(1, SEND_MESSAGE, SEND_FIELDS("T", "0", ""));
    rig_settle();
    char id[MESSAGE_ID_CHARS + 1];
    ck_assert(str_copy(remoting_str(rig_answer(1), "msgId"), id, sizeof id));
    ck_assert_int_eq(resume(id), RC_MESSAGE_ILLEGAL);
    ck_assert_int_eq(resume("C000020700002A9F00000000FFFFFFFF"), RC_SYSTEM_ERROR);
    ck_assert_int_eq(resume("C000020700002A9F00000000FFFFFFF"), RC_INVALID_PARAMETER);
    ck_assert_int_eq(resume(""), RC_INVALID_PARAMETER);
}
END_TEST

static const struct malformed {
    int32_t code;
    const char *key, *value, *key2, *value2;
} malformed[] = {
    {TRANSACTION_LIST, "from", "-1", "maxNums", "1"},
    {TRANSACTION_LIST, "from", "x", "maxNums", "1"},
    {TRANSACTION_LIST, "from", "0", "maxNums", "0"},
    {TRANSACTION_LIST, "from", "0", "maxNums", "1001"},
    {TRANSACTION_LIST, "from", "0", "maxNums", "9223372036854775808"},
    {TRANSACTION_STATUS, "commitLogOffset", "1", "x", "1"},
    {TRANSACTION_STATUS, "x", "1", "tranStateTableOffset", "1"},
    {TRANSACTION_STATUS, "commitLogOffset", "-1", "tranStateTableOffset", "1"},
    {TRANSACTION_STATUS, "commitLogOffset", "1", "tranStateTableOffset", "-1"},
    {TRANSACTION_STATUS, "commitLogOffset", "1", "tranStateTableOffset", "1x"},
};
#define MALFORMED (sizeof malformed / sizeof malformed[0])

START_TEST(malformed_requests)
{
    const struct malformed *m = &malformed[_i];
    rig_ask(1, m->code, m->key, m->value, m->key2, m->value2);
    rig_settle();
    rig_expect(1, RC_INVALID_PARAMETER);
}
END_TEST

START_TEST(a_group_name_that_is_too_long)
{
    char name[GROUP_NAME_MAX + 2];
    memset(name, 'g', sizeof name);
    name[GROUP_NAME_MAX + 1] = '\0';
    rig_ask(1, TRANSACTION_LIST, "producerGroup", name);
    rig_expect(1, RC_INVALID_PARAMETER);
    rig_ask(2, TRANSACTION_LIST, "producerGroup", name + 1);
    rig_expect(2, RC_SUCCESS);
}
END_TEST

int main(void)
{
    Suite *s = suite_create("operators");
    TCase *t = add_case(s, "operators", begin, rig_end);
    tcase_add_test(t, the_oldest_first_and_each_once);
    tcase_add_test(t, how_one_ended);
    tcase_add_test(t, given_up_and_asked_for_again);
    tcase_add_loop_test(t, of_two_operators_one_decides, 0, 8);
    tcase_add_test(t, a_given_up_transaction_outlives_its_outcome);
    tcase_add_test(t, a_decision_names_the_right_topic);
    tcase_add_test(t, what_cannot_be_resumed);
    tcase_add_loop_test(t, malformed_requests, 0, MALFORMED);
    tcase_add_test(t, a_group_name_that_is_too_long);
    return run_suite(s);
}
