/* test_carry.c - the steps by which a deletion keeps what is owed, and what may happen between them. */
#define RIG_MODULES                                                                               \
    MODULE_send_handlers, MODULE_consume_handlers, MODULE_client_handlers, MODULE_admin_handlers, \
        MODULE_retention
#include "broker/state/archive/archive.h"
#include "broker/storage/retention/retention.h"
#include "tests/sim/world/stand_in.h"
#include "tests/unit/broker/process/clocked_rig.h"

#define SEGMENT_BYTES 800000u /* Objects have up to an eighth of this. */

static struct worker *carrier_thread;

STAND_IN(worker_new);
struct worker *__wrap_worker_new(struct loop *loop, const char *name, uint32_t threads)
{
    (void)loop, (void)threads;
    ck_assert_str_eq(name, "carry");
    return carrier_thread = worker_new_manual(NULL, NULL);
}

static void begin(void)
{
    begin_clocked();
    rig.settings.segment_bytes = SEGMENT_BYTES;
    rig.settings.clean_interval_ms = (int64_t)HOUR_MS;
    create_topic("Filler", 1, "");
}

static void store(const char *topic, uint32_t count, size_t bytes)
{
    for (uint32_t i = 0; i < count; i++)
        rig_store_body(topic, 0, clock_wall_ms(), str_of(filler(bytes)));
}

/* Runs the loop, the threads and the disk, but commits nothing. Returns true if something has moved. */
static bool turn(void)
{
    loop_turn(rig.f.loop, 0);
    bool has_moved = worker_run_one(rig.worker) || (carrier_thread && worker_run_one(carrier_thread));
    if (!rig.read_done)
        return has_moved || rig_pieces_wait();
    rig_read_done(rig.read_fails ? ERR_IO : 0);
    return true;
}

static void finish_deletion(void)
{
    for (int quiet = 0; quiet < 4;)
        quiet = turn() || rig_commit() > 0 ? 0 : quiet + 1;
    rig.settings.log_max_bytes = 0;
}

/* Asks for the deletion of all that the log has now, which is known only to 64 KiB. Returns where that ends. */
static dl_pos_t begin_deletion(uint32_t filler_count)
{
    store("Filler", filler_count, 70000);
    dl_pos_t end = rig.log_len;
    store("Filler", 2, 70000);
    rig.settings.log_max_bytes = 1;
    retention_now(rig.m.retention);
    return end;
}

/* Commits entries until the next one has this kind. */
static void run_until_proposed(uint32_t kind)
{
    for (uint64_t turns = 0; rig.pending_count == 0 || rig.pending[0].kind != kind; turns++) {
        ck_assert_uint_lt(turns, 1000);
        rig_commit();
        turn();
    }
}

static void run_until_deleted(dl_pos_t end)
{
    finish_deletion();
    ck_assert_uint_ge(state_log_begin(rig.f.state), end);
}

static void turn_log_over(void)
{
    run_until_deleted(begin_deletion(12));
}

static uint64_t first_offset(const char *topic)
{
    uint64_t min, max;
    ck_assert_int_eq(state_queue_bounds(rig.f.state, str_of(topic), 0, &min, &max), 0);
    return min;
}

static uint64_t carried_count(const char *topic)
{
    const struct archived_topic *archived = state_archived_topic(topic_named(topic));
    return archived ? archived->carried_count : 0;
}

static uint32_t object_count(void)
{
    return state_archive(rig.f.state)->object_count;
}

START_TEST(only_what_the_slowest_group_has_not_read_is_carried)
{
    store("T", 10, 100);
    commit("quick", "T", 0, 9);
    commit("slow", "T", 0, 4);
    commit("TOOLS_CONSUMER", "T", 0, 0);
    static const uint64_t slow_offsets[] = {4, 4, 7, 10};
    for (int lap = 0; lap < COUNT(slow_offsets); lap++) {
        commit("slow", "T", 0, slow_offsets[lap]);
        turn_log_over();
        uint64_t first = MIN(slow_offsets[lap], 9);
        ck_assert_uint_eq(first_offset("T"), first);
        ck_assert_uint_eq(carried_count("T"), 10 - first);
        ck_assert_uint_eq(object_count(), 1);
        expect_durable();
    }
    commit("quick", "T", 0, 10);
    turn_log_over();
    ck_assert_uint_eq(first_offset("T"), 10);
    ck_assert(!state_archived_topic(topic_named("T")) && !state_archived_topic(topic_named("Filler")));
    ck_assert(object_count() == 0 && state_archive(rig.f.state)->carried_bytes == 0);
    expect_durable();
}
END_TEST

