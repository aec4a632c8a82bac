/* test_agenda.c - messages that wait for their time: stored once, delivered once, whatever is repeated or gone. */
#include "tests/lib/check_run.h"
#include "tests/unit/broker/state/commands.h"

#define PARKED "Parked"

/* Parks a message; its row. */
static struct due park(uint64_t due_ms)
{
    Ledgermq__Command__MessageLater later = LEDGERMQ__COMMAND__MESSAGE_LATER__INIT;
    later.due_ms = due_ms;
    later.now_ms = 10;
    entry_carry(&e, CMD_MESSAGE_LATER, &later, PARKED, 1, "x");
    dl_pos_t begin = rig.position;
    const struct state_result *r = rig_apply(&rig, &e);
    ck_assert_int_eq(r->code, 0);
    ck_assert_uint_eq(r->queue_id, 1);
    struct message m;
    uint32_t at = CARRYING_HEAD + get_le32(e.data);
    ck_assert_int_eq(message_decode(e.data + at, e.len - at, true, &m), 0);
    return (struct due){due_ms, begin + at, m.total_size, false, 0, 0};
}

/* `e` becomes the entry that delivers two rows. */
static void fill_due(const struct due *a, const struct due *b, const char *topic, int32_t queue_id)
{
    Ledgermq__Command__DueRef refs[2], *list[2] = {&refs[0], &refs[1]};
    Ledgermq__Command__MessagesDue due = LEDGERMQ__COMMAND__MESSAGES_DUE__INIT;
    for (int i = 0; i < 2; i++) {
        ledgermq__command__due_ref__init(&refs[i]);
        refs[i].due_ms = i ? b->due_ms : a->due_ms;
        refs[i].position = i ? b->position : a->position;
    }
    due.rows = list;
    due.n_rows = 2;
    entry_carry(&e, CMD_MESSAGES_DUE, &due, topic, queue_id, "ab");
}

static int32_t deliver(const struct due *a, const struct due *b, const char *topic, int32_t queue_id)
{
    fill_due(a, b, topic, queue_id);
    return apply();
}

static void begin(void)
{
    setup();
    entry_level(&e, LEVEL_AGENDA);
    ck_assert_int_eq(apply(), 0);
    put_topic(PARKED, 2, 2);
    put_topic("T", 4, 4);
}

START_TEST(test_each_is_delivered_once)
{
    struct due late = park(900), early = park(100), items[4];
    ck_assert_uint_eq(state_agenda(rig.state, items, 4), 2);
    ck_assert_uint_eq(items[0].position, early.position);
    ck_assert_uint_eq(items[0].size, early.size);
    ck_assert_uint_eq(items[1].due_ms, 900);
    ck_assert_uint_eq(end_of(PARKED, 1), 2);
    ck_assert_int_eq(deliver(&early, &late, "T", 3), 0);
    ck_assert_uint_eq(end_of("T", 3), 2);
    ck_assert_uint_eq(state_agenda_count(rig.state), 0);
    ck_assert_int_eq(deliver(&early, &late, "T", 3), 0); /* the next leader was as far already */
    ck_assert_uint_eq(end_of("T", 3), 2);
}
END_TEST

/* The row that is still there is delivered, with its own message and not the other one's. */
START_TEST(test_half_of_an_entry_was_delivered_before)
{
    struct due a = park(100), b = park(200), c = park(300);
    ck_assert_int_eq(deliver(&a, &c, "T", 0), 0);
    ck_assert_int_eq(deliver(&a, &b, "T", 0), 0);
    ck_assert_uint_eq(end_of("T", 0), 3);
    struct index_row row;
    uint32_t n;
    ck_assert_int_eq(state_rows(rig.state, STR("T"), 0, 2, 1, &row, &n), 0);
    uint32_t at = CARRYING_HEAD + get_le32(e.data), size = get_be32(e.data + at);
    ck_assert_uint_eq(row.position, rig.position - 64 - e.len + at + size); /* the second one, "b" */
}
END_TEST

START_TEST(test_the_queue_is_gone)
{
    struct due a = park(100), b = park(200);
    ck_assert_int_eq(deliver(&a, &a, "None", 0), 0);
    ck_assert_uint_eq(state_agenda_count(rig.state), 1); /* or it would come up for ever */
    /* The topic has fewer queues since the leader read it: the leader will see that, and choose another one. */
    ck_assert_int_eq(deliver(&b, &b, "T", 4), 0);
    ck_assert_uint_eq(state_agenda_count(rig.state), 1);
    ck_assert_int_eq(deliver(&b, &b, "T", 3), 0);
    ck_assert_uint_eq(end_of("T", 3), 1);
    ck_assert_uint_eq(state_agenda_count(rig.state), 0);
}
END_TEST

