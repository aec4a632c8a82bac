/* test_diagnosis.c - the rule for one queue, and what a census makes of the records of two broker groups. */
#include <stdio.h>
#include <stdlib.h>

#include "admin/stats/summary.h"
#include "tests/lib/check_run.h"

#define NOW 1000000u

static const struct {
    struct place place;
    const char *state;
} places[] = {
    {{.end = 0}, "fine"},
    {{.end = 1}, "neverCommitted"},
    {{.known = 1, .end = 5, .offset = 5, .growing_ms = 1}, "fine"},
    {{.known = 1, .end = 5, .offset = 6}, "ahead"},
    {{.known = 1, .end = 5, .offset = 1, .begin = 2}, "lost"},
    {{.known = 1, .end = 5, .offset = 2, .begin = 2}, "fine"},
    {{.known = 1, .end = 5, .oldest_ms = 1, .still_ms = NOW - 59999}, "fine"},
    {{.known = 1, .end = 5, .oldest_ms = 1, .still_ms = NOW - 60000}, "stuck"},
    {{.known = 1, .end = 5, .oldest_ms = 1, .still_ms = NOW + 1}, "fine"},
    {{.known = 1, .end = 5, .oldest_ms = 1, .pulled_ms = NOW - 119999}, "fine"},
    {{.known = 1, .end = 5, .oldest_ms = 1, .pulled_ms = NOW - 120000}, "nobody"},
    {{.known = 1, .end = 5, .oldest_ms = NOW, .pulled_ms = 1}, "fine"},
    {{.known = 1, .end = 5, .growing_ms = NOW - 599999}, "fine"},
    {{.known = 1, .end = 5, .growing_ms = NOW - 600000}, "tooSlow"},
    {{.known = 1, .end = 5, .oldest_ms = 1, .growing_ms = 1, .relayed = 1}, "relayed"},
    {{.known = 1, .end = 5, .begin = 1, .relayed = 1}, "lost"},
};

START_TEST(each_state_begins_at_its_limit)
{
    ck_assert_str_eq(lag_state_name(place_verdict(&places[_i].place, NOW, &PATIENCE_DEFAULT).state),
                     places[_i].state);
}
END_TEST

static enum lag_state state_of_lags(uint64_t oldest_ms, uint32_t count, const uint64_t *lags)
{
    struct diagnosis d = {0};
    for (uint32_t i = 0; i < count; i++)
        diagnosis_add(&d,
                      &(struct place){.known = 1, .end = lags[i], .oldest_ms = oldest_ms, .still_ms = NOW},
                      NOW, &PATIENCE_DEFAULT);
    return diagnosis_verdict(&d, false).state;
}

START_TEST(uneven_is_more_than_half_of_a_real_backlog)
{
    ck_assert_int_eq(state_of_lags(1, 3, (uint64_t[]){50, 101, 50}), LAG_UNEVEN);
    ck_assert_int_eq(state_of_lags(1, 3, (uint64_t[]){50, 100, 50}), LAG_FINE);
    ck_assert_int_eq(state_of_lags(1, 3, (uint64_t[]){0, 99, 0}), LAG_FINE);
    ck_assert_int_eq(state_of_lags(1, 2, (uint64_t[]){50, 101}), LAG_FINE);
    ck_assert_int_eq(state_of_lags(NOW, 3, (uint64_t[]){50, 101, 50}), LAG_FINE);
}
END_TEST

/* After 20 minutes in which 100 messages came each second, with a commit every 5 s. */
static struct lag_trend trend_of(uint64_t first_lag, uint64_t consumed_a_second)
{
    struct lag_trend t = {0};
    for (uint64_t s = 0; s <= 1200; s += 5)
        lag_trend_note(&t, consumed_a_second * s, first_lag + 100 * s, NOW + 1000 * s, 600000);
    return t;
}

START_TEST(only_a_lag_that_never_falls_grows)
{
    ck_assert_uint_eq(trend_of(30, 100).growing_ms, 0); /* never 0, and yet healthy */
    ck_assert_uint_eq(trend_of(1000000, 101).growing_ms, 0);
    ck_assert_uint_eq(trend_of(1000000, 99).growing_ms, NOW);
    ck_assert_uint_eq(trend_of(1000000, 99).pace, 99000);
}
END_TEST

