/* test_upkeep.c - what an open store does besides appending: scrubbing, trimming, keeping room, and counting. */
#include "tests/unit/dledger/store/rig.h"

#define SEGMENT_BYTES (64 * RECORD)
#define LAST          190u /* in segment 3 */

static struct dl_scrub walk;

static void setup(void)
{
    rig_begin(SEGMENT_BYTES);
    open_store();
    commit_up_to(LAST);
}

static void begin_anew(uint64_t segment_bytes)
{
    rig_end();
    rig_begin(segment_bytes);
    open_store();
}

/* ---- scrubbing ---- */

static int check(void)
{
    return await(dl_scrub_check(k.s, &walk, on_done, &told.rc));
}

static int check_segment(uint64_t segment)
{
    ck_assert(dl_scrub_begin(k.s, pos_of(first_of(segment)), &walk));
    return check();
}

static int mend(struct str records)
{
    return await(dl_scrub_mend(k.s, &walk, records, on_done, &told.rc));
}

/* Returns records of one segment, as another replica would send them. */
static struct str copy_of(dl_index_t first, dl_index_t count)
{
    static char records[SEGMENT_BYTES];
    return (struct str){records, peek(file_of(first), offset_of(first), records, count * RECORD)};
}

static unsigned remade(void)
{
    return told.remade[DL_PART_HEAD] + told.remade[DL_PART_INDEX] + told.remade[DL_PART_HARD];
}

START_TEST(a_walk_covers_what_is_committed_and_still_there)
{
    append_up_to(LAST + 5);
    storekit_run(&k);
    ck_assert(!dl_scrub_begin(k.s, pos_of(LAST + 1), &walk) &&
              dl_scrub_begin(k.s, pos_of(LAST + 1) - 1, &walk));
    ck_assert(walk.pos == pos_of(first_of(3)) && walk.end == pos_of(LAST + 1));
    ck_assert(check() == 0 && walk.index == LAST + 1 && walk.prev_crc == place_of(LAST).crc);
    ck_assert(check() == ERR_NOT_FOUND && mend(copy_of(LAST + 1, 1)) == ERR_NOT_FOUND);
    ck_assert(dl_scrub_begin(k.s, 0, &walk));
    dl_store_trim(k.s, first_of(1));
    ck_assert_int_eq(check(), ERR_NOT_FOUND);
    ck_assert(dl_scrub_begin(k.s, 0, &walk) && walk.index == first_of(1));
}
END_TEST

START_TEST(a_job_reads_one_piece)
{
    begin_anew(4 * DL_SCRUB_PIECE_BYTES);
    commit_up_to(600);
    ck_assert(dl_scrub_begin(k.s, 0, &walk));
    for (dl_pos_t pos = 0; pos < pos_of(601); pos = walk.pos) {
        uint64_t read_before = fakedisk_bytes_read(k.fake), left = pos_of(601) - pos;
        uint64_t piece = left < DL_SCRUB_PIECE_BYTES ? left : DL_SCRUB_PIECE_BYTES;
        walk.drop_cache = true;
        ck_assert(check() == 0 && walk.pos == pos + piece && !walk.drop_cache);
        ck_assert_uint_eq(fakedisk_bytes_read(k.fake) - read_before,
                          piece + (pos == 0 ? SEGMENT_HEAD_BYTES : 0));
    }
}
END_TEST

START_TEST(only_what_was_damaged_is_written_and_reported)
{
    writes = 0;
    ck_assert(check_segment(1) == 0 && check_segment(3) == 0 &&
              await(dl_scrub_hard(k.s, on_done, &told.rc)) == 0);
    ck_assert(writes == 0 && remade() == 0);
    fakedisk_flip_medium(k.fake, segment_file(1), 4000, 1);
    ck_assert(check_segment(1) == 0 && told.remade[DL_PART_HEAD] == 1);
    ck_assert_str_eq(told.remade_path, segment_file(1));
    fakedisk_flip_medium(k.fake, index_file(1), 70, 1);
    ck_assert(check_segment(1) == 0 && told.remade[DL_PART_INDEX] == 1);
    ck_assert_str_eq(told.remade_path, index_file(1));
    fakedisk_flip_medium(k.fake, META_PATH, (uint64_t)_i * META_BLOCK_BYTES + 30, 1);
    ck_assert(await(dl_scrub_hard(k.s, on_done, &told.rc)) == 0 && told.remade[DL_PART_HARD] == 1);
    ck_assert(!strcmp(told.remade_path, META_PATH) && writes == 3 && remade() == 3);
}
END_TEST

