/*
 * test_full.c - a disk that becomes full. Nothing that was reported is lost, nothing ends, what waits goes on when
 * there is room again; and an owner who heeds dl_store_space never comes so far.
 */
#include <errno.h>
#include <stdlib.h>

#include "common/base/log.h"
#include "dledger/store/segment.h"
#include "tests/lib/check_run.h"
#include "tests/lib/quiet_log.h"
#include "tests/lib/storekit.h"

#define SEGMENT (64u * 1024)
#define SIZE    1000u /* of an entry, about */

static struct storekit k;
static struct rng rng;

static void setup(void)
{
    log_set_sink(drop_line, NULL);
    rng_seed(&rng, 1);
    storekit_init(&k);
    ck_assert_int_eq(storekit_open(&k), 0);
}

static void teardown(void)
{
    storekit_release(&k);
}

/* Leave room for so many segments, as others on the same disk would. */
static void leave(uint32_t segments, bool promises)
{
    fakedisk_set_capacity(k.fake, fakedisk_used(k.fake) + (uint64_t)segments * SEGMENT, promises);
}

static void look(void)
{
    dl_store_look(k.s);
    storekit_run(&k);
}

static void free_the_disk(void)
{
    fakedisk_set_capacity(k.fake, UINT64_C(1) << 40, true);
    look();
}

static bool room(void)
{
    struct dl_space space;
    dl_store_space(k.s, &space);
    return space.room;
}

static void append_one(void)
{
    storekit_append(&k, storekit_last(&k) + 1, 1, SIZE);
    storekit_run(&k);
}

/* Append until an entry is not reported: the last one that was. */
static dl_index_t append_until_it_waits(void)
{
    do {
        append_one();
        ck_assert_uint_lt(storekit_last(&k), 10000);
    } while (k.persisted == storekit_last(&k));
    return k.persisted;
}

static void check_all(dl_index_t last)
{
    for (dl_index_t i = 1; i <= last; i++)
        ck_assert_msg(storekit_has(&k, i, 1, SIZE), "entry %d: %s", (int)i, k.err.text);
}

static uint64_t available(void)
{
    struct disk *disk = fakedisk_disk(k.fake);
    struct disk_space space;
    ck_assert_int_eq(disk->ops->space(disk, &space), 0);
    return space.available;
}

/* With room set aside when a file is made, and on a file system that finds itself full within a write. */
START_TEST(records_wait_for_room_and_go_on)
{
    bool promises = _i == 0;
    leave(promises ? 4 : 0, promises);
    dl_index_t reported = append_until_it_waits();
    if (promises)
        ck_assert_uint_ge(available(), SEGMENT); /* for the state's checkpoint */
    storekit_append_range(&k, reported + 2, reported + 200, 1, SIZE);
    look();
    ck_assert(!room());
    ck_assert_uint_eq(k.persisted, reported);
    ck_assert_uint_eq(k.failures, 0);
    free_the_disk();
    ck_assert_uint_eq(k.persisted, reported + 200);
    for (int round = 0; round < 2; round++) {
        check_all(reported + 200);
        storekit_kill(&k);
        ck_assert_msg(storekit_open(&k) == 0, "%s", k.err.text);
    }
}
END_TEST

/* Much more than one batch, so that some of it waits in the queue when the first part finds the disk full. */
START_TEST(batches_keep_their_order)
{
    const uint32_t large = 40000, count = 200;
    leave(6, true);
    storekit_append_range(&k, 1, count, 1, large);
    storekit_run(&k);
    ck_assert_uint_lt(k.persisted, count);
    for (uint32_t segments = 10; k.persisted < count; segments += 10) {
        fakedisk_set_capacity(k.fake, (uint64_t)segments * SEGMENT, true);
        look();
        ck_assert_uint_lt(segments, 1000);
    }
    storekit_kill(&k);
    ck_assert_msg(storekit_open(&k) == 0, "%s", k.err.text);
    for (dl_index_t i = 1; i <= count; i++)
        ck_assert_msg(storekit_has(&k, i, 1, large), "entry %d: %s", (int)i, k.err.text);
}
END_TEST