/* The group was idle for an hour. Then it gets a backlog, and commits 8 messages a second. */
START_TEST(a_new_backlog_has_its_pace_within_seconds)
{
    struct lag_trend t = {0};
    lag_trend_note(&t, 0, 0, NOW - 3600000, 600000);
    for (uint64_t s = 0; s <= 200; s += 5) {
        lag_trend_note(&t, 1 + 8 * s, 3000, NOW + 1000 * s, 600000);
        ck_assert(s == 0 || t.pace == 8000);
    }
}
END_TEST

START_TEST(a_lull_does_not_end_the_growth)
{
    static const struct {
        uint64_t lag;
        bool grows;
    } looks[] = {{500, false}, {900, true}, {890, true},  {880, true}, {990, true},
                 {980, true},  {970, true}, {960, false}, {970, true}, {950, false}};
    struct lag_trend t = {0};
    for (uint64_t i = 0; i < sizeof looks / sizeof looks[0]; i++) {
        lag_trend_note(&t, 100 * i, 100 * i + looks[i].lag, NOW + 61000 * i, 600000);
        ck_assert_int_eq(t.growing_ms > 0, looks[i].grows);
    }
}
END_TEST

/* ---- the census ---- */

static struct census census;
static struct source a, b;

static void set_up(void)
{
    census = (struct census){.max_bytes = 1 << 20};
    a = (struct source){.name = "a"};
    b = (struct source){.name = "b"};
}

static void tear_down(void)
{
    census_release(&census);
    ck_assert_uint_eq(census.bytes, 0);
}

/* A pass with topic T, of whose last queue group g has consumed `offset` of 10. */
static void tell(struct source *s, uint64_t now_ms, uint64_t queues, uint64_t offset)
{
    const struct change records[] = {
        {CHANGE_BEGIN, .begin = {.now_ms = now_ms, .row_by_row = s == &b}},
        {CHANGE_TOPIC, STR("T"), .topic = {.queues = queues}},
        {CHANGE_QUEUE, .queue = {.id = queues - 1, .max = 10}},
        {.kind = CHANGE_READER, .name = STR("g")},
        {CHANGE_PLACE, STR("c"), .place = {queues - 1, 10, 1, offset, .oldest_ms = 1, .still_ms = 1}},
        {.kind = CHANGE_END},
    };
    struct census_page page = {.census = &census, .source = s};
    for (size_t i = 0; i < sizeof records / sizeof records[0]; i++)
        census_add(&page, &records[i]);
}

START_TEST(broker_groups_add_up_and_a_silent_one_is_not_zero)
{
    tell(&a, NOW, 1, 1);
    tell(&b, NOW, 1, 8);
    tell(&a, NOW, 3, 5);
    ck_assert(summary_of_group(census.groups).lag == 7 && summary_of_topic(census.topics).queues == 4);
    a.why = "silent";
    ck_assert(summary_of_group(census.groups).lag == 2);
    ck_assert_str_eq(summary_of_group(census.groups).why, "partial");
    tell(&b, NOW, 1, 10);
    struct summary half_seen = summary_of_group(census.groups);
    ck_assert_str_eq(summary_state(&half_seen), "unknown");
    census_forget(&census, &b);
    ck_assert(!is_known(summary_of_group(census.groups).lag));
    ck_assert_str_eq(summary_of_topic(census.topics).why, "silent");
    census_forget(&census, &a);
    ck_assert(!census.topics && !census.groups);
}
END_TEST

START_TEST(row_by_row_a_queue_is_stuck_once_it_was_seen_standing)
{
    tell(&b, NOW, 1, 1);
    tell(&b, NOW + 60000, 1, 2);
    ck_assert_int_eq(summary_of_group(census.groups).verdict.state, LAG_FINE);
    tell(&b, NOW + 120000, 1, 2);
    ck_assert_int_eq(summary_of_group(census.groups).verdict.state, LAG_STUCK);
}
END_TEST

START_TEST(memory_may_run_out_at_any_record)
{
    for (size_t bytes = 0; bytes < 2000; bytes += 8) {
        set_up();
        census.max_bytes = bytes;
        tell(&b, NOW, 2, 1);
        ck_assert(b.incomplete || summary_of_group(census.groups).lag == 9);
        ck_assert_uint_le(census.bytes, bytes + 64);
        tear_down();
    }
    ck_assert(!b.incomplete);
}
END_TEST