START_TEST(a_part_that_cannot_be_written_is_not_reported_as_remade)
{
    fakedisk_flip(k.fake, segment_file(0), 20, 1);
    fakedisk_flip(k.fake, index_file(1), 70, 1);
    fakedisk_flip(k.fake, META_PATH, 30, 1);
    fakedisk_fail(k.fake, FAKEDISK_WRITE, 1, EIO, true);
    ck_assert(check_segment(0) == ERR_IO && strstr(walk.err.text, "00.seg: write: "));
    ck_assert(check_segment(1) == 0 && k.failures == 0);
    ck_assert(await(dl_scrub_hard(k.s, on_done, &told.rc)) == 0 && k.failures == 1 && remade() == 0);
    ck_assert_int_eq(check_segment(2), ERR_IO);
}
END_TEST

START_TEST(only_a_sealed_segment_that_has_vanished_is_made_again)
{
    struct str records = copy_of(first_of(1), per_segment);
    ck_assert(plain->unlink(disk, segment_file(1)) == 0 && plain->sync_dir(disk, SEGMENT_DIR) == 0);
    ck_assert(check_segment(1) == ERR_DAMAGED && told.remade[DL_PART_HEAD] == 1);
    ck_assert(mend(records) == 0 && walk.index == first_of(1) && check() == 0);
    power_cut();
    open_store();
    assert_log(LAST);
    ck_assert_int_eq(plain->unlink(disk, segment_file(3)), 0);
    ck_assert(check_segment(3) == ERR_IO && strstr(walk.err.text, ".seg: open: "));
}
END_TEST

START_TEST(mending_reports_each_failed_write)
{
    struct str records = copy_of(1, 2);
    ck_assert(dl_scrub_begin(k.s, 0, &walk));
    for (int nth = 1, met = true; met; nth++) {
        fail_call(nth, ENOMEM);
        int rc = mend(records);
        met = fault_was_met();
        ck_assert_int_eq(rc, met && strcmp(fault.call, "pread") != 0 ? ERR_IO : 0);
    }
    records.len = RECORD - 1;
    ck_assert_int_eq(mend(records), ERR_MALFORMED);
    assert_log(LAST);
}
END_TEST

START_TEST(mending_writes_only_committed_records)
{
    append_up_to(LAST + 2);
    storekit_run(&k);
    struct str records = copy_of(LAST, 3);
    for (dl_index_t index = LAST; index <= LAST + 2; index++)
        fakedisk_flip(k.fake, file_of(index), offset_of(index) + 100, 1);
    ck_assert(check_segment(3) == 0 && check() == ERR_DAMAGED);
    dl_store_note(k.s, LAST + 1, LAST + 1);
    ck_assert(mend(records) == 0 && check() == 0 && walk.index == LAST + 2);
    dl_store_note(k.s, LAST + 2, LAST + 2);
    ck_assert(check_segment(3) == 0 && check() == ERR_DAMAGED && walk.index == LAST + 2);
}
END_TEST

/* The bad block has the entries 5 to 8 of a segment. Zeros may follow the fifth only where a walk will find them. */
static const struct {
    dl_index_t committed, last;
    int rc;
} paddings[] = {{5, 5, 0}, {5, 6, ERR_IO}, {7, 9, ERR_IO}, {8, 9, 0}};

START_TEST(mending_a_bad_sector_pads_only_committed_records)
{
    begin_anew(SEGMENT_BYTES);
    append_up_to(paddings[_i].last);
    commit_up_to(paddings[_i].committed);
    struct str records = copy_of(5, 1);
    fakedisk_spoil(k.fake, segment_file(0), offset_of(5));
    ck_assert(check_segment(0) == 0 && check() == ERR_DAMAGED && walk.index == 5);
    ck_assert_int_eq(mend(records), paddings[_i].rc);
}
END_TEST

START_TEST(a_refused_log_is_mended_up_to_a_common_head)
{
    struct str records = copy_of(LAST - 4, 3);
    fakedisk_flip(k.fake, file_of(LAST), offset_of(LAST - 4) + 8, 1);
    ck_assert_int_eq(try_open(), ERR_DAMAGED);
    const struct dl_scrub *bad = &told.bad_record;
    ck_assert(!dl_scrub_mend_closed(options(), bad, (struct str){records.p, RECORD}));
    ck_assert(!dl_scrub_mend_closed(options(), bad, (struct str){records.p + RECORD, RECORD}));
    for (int nth = 1, met = true; met; nth++) {
        fail_call(nth, ENOMEM);
        bool mended = dl_scrub_mend_closed(options(), bad, records);
        met = fault_was_met();
        ck_assert(mended == (!met || strcmp(fault.call, "pread") == 0) && fakedisk_open_files(k.fake) == 0);
    }
    power_cut();
    open_store();
    assert_log(LAST);
    ck_assert(!dl_scrub_mend_closed(options(), bad, records));
}
END_TEST