START_TEST(a_trickle_stays_in_few_objects)
{
    commit("g", "T", 0, 0);
    for (uint32_t lap = 1; lap <= 6; lap++) {
        store("T", 1, 100);
        turn_log_over();
        ck_assert_uint_eq(carried_count("T"), lap);
        ck_assert_uint_le(object_count(), 2);
    }
}
END_TEST

START_TEST(objects_have_a_bounded_size)
{
    commit("g", "T", 0, 0);
    store("T", 30, 10000);
    store("T", 1, 200000);
    run_until_deleted(begin_deletion(20));
    ck_assert_uint_eq(carried_count("T"), 31);
    const struct archive_series *series = state_archive_series(rig.f.state, SERIES_CARRIED);
    ck_assert(series->count >= 4 && series->count <= 8);
    for (uint32_t i = 0; i + 1 < series->count; i++)
        ck_assert_uint_le(series->objects[i]->size, SEGMENT_BYTES / 8 + 2000);
}
END_TEST

START_TEST(a_log_that_is_mostly_owed_is_left_alone)
{
    commit("g", "T", 0, 0);
    store("T", 10, 70000);
    begin_deletion(0);
    finish_deletion();
    ck_assert(object_count() == 0 && first_offset("T") == 0);
    turn_log_over();
    ck_assert_uint_eq(carried_count("T"), 10);
}
END_TEST

/* The survey has found all of T read. The reset comes before the entry that would have deleted it. */
START_TEST(a_reset_during_a_deletion_is_respected)
{
    create_topic("Other", 1, "");
    store("T", 5, 100);
    store("Other", 1, 100);
    commit("g", "T", 0, 5);
    commit("g", "Other", 0, 0);
    dl_pos_t end = begin_deletion(12);
    run_until_proposed(CMD_TOPICS_TRIM);
    rig_ask(2, INVOKE_BROKER_TO_RESET_OFFSET, "group", "g", "topic", "T", "queueId", "0", "offset", "2",
            "timestamp", "1", "isForce", "true");
    rig_until(rig.pending_count > 1);
    finish_deletion();
    ck_assert_uint_lt(state_log_begin(rig.f.state), end);
    turn_log_over();
    ck_assert_uint_eq(first_offset("T"), 2);
}
END_TEST

START_TEST(another_leadership_goes_on_after_any_step)
{
    commit("g", "T", 0, 0);
    store("T", 30, 10000);
    begin_deletion(20);
    run_until_proposed(_i == 0 ? CMD_TOPICS_TRIM : CMD_LOG_CARRY);
    if (_i == 2)
        rig_commit();
    rig_lose(ERR_NOT_LEADER);
    rig.term = 2;
    lead_again();
    finish_deletion();
    turn_log_over();
    ck_assert(first_offset("T") == 0 && carried_count("T") == 30);
    expect_durable();
}
END_TEST

/* With _i = 1 the bytes are read, but they are not the message. */
START_TEST(a_message_that_cannot_be_read_keeps_the_log)
{
    commit("g", "T", 0, 0);
    store("T", 1, 100);
    struct index_row row;
    uint32_t count;
    ck_assert_int_eq(state_rows(rig.f.state, STR("T"), 0, 0, 1, &row, &count), 0);
    rig.unreadable = _i == 0 ? row.position : 0;
    uint8_t saved[8];
    memcpy(saved, rig.log + row.position, sizeof saved);
    memset(rig.log + row.position, 0xff, sizeof saved);
    begin_deletion(12);
    finish_deletion();
    ck_assert_uint_le(state_log_begin(rig.f.state), row.position);
    rig.unreadable = 0;
    memcpy(rig.log + row.position, saved, sizeof saved);
    turn_log_over();
    ck_assert_uint_eq(carried_count("T"), 1);
}
END_TEST

START_TEST(a_deleted_topic_takes_its_objects_along)
{
    commit("g", "T", 0, 0);
    store("T", 3, 100);
    turn_log_over();
    succeeds(call(DELETE_TOPIC_IN_BROKER, "topic", "T"));
    expect_durable();
    turn_log_over();
    ck_assert_uint_eq(object_count(), 0);
    expect_durable();
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("carry");
    TCase *tc = clocked_case(suite, begin);
    tcase_add_test(tc, only_what_the_slowest_group_has_not_read_is_carried);
    tcase_add_test(tc, a_trickle_stays_in_few_objects);
    tcase_add_test(tc, objects_have_a_bounded_size);
    tcase_add_test(tc, a_log_that_is_mostly_owed_is_left_alone);
    tcase_add_test(tc, a_reset_during_a_deletion_is_respected);
    tcase_add_loop_test(tc, another_leadership_goes_on_after_any_step, 0, 3);
    tcase_add_loop_test(tc, a_message_that_cannot_be_read_keeps_the_log, 0, 2);
    tcase_add_test(tc, a_deleted_topic_takes_its_objects_along);
    return rig_main(suite);
}