/* ---- cause and cures ---- */

#define LONG_AGO (NOW - 700000u)
#define WAITING  .known = 1, .end = 1000, .offset = 100, .oldest_ms = LONG_AGO
#define MOVING   WAITING, .still_ms = NOW

/* What is seen of a group on four queues, and what it must be told. `place` is the first queue, or each of them. */
static const struct {
    struct place place;
    bool all_alike, paused, differing;
    uint64_t members, in_rate, out_rate;
    const char *state, *cause, *cures;
} cases[] = {
    /* Fine: no lag, or one that falls. Nothing is offered. */
    {{.known = 1, .end = 5, .offset = 5}, .members = 1, .state = "fine", "none", ""},
    {{MOVING}, true, .members = 1, .in_rate = 1000, .out_rate = 2000, "fine", "catchingUp", ""},
    {{MOVING}, true, .members = 1, .in_rate = 1000, .out_rate = 1000, "fine", "none", ""},
    /* What a group with a backlog fetches says nothing. It finishes 8 messages a second, and a burst is over. */
    {{MOVING, .pace = 2000},
     true,
     .members = 1,
     .in_rate = 50000,
     .out_rate = 50000,
     "fine",
     "catchingUp",
     ""},
    {{MOVING, .pace = 2000, .growing_ms = NOW},
     true,
     .members = 1,
     .in_rate = 50000,
     .state = "fine",
     "fallingBehind",
     ""},
    /* Too slow: more clients help only up to the number of queues. */
    {{MOVING, .growing_ms = LONG_AGO},
     true,
     .members = 3,
     .state = "tooSlow",
     "fewClients",
     "addClients relayTopic skipBacklog"},
    {{MOVING, .growing_ms = LONG_AGO},
     true,
     .members = 4,
     .state = "tooSlow",
     "fewQueues",
     "relayTopic widenTopic skipBacklog"},
    {{MOVING, .growing_ms = LONG_AGO},
     true,
     .members = 5,
     .state = "tooSlow",
     "fewQueues",
     "usePop relayTopic widenTopic skipBacklog"},
    /* A POP group is not limited by its queues. */
    {{MOVING, .growing_ms = LONG_AGO, .pop = 1},
     true,
     .members = 5,
     .state = "tooSlow",
     "fewPopClients",
     "addPopClients skipBacklog"},
    {{MOVING, .pop = 1}, .members = 4, .state = "uneven", "hotQueue", "showKeys addPopClients"},
    {{WAITING, .still_ms = LONG_AGO, .in_flight = 1, .pop = 1},
     .members = 1,
     .state = "stuck",
     "notReceived",
     "showStack restartClient"},
    {{WAITING, .still_ms = LONG_AGO, .leases_full = 1, .pop = 1},
     .members = 1,
     .state = "stuck",
     "leasesFull",
     "showStack restartClient skipMessage"},
    {{WAITING, .still_ms = LONG_AGO, .unfinished = 1, .pop = 1},
     .members = 1,
     .state = "stuck",
     "messageHangs",
     "showStack restartClient skipMessage"},
    {{WAITING, .failing_ms = LONG_AGO, .failures = 3, .pop = 1},
     .members = 1,
     .state = "stuck",
     "deliveryFails",
     "readBrokerLog"},
    /* Stuck: the client's stack, and skipping one message, but only one that a client has been given. */
    {{WAITING, .still_ms = LONG_AGO, .in_flight = 1},
     .members = 1,
     .state = "stuck",
     "messageHangs",
     "showStack restartClient skipMessage"},
    /* Without a queue lock, a skipped message holds up no other. */
    {{WAITING, .still_ms = LONG_AGO, .in_flight = 1, .at_reset = 1},
     .members = 1,
     .state = "stuck",
     "messageHangs",
     "showStack restartClient skipMessage"},
    {{WAITING, .still_ms = LONG_AGO}, .members = 1, .state = "stuck", "notPulled", "showStack restartClient"},
    /* Nobody: deleting is offered only for a group that has no client and was not paused on purpose. */
    {{WAITING}, .state = "nobody", "clientsLeft", "startClient skipBacklog deleteGroup"},
    {{WAITING}, .members = 1, .state = "nobody", "notSubscribed", "startClient skipBacklog"},
    {{WAITING}, .paused = true, .state = "nobody", "paused", "resumeGroup skipBacklog"},
    {{WAITING}, .paused = true, .members = 1, .state = "nobody", "paused", "resumeGroup skipBacklog"},
    /* Uneven: first the keys of the newest messages. */
    {{MOVING}, .members = 4, .state = "uneven", "hotQueue", "showKeys showStack relayTopic"},
    {{.end = 5}, .members = 1, .state = "neverCommitted", "noOffset", "resetOffset"},
    /* Lost continues at min; ahead is set to max. */
    {{MOVING, .begin = 101}, .members = 1, .state = "lost", "expired", "setToMin"},
    {{.known = 1, .end = 5, .offset = 6}, .members = 1, .state = "ahead", "offsetBeyondEnd", "setToMax"},
    {{MOVING},
     .differing = true,
     .members = 2,
     .state = "differing",
     "subscriptionsDiffer",
     "alignSubscriptions"},
    {{WAITING, .relayed = 1}, .state = "relayed", "relayed", ""},
};