/* ---- trimming ---- */

START_TEST(positions_and_entries_lead_to_their_segment)
{
    dl_store_trim(k.s, first_of(1));
    const struct {
        dl_index_t index, first;
    } entries[] = {{1, first_of(1)},           {first_of(1), first_of(1)}, {first_of(2) - 1, first_of(1)},
                   {first_of(2), first_of(2)}, {LAST, first_of(3)},        {LAST + 1, LAST + 1}};
    for (int i = 0; i < COUNT_OF(entries); i++) {
        ck_assert_uint_eq(dl_store_first_at(k.s, pos_of(entries[i].index)), entries[i].first);
        ck_assert_uint_eq(dl_store_first_at(k.s, pos_of(entries[i].index + 1) - 1), entries[i].first);
        ck_assert_uint_eq(dl_store_segment_of(k.s, entries[i].index), pos_of(entries[i].first));
    }
}
END_TEST

START_TEST(a_segment_goes_when_all_of_it_is_applied_and_unwanted)
{
    k.cache_bytes = 1 << 20;
    open_store();
    append_up_to(first_of(4));
    for (uint64_t segment = 1; segment <= 4; segment++) {
        dl_index_t first = first_of(segment);
        dl_store_note(k.s, first, first - 2);
        dl_store_trim(k.s, first);
        ck_assert_uint_eq(view().begin, first_of(segment - 1));
        dl_store_note(k.s, first, first - 1);
        dl_store_trim(k.s, first - 1);
        ck_assert_uint_eq(view().begin, first_of(segment - 1));
        storekit_run(&k);
        dl_store_trim(k.s, first);
        ck_assert(view().begin == first && start().begin_prev_term == term_of(first - 1));
        ck_assert(view().noted_begin_pos == pos_of(first) && !has_entry(first - 1));
        assert_log(first_of(4));
    }
}
END_TEST

/* ---- room ---- */

static struct dl_space look(void)
{
    struct dl_space space;
    dl_store_look(k.s);
    dl_store_look(k.s); /* One is under way already. */
    ck_assert(worker_run_one(k.read));
    dl_store_space(k.s, &space);
    return space;
}

static unsigned spare_files(void)
{
    return (unsigned)(view().disk_bytes / SEGMENT_BYTES - view().segments);
}

START_TEST(there_is_room_while_a_file_can_be_made_or_two_are_ready)
{
    uint64_t used = fakedisk_used(k.fake);
    fakedisk_set_capacity(k.fake, used + 2 * SEGMENT_BYTES, true);
    struct dl_space space = look();
    ck_assert(space.room && space.needed == 2 * SEGMENT_BYTES && space.available == space.needed);
    ck_assert(space.used == used && space.look.used == used && spare_files() == 1);
    fakedisk_set_capacity(k.fake, used + 2 * SEGMENT_BYTES - 1, true);
    ck_assert(!look().room);
    fakedisk_set_capacity(k.fake, used + SEGMENT_BYTES / 2, true);
    dl_store_trim(k.s, first_of(1));
    storekit_run(&k);
    ck_assert(spare_files() == 2 && look().room);
    /* Other programs have taken the checkpoint's room, so it gets that of the second file. */
    fakedisk_set_capacity(k.fake, fakedisk_used(k.fake) + SEGMENT_BYTES / 2 - 1, true);
    ck_assert(!look().room && spare_files() == 1);
    fail_call(2, EIO); /* The first call is that of spare_yield. */
    space = look();
    ck_assert(space.look.used == 0 && space.used == fakedisk_used(k.fake));
}
END_TEST

START_TEST(a_new_spare_file_counts_as_used_at_once)
{
    struct dl_space space;
    begin_anew(8 * SEGMENT_BYTES);
    fakedisk_set_capacity(k.fake, fakedisk_used(k.fake) + 24 * SEGMENT_BYTES, true);
    commit_up_to(1);
    dl_store_space(k.s, &space);
    ck_assert(space.used == fakedisk_used(k.fake) && space.available == 8 * SEGMENT_BYTES);
    ck_assert_int_eq(fakedisk_file_size(k.fake, "log/spare-1"), 8 * SEGMENT_BYTES);
}
END_TEST

