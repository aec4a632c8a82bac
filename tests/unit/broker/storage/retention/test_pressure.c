/* test_pressure.c - when owed messages count as filling the disk, whose sends are refused, and the forecast. */
#define RIG_MODULES MODULE_consume_handlers, MODULE_admin_handlers, MODULE_disk_space
#include "broker/storage/retention/disk_space.h"
#include "broker/storage/retention/pressure.h"
#include "tests/unit/broker/process/clocked_rig.h"

#define CAPACITY UINT64_C(1600000000)
#define LIMIT    (CAPACITY / 4 * 3)
#define SHORT    (CAPACITY / 16 * 15)

static struct owed owed;
static struct pressure pressure;

static void measure(uint64_t log_bytes, uint64_t owed_bytes, uint64_t clock_ms)
{
    rig.settings.segment_bytes = 1000000;
    rig.settings.disk_warning_percent = 100;
    rig.log_elsewhere = log_bytes - rig.log_len;
    rig.space.available = CAPACITY - log_bytes + disk_space_for_carrying(rig.m.disk_space);
    owed.bytes = owed_bytes;
    owed.expiry.clock_ms = clock_ms;
    pressure_measure(&pressure, &rig.f, rig.m.disk_space, &owed);
    ck_assert_int_eq(pressure_would_be_full(&pressure, &rig.f, rig.m.disk_space, &owed), pressure.is_full);
}

static const struct {
    uint64_t log_bytes, owed_bytes;
    bool is_full, rests;
    uint64_t next_after_bytes; /* 0: The growth of the log starts no measurement. */
} fills[] = {
    {SHORT, LIMIT, true, false, 0},
    {SHORT - 1, LIMIT, false, true, 250000},
    {SHORT, LIMIT - 1, false, false, 250000},
    {SHORT, 0, false, false, LIMIT / 2},
    {400000000, 300000000, false, true, (SHORT - 400000000) / 2},
    {400000000, 299999999, false, false, (SHORT - 400000000) / 2},
};

START_TEST(the_disk_is_full_when_it_is_short_and_mostly_owed)
{
    measure(fills[_i].log_bytes, fills[_i].owed_bytes, 1);
    ck_assert_uint_eq(pressure.limit_bytes, LIMIT);
    ck_assert_int_eq(pressure.is_full, fills[_i].is_full);
    ck_assert_int_eq(pressure.rests, fills[_i].rests);
    uint64_t after = fills[_i].next_after_bytes;
    ck_assert_uint_eq(pressure.measure_at, after > 0 ? state_place(rig.f.state).end + after : 0);
}
END_TEST

START_TEST(a_full_disk_needs_more_room_than_carrying_frees_for_a_moment)
{
    const uint64_t three_segments = 3000000;
    measure(SHORT, LIMIT, 1);
    measure(SHORT - three_segments, LIMIT, 1);
    ck_assert(pressure.is_full);
    ck_assert(!pressure.rests); /* Carrying may free the rest. */
    measure(SHORT - three_segments - 1, LIMIT, 1);
    ck_assert(!pressure.is_full);
    measure(SHORT - 1, LIMIT, 1);
    ck_assert(!pressure.is_full);
}
END_TEST

START_TEST(consuming_ends_a_full_disk_at_once)
{
    measure(SHORT, LIMIT, 1);
    measure(SHORT, LIMIT - 1, 1);
    ck_assert(!pressure.is_full);
}
END_TEST

/* With _i = 1 they have left a byte for sends, which the other topics get. */
START_TEST(no_holder_is_blamed_for_other_files)
{
    rig.space.used = 2 * CAPACITY + 2;
    measure(CAPACITY - (uint64_t)_i, LIMIT, 1);
    ck_assert_int_eq(pressure.is_full, _i == 1);
    rig.space.used = 2 * CAPACITY;
    measure(CAPACITY, LIMIT, 1);
    ck_assert(pressure.is_full);
}
END_TEST