/* The disk seems to have room, but this user's share is used up. */
START_TEST(a_quota_is_a_full_disk)
{
    append_one();
    fakedisk_fail(k.fake, FAKEDISK_WRITE, 1, EDQUOT, true);
    append_one();
    ck_assert_uint_eq(k.persisted, 1);
    ck_assert_uint_eq(k.failures, 0);
    ck_assert(!room());
    look();
    ck_assert_uint_eq(k.persisted, 1);
    fakedisk_fail(k.fake, FAKEDISK_WRITE, 0, 0, false);
    look();
    ck_assert_uint_eq(k.persisted, 2);
    ck_assert(room());
}
END_TEST

/* Killed while it made a file: that file has a name and no room yet. */
START_TEST(a_file_without_room_is_no_reserve)
{
    struct disk *disk = fakedisk_disk(k.fake);
    append_one();
    storekit_kill(&k);
    for (uint32_t id = 70; id < 73; id++) {
        char path[SEGMENT_PATH_MAX];
        segment_spare_path(path, id);
        int fd = disk->ops->open(disk, path, true);
        ck_assert_int_ge(fd, 0);
        disk->ops->close(disk, fd);
    }
    leave(0, true);
    ck_assert_int_eq(storekit_open(&k), 0);
    ck_assert(!room());
}
END_TEST

START_TEST(what_waited_at_a_crash_was_never_reported)
{
    leave(3, true);
    dl_index_t reported = append_until_it_waits();
    for (int round = 0; round < 3; round++) {
        storekit_crash(&k, &rng, 0);
        ck_assert_msg(storekit_open(&k) == 0, "%s", k.err.text); /* on the full disk */
        ck_assert_uint_eq(storekit_last(&k), reported);
    }
    append_one();
    ck_assert_uint_eq(k.persisted, 0); /* nothing in this life */
    free_the_disk();
    ck_assert_uint_eq(k.persisted, reported + 1);
    check_all(reported + 1);
}
END_TEST

/* Whoever takes no more messages once there is no room has a segment at the least for what must go on, even when others
 * take all that is left on the disk. */
START_TEST(an_owner_who_heeds_the_warning_never_waits)
{
    append_one();
    leave(5, true);
    look();
    ck_assert(room());
    while (room()) {
        append_one();
        ck_assert_uint_eq(k.persisted, storekit_last(&k));
    }
    ck_assert_uint_ge(available(), SEGMENT);
    leave(0, true);
    for (uint32_t bytes = 0; bytes < SEGMENT; bytes += SIZE) {
        append_one();
        ck_assert_uint_eq(k.persisted, storekit_last(&k));
        if (bytes % (10 * SIZE) == 0) { /* a stopped replica starts, and goes on */
            storekit_kill(&k);
            ck_assert_msg(storekit_open(&k) == 0, "%s", k.err.text);
            ck_assert(!room());
            k.persisted = storekit_last(&k);
        }
    }
    free_the_disk();
    ck_assert(room());
    leave(0, true); /* there is a reserve again */
    for (uint32_t bytes = 0; bytes < SEGMENT; bytes += SIZE) {
        append_one();
        ck_assert_uint_eq(k.persisted, storekit_last(&k));
    }
}
END_TEST

START_TEST(the_first_segment_has_its_room)
{
    const uint32_t segment = 4 * 1024 * 1024, large = 50000;
    storekit_close(&k);
    k.segment_bytes = segment;
    ck_assert_int_eq(storekit_open(&k), 0);
    append_one();
    leave(0, true);
    for (uint32_t bytes = 0; bytes < segment * 3 / 4; bytes += large) {
        storekit_append(&k, storekit_last(&k) + 1, 1, large);
        storekit_run(&k);
        ck_assert_uint_eq(k.persisted, storekit_last(&k));
    }
}
END_TEST