START_TEST(a_spare_file_that_failed_is_tried_again_after_the_next_look)
{
    append_up_to(first_of(4));
    while (worker_run_one(k.flush))
        ;
    fakedisk_fail(k.fake, FAKEDISK_WRITE, 1, EIO, true);
    storekit_run(&k);
    fakedisk_fail(k.fake, FAKEDISK_WRITE, 0, 0, false);
    commit_up_to(first_of(4) + 1);
    ck_assert_int_eq(plain->sync_dir(disk, SEGMENT_DIR), 0); /* This frees the blocks of removed files. */
    ck_assert(k.failures == 0 && spare_files() == 0 && fakedisk_used(k.fake) < 6 * SEGMENT_BYTES);
    look();
    storekit_run(&k);
    ck_assert_uint_eq(spare_files(), 1);
}
END_TEST

START_TEST(a_look_tells_which_files_are_gone_and_whether_the_oldest_is_linked)
{
    ck_assert(!look().look.oldest_is_linked);
    ck_assert(fakedisk_link(k.fake, segment_file(0), "a") == 0 &&
              fakedisk_link(k.fake, segment_file(3), "b") == 0);
    ck_assert(look().look.oldest_is_linked);
    fail_call(2, EMFILE);
    ck_assert(look().look.oldest_is_linked && fault_was_met());
    dl_store_trim(k.s, first_of(2));
    ck_assert_uint_eq(look().look.begin_pos, 0);
    ck_assert(worker_run_one(k.meta));
    dl_store_look(k.s); /* The first removal is under way. */
    storekit_run(&k);
    struct dl_space space;
    dl_store_space(k.s, &space);
    ck_assert(space.look.begin_pos == 0 && !space.look.oldest_is_linked);
    ck_assert_uint_eq(look().look.begin_pos, pos_of(first_of(2)));
    ck_assert_uint_eq(spare_files(), 2); /* The linked file is not used again. */
    ck_assert(fakedisk_link(k.fake, segment_file(2), "c") == 0 && look().look.oldest_is_linked);
    dl_store_trim(k.s, first_of(3));
    ck_assert(!look().look.oldest_is_linked); /* Only a sealed segment counts. */
}
END_TEST

START_TEST(a_start_adopts_three_spare_files_and_removes_the_others)
{
    char path[SEGMENT_PATH_MAX];
    begin_anew(SEGMENT_BYTES);
    for (uint32_t id = 0; id < 5; id++) {
        segment_spare_path(path, id);
        poke(path, 0, "x", 1);
    }
    ck_assert_int_eq(fakedisk_link(k.fake, "log/spare-0", "backup"), 0);
    open_store();
    ck_assert(spare_files() == 3 && fakedisk_file_size(k.fake, "log/spare-0") == -ENOENT);
    ck_assert_int_eq(fakedisk_file_size(k.fake, "log/spare-4"), -ENOENT);
    commit_up_to(first_of(2));
    ck_assert(spare_files() == 1 && fakedisk_file_size(k.fake, "log/spare-5") == SEGMENT_BYTES);
    ck_assert_int_eq(fakedisk_file_size(k.fake, "backup"), 1);
}
END_TEST

/* ---- appending and counting ---- */

START_TEST(a_segment_is_filled_up_to_the_room_for_its_mark)
{
    append_one(9, SEGMENT_BYTES - offset_of(LAST + 1) - SEGMENT_MARK_BYTES + (size_t)_i);
    storekit_run(&k);
    ck_assert_uint_eq(view().segments, 4 + _i);
    ck_assert_int_eq(fakedisk_file_size(k.fake, file_of(LAST)), SEGMENT_BYTES);
}
END_TEST

START_TEST(each_sync_is_reported_with_its_bytes)
{
    open_store();
    memset(&told, 0, sizeof told);
    for (unsigned batch = 1; batch <= 3; batch++) {
        dl_store_cork(k.s, true);
        append_up_to(LAST + 2 * batch);
        dl_store_cork(k.s, false);
        storekit_run(&k);
        dl_store_on_idle(k.s);
        dl_store_sync(k.s);
        storekit_run(&k);
        ck_assert(told.syncs == batch && told.persisted == batch && told.synced_bytes == 2 * RECORD * batch);
        ck_assert(view().fsyncs == batch && view().appended_bytes == told.synced_bytes);
    }
    dl_store_note(k.s, LAST + 6, LAST + 6);
    ck_assert(view().cache_bytes == 0 && view().committed == LAST + 6);
}
END_TEST