static void tell_case(int i)
{
    struct census_page page = {.census = &census, .source = &a};
    census_add(&page, &(struct change){CHANGE_BEGIN, .begin = {.now_ms = NOW}});
    census_add(&page,
               &(struct change){CHANGE_TOPIC, STR("T"), .topic = {.queues = 4, .rate = cases[i].in_rate}});
    uint64_t queues = cases[i].all_alike ? 4 : 1;
    struct place p = cases[i].place;
    for (uint64_t id = 0; id < queues; id++)
        census_add(&page, &(struct change){CHANGE_QUEUE, .queue = {.id = id, .min = p.begin, .max = p.end}});
    census_add(&page, &(struct change){CHANGE_READER, STR("g"), .reader = {.rate = cases[i].out_rate}});
    for (p.queue_id = 0; p.queue_id < queues; p.queue_id++)
        census_add(&page, &(struct change){CHANGE_PLACE, STR("c"), .place = p});
    if (cases[i].members > 0)
        census_add(&page,
                   &(struct change){CHANGE_GROUP, STR("g"),
                                    .group = {.members = cases[i].members, .differing = cases[i].differing}});
    census_add(&page, &(struct change){CHANGE_SETUP, STR("g"), .setup = {.paused = cases[i].paused}});
    census_add(&page, &(struct change){.kind = CHANGE_END});
}

START_TEST(each_state_has_its_cause_and_cures)
{
    tell_case(_i);
    struct summary s = summary_of_reading(census.readings);
    struct advice advice = summary_advice(&s);
    char cures[200] = "";
    for (size_t i = 0, len = 0; advice.cures[i]; i++)
        len += (size_t)snprintf(cures + len, sizeof cures - len, "%s%s", i > 0 ? " " : "", advice.cures[i]);
    ck_assert_str_eq(summary_state(&s), cases[_i].state);
    ck_assert_str_eq(advice.cause, cases[_i].cause);
    ck_assert_str_eq(cures, cases[_i].cures);
    if (cases[_i].place.pace > 0)
        ck_assert_double_eq(s.out_rate, 8);
}
END_TEST

int main(void)
{
    Suite *s = suite_create("admin/diagnosis");
    TCase *t = add_case(s, "all", set_up, tear_down);
    tcase_add_loop_test(t, each_state_begins_at_its_limit, 0, sizeof places / sizeof places[0]);
    tcase_add_test(t, uneven_is_more_than_half_of_a_real_backlog);
    tcase_add_test(t, only_a_lag_that_never_falls_grows);
    tcase_add_test(t, a_new_backlog_has_its_pace_within_seconds);
    tcase_add_test(t, a_lull_does_not_end_the_growth);
    tcase_add_test(t, broker_groups_add_up_and_a_silent_one_is_not_zero);
    tcase_add_test(t, row_by_row_a_queue_is_stuck_once_it_was_seen_standing);
    tcase_add_test(t, memory_may_run_out_at_any_record);
    tcase_add_loop_test(t, each_state_has_its_cause_and_cures, 0, sizeof cases / sizeof cases[0]);
    return run_suite(s);
}