START_TEST(votes_go_on_while_the_log_waits)
{
    leave(3, true);
    append_until_it_waits();
    dl_store_save_hard(k.s, (struct dl_hard){.term = 7, .vote = 1, .joined = true});
    storekit_run(&k);
    ck_assert_uint_eq(k.hard.term, 7);
}
END_TEST

/* The log may be cut within what waits and before it; all keeps its order. */
START_TEST(a_truncation_waits_its_turn)
{
    for (int back = 0; back < 100; back += 33) {
        dl_index_t kept = storekit_last(&k);
        leave(3, true);
        dl_index_t reported = append_until_it_waits(), from = reported + 1 - (dl_index_t)back;
        storekit_append_range(&k, reported + 2, reported + 20, 1, SIZE);
        if (from <= kept)
            from = kept + 1;
        dl_store_truncate(k.s, from);
        storekit_append_range(&k, from, from + 5, 1, SIZE);
        storekit_run(&k);
        free_the_disk();
        ck_assert_uint_eq(k.persisted, from + 5);
        storekit_kill(&k);
        ck_assert_msg(storekit_open(&k) == 0, "%s", k.err.text);
        ck_assert_uint_eq(storekit_last(&k), from + 5);
        check_all(from + 5);
    }
}
END_TEST

START_TEST(trimming_makes_room)
{
    for (int i = 0; i < 300; i++)
        append_one();
    leave(0, true);
    dl_index_t reported = append_until_it_waits();
    ck_assert(!room());
    dl_store_note(k.s, reported, reported);
    dl_store_trim(k.s, reported);
    storekit_run(&k);
    look();
    ck_assert_uint_eq(k.persisted, reported + 1);
    ck_assert(room());
    struct dl_store_view view;
    dl_store_view(k.s, &view);
    ck_assert_uint_gt(view.begin, 1);
}
END_TEST

/* Others have taken the last byte. The log keeps one trimmed file as its reserve, unless no further one can be trimmed
 * without a checkpoint. */
START_TEST(a_trimmed_segment_makes_room_for_the_checkpoint)
{
    bool is_last_before_checkpoint = _i == 1;
    for (int i = 0; i < 300; i++)
        append_one();
    leave(0, true);
    dl_index_t reported = append_until_it_waits(), second = dl_store_first_at(k.s, SEGMENT);
    dl_store_note(k.s, reported, reported);
    dl_store_trim(k.s, second);
    dl_store_note_checkpoint(k.s, is_last_before_checkpoint ? second : reported);
    storekit_run(&k);
    look();
    ck_assert_int_eq(available() > SEGMENT / 2, is_last_before_checkpoint);
    ck_assert_uint_eq(k.persisted, reported + !is_last_before_checkpoint);
}
END_TEST

/* Any other error than a full disk is still the end. */
START_TEST(other_errors_are_no_full_disk)
{
    append_one();
    /* After a failed sync nobody knows what is on the disk. */
    fakedisk_fail(k.fake, FAKEDISK_SYNC, 1, ENOSPC, false);
    append_one();
    ck_assert_uint_eq(k.failures, 1);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("full");
    TCase *tc = add_case(suite, "all", setup, teardown);
    tcase_add_loop_test(tc, records_wait_for_room_and_go_on, 0, 2);
    tcase_add_test(tc, batches_keep_their_order);
    tcase_add_test(tc, a_quota_is_a_full_disk);
    tcase_add_test(tc, a_file_without_room_is_no_reserve);
    tcase_add_test(tc, what_waited_at_a_crash_was_never_reported);
    tcase_add_test(tc, an_owner_who_heeds_the_warning_never_waits);
    tcase_add_test(tc, the_first_segment_has_its_room);
    tcase_add_test(tc, votes_go_on_while_the_log_waits);
    tcase_add_test(tc, a_truncation_waits_its_turn);
    tcase_add_test(tc, trimming_makes_room);
    tcase_add_loop_test(tc, a_trimmed_segment_makes_room_for_the_checkpoint, 0, 2);
    tcase_add_test(tc, other_errors_are_no_full_disk);
    return run_suite(suite);
}