START_TEST(a_batch_has_two_mebibytes_at_most)
{
    begin_anew(4 << 20);
    append_one(1, 1 << 20);
    append_one(1, 1 << 20);
    append_one(1, DL_RECORD_HEAD);
    ck_assert(worker_run_one(k.flush) && k.persisted == 2);
    ck_assert(worker_run_one(k.flush) && k.persisted == 3 && !worker_run_one(k.flush));
}
END_TEST

START_TEST(no_hook_is_called_after_close)
{
    append_up_to(LAST + 1);
    dl_store_save_hard(k.s, voted);
    dl_store_look(k.s);
    struct job *jobs[] = {worker_run_next(k.flush), worker_run_next(k.meta), worker_run_next(k.read)};
    storekit_close(&k);
    memset(&told, 0, sizeof told);
    k.hard_reports = 0;
    for (int i = 0; i < COUNT_OF(jobs); i++)
        jobs[i]->done(jobs[i]);
    ck_assert(told.syncs == 0 && told.persisted == 0 && k.hard_reports == 0);
    ck_assert(!worker_run_one(k.flush) && !worker_run_one(k.meta) && !worker_run_one(k.read));
}
END_TEST

static const struct record_head strangers[] = {{.index = 1}, {.pos = 1}, {.prev_crc = 1}, {.term = 1}, {0}};

START_TEST(a_pushed_record_must_follow_in_every_field)
{
    struct dl_place end = place_of(LAST);
    for (int i = 0; i < COUNT_OF(strangers); i++) {
        const struct record_head *off = &strangers[i];
        struct buf *record = buf_new(DL_RECORD_HEAD);
        record->len = DL_RECORD_HEAD;
        record_seal(record->data,
                    &(struct record_head){DL_RECORD_HEAD, LAST + 1 + off->index, end.term - off->term,
                                          end.end + off->pos, DL_KIND_NOOP, end.crc ^ off->prev_crc,
                                          record_salt(k.group), 0});
        int rc = dl_store_append_records(k.s, record, 0, record->len, LAST + 1, &k.err);
        ck_assert_int_eq(rc, i + 1 < COUNT_OF(strangers) ? ERR_DAMAGED : 0);
        buf_unref(record);
    }
    storekit_run(&k);
    ck_assert(k.persisted == LAST + 1 && k.persisted_term == end.term);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("upkeep");
    TCase *t = add_case(suite, "upkeep", setup, rig_end);
    tcase_add_test(t, a_walk_covers_what_is_committed_and_still_there);
    tcase_add_test(t, a_job_reads_one_piece);
    tcase_add_loop_test(t, only_what_was_damaged_is_written_and_reported, 0, 2);
    tcase_add_test(t, a_part_that_cannot_be_written_is_not_reported_as_remade);
    tcase_add_test(t, only_a_sealed_segment_that_has_vanished_is_made_again);
    tcase_add_test(t, mending_reports_each_failed_write);
    tcase_add_test(t, mending_writes_only_committed_records);
    tcase_add_loop_test(t, mending_a_bad_sector_pads_only_committed_records, 0, COUNT_OF(paddings));
    tcase_add_test(t, a_refused_log_is_mended_up_to_a_common_head);
    tcase_add_test(t, positions_and_entries_lead_to_their_segment);
    tcase_add_test(t, a_segment_goes_when_all_of_it_is_applied_and_unwanted);
    tcase_add_test(t, there_is_room_while_a_file_can_be_made_or_two_are_ready);
    tcase_add_test(t, a_new_spare_file_counts_as_used_at_once);
    tcase_add_test(t, a_spare_file_that_failed_is_tried_again_after_the_next_look);
    tcase_add_test(t, a_look_tells_which_files_are_gone_and_whether_the_oldest_is_linked);
    tcase_add_test(t, a_start_adopts_three_spare_files_and_removes_the_others);
    tcase_add_loop_test(t, a_segment_is_filled_up_to_the_room_for_its_mark, 0, 2);
    tcase_add_test(t, each_sync_is_reported_with_its_bytes);
    tcase_add_test(t, a_batch_has_two_mebibytes_at_most);
    tcase_add_test(t, no_hook_is_called_after_close);
    tcase_add_test(t, a_pushed_record_must_follow_in_every_field);
    return run_suite(suite);
}