static int32_t recall(const struct due *d)
{
    entry_recall(&e, d->due_ms, d->position);
    return apply();
}

/* Who did not hear the answer asks again, and is told whether the message was taken back or delivered. */
START_TEST(test_recall)
{
    struct due a = park(100), b = park(200), none = {.due_ms = 100, .position = a.position + 1};
    ck_assert_int_eq(recall(&none), RC_ILLEGAL_OPERATION);
    ck_assert_int_eq(recall(&a), 0);
    ck_assert_uint_eq(state_agenda_count(rig.state), 1);
    ck_assert_int_eq(deliver(&a, &b, "T", 0), 0);
    ck_assert_uint_eq(end_of("T", 0), 1);
    for (int round = 0; round < 2; round++) {
        ck_assert_int_eq(recall(&a), 0);
        ck_assert_int_eq(recall(&b), RC_ILLEGAL_OPERATION);
        ck_assert_str_eq(rig_apply(&rig, &e)->remark, "the message was delivered");
        restart();
    }
}
END_TEST

/* The oldest is forgotten, and nobody is told then that it was delivered. */
START_TEST(test_many_are_recalled)
{
    struct due first = park(100), second = park(100), last = {0};
    ck_assert_int_eq(recall(&first), 0);
    ck_assert_int_eq(recall(&second), 0);
    for (uint32_t i = 2; i <= RECALLS_MAX; i++) {
        last = park(100);
        ck_assert_int_eq(recall(&last), 0);
    }
    restart();
    ck_assert_int_eq(recall(&last), 0);
    ck_assert_int_eq(recall(&second), 0);
    ck_assert_int_eq(recall(&first), RC_ILLEGAL_OPERATION);
    ck_assert_str_eq(rig_apply(&rig, &e)->remark, "the message was delivered, or recalled long ago");
    last = park(100);
    ck_assert_int_eq(recall(&last), 0);
    restart();
    ck_assert_int_eq(recall(&second), RC_ILLEGAL_OPERATION);
}
END_TEST

START_TEST(test_restart)
{
    struct due a = park(100), b = park(200);
    for (uint64_t i = 0; i < 1000; i++)
        park(1000 + i * 7919 % 1000);
    ck_assert_int_eq(deliver(&a, &a, "T", 0), 0);
    restart();
    struct due first;
    ck_assert_uint_eq(state_agenda(rig.state, &first, 1), 1);
    ck_assert_uint_eq(first.position, b.position);
    ck_assert_uint_eq(first.size, b.size);
    ck_assert_int_eq(deliver(&a, &b, "T", 0), 0);
    restart();
    ck_assert_uint_eq(state_agenda_count(rig.state), 1000);
}
END_TEST

/* Nothing may be half done, and nothing read that is not there. */
START_TEST(test_bodies_that_cannot_be)
{
    static struct entry_bytes good;
    struct due a = park(100), b = park(200);
    uint64_t digest = state_digest(rig.state);
    fill_due(&a, &b, "T", 0);
    good = e;
    for (uint32_t len = 0; len < good.len; len++) {
        e = good;
        e.len = len;
        ck_assert_int_ne(apply(), 0);
        ck_assert_uint_eq(state_digest(rig.state), digest);
    }
    e = good;
    put_le32(e.data, UINT32_MAX);
    ck_assert_int_ne(apply(), 0);
    Ledgermq__Command__MessageLater later = LEDGERMQ__COMMAND__MESSAGE_LATER__INIT;
    entry_carry(&e, CMD_MESSAGE_LATER, &later, PARKED, 0, "two");
    ck_assert_int_ne(apply(), 0);
    entry_carry(&e, CMD_MESSAGE_LATER, &later, PARKED, 7, "x");
    ck_assert_int_ne(apply(), 0);
    ck_assert_uint_eq(state_agenda_count(rig.state), 2);
    ck_assert_uint_eq(end_of("T", 0), 0);
}
END_TEST

int main(void)
{
    Suite *s = suite_create("agenda");
    TCase *tc = add_case(s, "agenda", begin, teardown);
    tcase_add_test(tc, test_each_is_delivered_once);
    tcase_add_test(tc, test_half_of_an_entry_was_delivered_before);
    tcase_add_test(tc, test_the_queue_is_gone);
    tcase_add_test(tc, test_recall);
    tcase_add_test(tc, test_many_are_recalled);
    tcase_add_test(tc, test_restart);
    tcase_add_test(tc, test_bodies_that_cannot_be);
    return run_suite(s);
}