START_TEST(an_estimate_is_never_more_than_the_log)
{
    measure(1000000, 2000000, 1);
    ck_assert_uint_eq(pressure.owed_bytes, 1000000);
}
END_TEST

static void owe(const char *topic, const char *group, uint64_t bytes)
{
    create_topic(topic, 1, "");
    struct holder holder = {.sum = {.messages = 1, .bytes = bytes}};
    ck_assert(str_copy(str_of(group), holder.reader.group, sizeof holder.reader.group));
    owed_add_holder(&owed, topic_named(topic), &holder);
    ((struct owed_topic *)owed_topic(&owed, topic_named(topic)->uid))->bytes = bytes;
}

static const char *refused_for(const char *topic)
{
    static struct holder largest;
    return pressure_refuses(&pressure, &owed, topic_named(topic), &largest) ? largest.reader.group : "nobody";
}

/* With _i = 1, the largest topic alone has less than three quarters. */
START_TEST(the_topics_that_hold_most_are_refused)
{
    owed_begin(&owed, (struct expiry){.state = rig.f.state}, true, 0);
    owe("Large", "first", 10);
    owe("Large", "second", _i == 0 ? LIMIT / 4 * 3 : LIMIT / 4 * 3 - 1);
    owe("Medium", "third", UINT64_C(1) << 28);
    owe("Small", "fourth", (UINT64_C(1) << 28) - 1);
    measure(SHORT - 1, LIMIT, 1);
    ck_assert_str_eq(refused_for("Large"), "nobody");
    measure(SHORT, LIMIT, 1);
    ck_assert_str_eq(refused_for("Large"), "second");
    ck_assert_str_eq(refused_for("Medium"), _i == 0 ? "nobody" : "third");
    ck_assert_str_eq(refused_for("Small"), "nobody");
    ck_assert_str_eq(refused_for("T"), "nobody");
    owed_release(&owed);
}
END_TEST

static uint64_t hours_left(uint64_t clock_ms, uint64_t owed_bytes)
{
    measure(SHORT - 1, owed_bytes, HOUR_MS + clock_ms);
    return pressure.full_ms > 0 ? (pressure.full_ms - clock_wall_ms() + HOUR_MS / 2) / HOUR_MS : 0;
}

START_TEST(the_forecast_follows_the_last_hours)
{
    const uint64_t mb = 1000000;
    ck_assert_uint_eq(hours_left(0, 100 * mb), 0);
    ck_assert_uint_eq(hours_left(10 * MINUTE_MS - 1, 110 * mb), 0);
    ck_assert_uint_eq(hours_left(10 * MINUTE_MS, 110 * mb), 18);
    ck_assert_uint_eq(hours_left(6 * HOUR_MS, 460 * mb), 12);
    ck_assert_uint_eq(hours_left(12 * HOUR_MS, 466 * mb), 734); /* The first six hours are left out. */
    ck_assert_uint_eq(hours_left(18 * HOUR_MS, 466 * mb), 0);
    ck_assert_uint_eq(hours_left(19 * HOUR_MS, 200 * mb), 0); /* A consumer has caught up. */
    ck_assert_uint_eq(hours_left(20 * HOUR_MS, 300 * mb), 9);
    ck_assert_uint_eq(hours_left(21 * HOUR_MS, 200 * mb + 1), 0); /* That would be in over ten years. */
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("pressure");
    TCase *tc = clocked_case(suite, begin_clocked);
    tcase_add_loop_test(tc, the_disk_is_full_when_it_is_short_and_mostly_owed, 0, COUNT(fills));
    tcase_add_test(tc, a_full_disk_needs_more_room_than_carrying_frees_for_a_moment);
    tcase_add_test(tc, consuming_ends_a_full_disk_at_once);
    tcase_add_loop_test(tc, no_holder_is_blamed_for_other_files, 0, 2);
    tcase_add_test(tc, an_estimate_is_never_more_than_the_log);
    tcase_add_loop_test(tc, the_topics_that_hold_most_are_refused, 0, 2);
    tcase_add_test(tc, the_forecast_follows_the_last_hours);
    return run_suite(suite);
}
