/* test_commands.c - the entries that publish objects are applied only in order, and survive a restart. */
#include "broker/state/archive/source.h"
#include "dledger/core/epoch.h"
#include "tests/unit/broker/state/commands.h"

#define ORIGIN 77u
#define SERIES 5u

static uint32_t uid;

static const struct archive_state *archive(void)
{
    return state_archive(rig.state);
}

static int32_t begin_origin(uint64_t origin)
{
    Ledgermq__Command__ArchiveBegin m = LEDGERMQ__COMMAND__ARCHIVE_BEGIN__INIT;
    m.origin = origin;
    entry_pack(&e, CMD_ARCHIVE_BEGIN, &m);
    return apply();
}

static void begin(void)
{
    setup();
    entry_level(&e, LEVEL_ARCHIVE);
    ck_assert_int_eq(apply(), 0);
    put_topic("T", 1, 1);
    uid = rig_uid(&rig, "T");
    for (int i = 0; i < 4; i++)
        ck_assert_int_eq(rig_send(&rig, "T", 0, NULL, 1000)->code, 0);
    rig.position += 1000000;
    ck_assert_int_eq(rig_send(&rig, "T", 0, NULL, 1000)->code, 0);
    ck_assert_int_eq(begin_origin(ORIGIN), 0);
}

/* It lasts until the next call. */
static Ledgermq__Command__ArchiveChange *change_of(uint64_t serial, dl_pos_t from, dl_pos_t to)
{
    static Ledgermq__Command__ArchiveChange change;
    static struct archive_object object;
    static uint64_t bytes = 10;
    object =
        (struct archive_object){ORIGIN, SERIES, state_place(rig.state).term, serial, from, to, .size = 100};
    ledgermq__command__archive_change__init(&change);
    change.origin = ORIGIN;
    change.serial = serial;
    change.from = from;
    change.to = to;
    change.objects = (ProtobufCBinaryData){sizeof object, (uint8_t *)&object};
    change.n_topics = change.n_bytes = 1;
    change.topics = &uid;
    change.bytes = &bytes;
    return &change;
}

static int32_t append(Ledgermq__Command__ArchiveChange *change)
{
    struct archive_object object;
    memcpy(&object, change->objects.data, sizeof object);
    Ledgermq__Command__ArchiveAppend m = LEDGERMQ__COMMAND__ARCHIVE_APPEND__INIT;
    m.change = change;
    m.n_series = 1;
    m.series = &object.series;
    entry_pack(&e, CMD_ARCHIVE_APPEND, &m);
    return apply();
}

static int32_t rewrite(Ledgermq__Command__ArchiveChange *change, bool expires)
{
    Ledgermq__Command__ArchiveRewrite m = LEDGERMQ__COMMAND__ARCHIVE_REWRITE__INIT;
    m.change = change;
    m.series = SERIES;
    m.replaces = true;
    m.n_expired = expires;
    m.expired = &uid;
    entry_pack(&e, CMD_ARCHIVE_REWRITE, &m);
    return apply();
}

static int32_t forget(dl_pos_t before)
{
    Ledgermq__Command__LogForget m = LEDGERMQ__COMMAND__LOG_FORGET__INIT;
    m.before = before;
    entry_pack(&e, CMD_LOG_FORGET, &m);
    return apply();
}

static void ship(dl_pos_t end)
{
    Ledgermq__Command__ArchiveProgress m = LEDGERMQ__COMMAND__ARCHIVE_PROGRESS__INIT;
    m.origin = ORIGIN;
    m.index = state_applied(rig.state);
    m.end = end;
    entry_pack(&e, CMD_ARCHIVE_PROGRESS, &m);
    ck_assert_int_eq(apply(), 0);
}

static uint64_t first_offset(void)
{
    uint64_t min, max;
    ck_assert_int_eq(state_queue_bounds(rig.state, STR("T"), 0, &min, &max), 0);
    return min;
}

START_TEST(the_log_goes_only_when_it_is_in_objects_and_shipped)
{
    ck_assert_int_eq(forget(5000), RC_ILLEGAL_OPERATION);
    ck_assert_int_eq(append(change_of(1, 0, 6000)), 0);
    ck_assert_int_eq(forget(5000), RC_ILLEGAL_OPERATION);
    ship(9000);
    ck_assert_int_eq(forget(6001), RC_ILLEGAL_OPERATION);
    ck_assert_int_eq(forget(6000), 0);
    restart();
    struct index_row row;
    uint32_t count;
    ck_assert(first_offset() == 0 && state_is_archived(rig.state, STR("T"), 0, 3) &&
              !state_is_archived(rig.state, STR("T"), 0, 4));
    ck_assert_int_eq(state_rows(rig.state, STR("T"), 0, 3, 1, &row, &count), ERR_AGAIN);
    ck_assert_int_eq(state_load_rows(rig.state, STR("T"), 0, 3, NULL, NULL), ERR_UNSUPPORTED);
    ck_assert_int_eq(begin_origin(0), 0);
    restart();
    ck_assert(first_offset() == 4 && archive()->object_count == 0 && archive()->bytes == 0);
}
END_TEST

static void on_loaded(void *, int err)
{
    ck_assert_int_eq(err, 0);
}

static void load_rows(uint64_t offset)
{
    ck_assert_int_eq(state_load_rows(rig.state, STR("T"), 0, offset, on_loaded, NULL), 0);
    rig_run_jobs(&rig);
}

static int seek_nothing(void *, const struct topic *, uint32_t, struct archive_query, uint64_t *)
{
    return ERR_NOT_FOUND;
}

/* Searches for the first message that the log still has, in one of three ways. */
static int search(int way, dl_pos_t position, uint64_t *offset)
{
    return way == 2 ? state_find_position(rig.state, STR("T"), 0, position, offset)
                    : state_seek_time(rig.state, STR("T"), 0, way ? SEEK_UPPER : SEEK_LOWER, 1000, offset);
}

START_TEST(a_search_loads_the_block_in_which_the_log_begins)
{
    static const struct archive_source source = {.seek = seek_nothing};
    struct index_row row;
    uint32_t count;
    ck_assert_int_eq(state_rows(rig.state, STR("T"), 0, 4, 1, &row, &count), 0);
    for (uint32_t i = 0; i < 6 * ROWS_PER_BLOCK; i++)
        ck_assert_int_eq(rig_send(&rig, "T", 0, NULL, 2000)->code, 0);
    ck_assert_int_eq(append(change_of(1, 0, 6000)), 0);
    ship(9000);
    ck_assert_int_eq(forget(6000), 0);
    restart();
    state_set_archive_source(rig.state, &source);
    load_rows(4);
    ck_assert(state_is_archived(rig.state, STR("T"), 0, 3));
    for (uint64_t block = 1; block < 6; block++) /* They push the first block out of the cache. */
        load_rows(block * ROWS_PER_BLOCK);

    uint64_t offset;
    ck_assert_int_eq(search(_i, row.position, &offset), ERR_AGAIN);
    ck_assert(!state_is_archived(rig.state, STR("T"), 0, offset));
    load_rows(offset);
    ck_assert_int_eq(search(_i, row.position, &offset), 0);
    ck_assert_uint_eq(offset, 4);
}
END_TEST

START_TEST(a_new_origin_keeps_the_log_until_it_has_shipped_it_itself)
{
    ck_assert_int_eq(append(change_of(1, 0, 6000)), 0);
    ship(9000);
    rig.term = DL_EPOCH_TERMS;
    ck_assert_int_eq(append(change_of(2, 6000, 7000)), RC_ILLEGAL_OPERATION);
    ck_assert_int_eq(begin_origin(ORIGIN + 1), 0);
    restart();
    ck_assert(archive()->head.ancestor_count == 1 && archive()->head.ancestors[0] == ORIGIN);
    ck_assert_uint_eq(archive()->object_count, 1);
    ck_assert_int_eq(forget(5000), RC_ILLEGAL_OPERATION);
}
END_TEST

static int32_t begin_writer(uint64_t origin, uint32_t writer, uint64_t second_writer)
{
    Ledgermq__Command__ArchiveBegin m = LEDGERMQ__COMMAND__ARCHIVE_BEGIN__INIT;
    m.origin = origin;
    m.writer = writer;
    m.since = state_applied(rig.state);
    m.second_writer = second_writer;
    entry_pack(&e, CMD_ARCHIVE_BEGIN, &m);
    return apply();
}

START_TEST(writers_belong_to_an_origin_and_a_second_writer_begins_a_new_one)
{
    const struct archive_writer_state *writer_state = &archive()->writer_state;
    ck_assert_int_eq(begin_writer(ORIGIN, 1, 0), RC_INVALID_PARAMETER);
    entry_level(&e, LEVEL_IDENTITY);
    ck_assert_int_eq(apply(), 0);
    ck_assert(begin_writer(ORIGIN, 1, 0) == 0 && begin_writer(ORIGIN, 2, 0) == 0);
    ck_assert(writer_state->writers.count == 2 && archive()->head.ancestor_count == 0);
    ck_assert_int_eq(begin_writer(ORIGIN + 1, 3, 0), RC_ILLEGAL_OPERATION);
    ck_assert_int_eq(begin_writer(ORIGIN, 3, 9), RC_INVALID_PARAMETER);
    ck_assert(begin_writer(ORIGIN + 1, 3, 9) == 0 && begin_writer(ORIGIN + 1, 4, 0) == 0);
    restart();
    writer_state = &archive()->writer_state;
    ck_assert(writer_state->second_writer == 9 && writer_state->writers.count == 2 &&
              writer_state->writers.rows[0].id == 3);
    ck_assert(archive()->head.origin == ORIGIN + 1 && archive()->head.ancestors[0] == ORIGIN);
    ck_assert_int_eq(begin_origin(0), 0);
    restart();
    ck_assert(archive()->writer_state.second_writer == 0 && archive()->writer_state.writers.count == 0);
}
END_TEST

START_TEST(a_full_table_of_writers_survives_a_restart)
{
    entry_level(&e, LEVEL_IDENTITY);
    ck_assert_int_eq(apply(), 0);
    for (uint32_t writer = 1; writer <= ARCHIVE_WRITERS_MAX + 1; writer++)
        ck_assert_int_eq(begin_writer(ORIGIN, writer, 0), 0);
    restart();
    const struct archive_writers *writers = &archive()->writer_state.writers;
    ck_assert(writers->count == ARCHIVE_WRITERS_MAX && writers->has_forgotten);
}
END_TEST

START_TEST(changes_out_of_order_are_refused)
{
    ck_assert_int_eq(begin_origin(ORIGIN + 1), RC_ILLEGAL_OPERATION);
    ck_assert_int_eq(append(change_of(5, 0, 100)), 0);
    ck_assert_int_eq(append(change_of(5, 100, 200)), RC_ILLEGAL_OPERATION);
    ck_assert_int_eq(append(change_of(6, 101, 200)), RC_ILLEGAL_OPERATION);
    ck_assert_int_eq(append(change_of(6, 100, UINT32_MAX)), RC_INVALID_PARAMETER);
    Ledgermq__Command__ArchiveChange *change = change_of(6, 100, 200);
    change->origin++;
    ck_assert_int_eq(append(change), RC_ILLEGAL_OPERATION);
    change = change_of(6, 100, 200);
    change->serial++;
    ck_assert_int_eq(append(change), RC_INVALID_PARAMETER);
    ck_assert_int_eq(append(change_of(6, 100, 200)), 0);
    ck_assert_int_eq(rewrite(change_of(7, 0, 150), false), RC_ILLEGAL_OPERATION);
    ck_assert_int_eq(rewrite(change_of(7, 50, 200), false), RC_ILLEGAL_OPERATION);
    ck_assert_int_eq(rewrite(change_of(6, 0, 200), false), RC_ILLEGAL_OPERATION);
    ck_assert(archive()->object_count == 2 && archive()->head.end == 200);
    ck_assert_int_eq(rewrite(change_of(7, 0, 200), false), 0);
    restart();
    ck_assert(archive()->object_count == 1 && archive()->bytes == 100);
}
END_TEST

START_TEST(expiry_raises_the_first_offset_while_the_log_still_has_the_messages)
{
    ck_assert_int_eq(append(change_of(1, 0, 6000)), 0);
    Ledgermq__Command__ArchiveChange *change = change_of(2, 0, 6000);
    change->objects.len = 0;
    change->n_mins = 2;
    change->mins = (uint64_t[]){archive_queue(uid, 0), 4};
    ck_assert_int_eq(rewrite(change, true), 0);
    restart();
    struct index_row row;
    uint32_t count;
    ck_assert(first_offset() == 4 && !archive()->series);
    ck_assert_int_eq(state_rows(rig.state, STR("T"), 0, 3, 1, &row, &count), ERR_NOT_FOUND);
    ck_assert_int_eq(state_rows(rig.state, STR("T"), 0, 4, 1, &row, &count), 0);
}
END_TEST

START_TEST(expiry_leaves_a_topic_the_rest_of_its_former_series)
{
    ck_assert_int_eq(append(change_of(1, 0, 100)), 0);
    ck_assert_int_eq(append(change_of(2, 100, 200)), 0);
    Ledgermq__Command__ArchiveChange *change = change_of(3, 200, 300);
    memcpy(change->objects.data + offsetof(struct archive_object, series), &(uint64_t){SERIES + 1},
           sizeof(uint64_t));
    ck_assert_int_eq(append(change), 0);
    for (uint32_t expired = 1; expired <= 2; expired++) {
        change = change_of(3 + expired, 100 * (expired - 1), 100 * expired);
        change->objects.len = 0;
        ck_assert_int_eq(rewrite(change, true), 0);
        restart();
        struct archive_view view;
        state_archive_view(rig.state, state_topic_by_uid(rig.state, uid), &view);
        ck_assert_uint_eq(view.count, 3 - expired);
        ck_assert_uint_eq(archive_view_at(&view, 0)->from, 100 * expired);
    }
}
END_TEST

START_TEST(only_a_topics_first_append_says_where_it_begins)
{
    for (uint64_t i = 1; i <= 2; i++) {
        Ledgermq__Command__ArchiveChange *change = change_of(i, 100 * (i - 1), 100 * i);
        change->n_mins = 2;
        change->mins = (uint64_t[]){archive_queue(uid, 0), i};
        ck_assert_int_eq(append(change), 0);
        ck_assert_uint_eq(first_offset(), 1);
    }
}
END_TEST

START_TEST(the_objects_of_a_deleted_topic_are_marked)
{
    ck_assert_int_eq(append(change_of(1, 0, 100)), 0);
    delete_topic("T");
    ck_assert_int_eq(append(change_of(2, 100, 200)), 0);
    restart();
    const struct archive_series *series = state_archive_series(rig.state, SERIES);
    ck_assert(series->purge_from == 0 && series->purge_to == 200);
}
END_TEST

START_TEST(retention_times_have_units)
{
    static const struct {
        const char *text;
        int64_t minutes;
    } rows[] = {{"72", 4320},
                {"5m", 5},
                {"2h", 120},
                {"3d", 4320},
                {"-1", RESERVE_DEFAULT},
                {"forever", RESERVE_FOREVER},
                {"9999999999d", RESERVE_FOREVER},
                {"0", RESERVE_INVALID},
                {"", RESERVE_INVALID},
                {"-1h", RESERVE_INVALID},
                {"d", RESERVE_INVALID}};
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++)
        ck_assert_int_eq(topic_reserve_minutes(str_of(rows[i].text)), rows[i].minutes);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("archive commands");
    TCase *tc = add_case(suite, "archive commands", begin, teardown);
    tcase_add_test(tc, the_log_goes_only_when_it_is_in_objects_and_shipped);
    tcase_add_loop_test(tc, a_search_loads_the_block_in_which_the_log_begins, 0, 3);
    tcase_add_test(tc, a_new_origin_keeps_the_log_until_it_has_shipped_it_itself);
    tcase_add_test(tc, writers_belong_to_an_origin_and_a_second_writer_begins_a_new_one);
    tcase_add_test(tc, changes_out_of_order_are_refused);
    tcase_add_test(tc, expiry_raises_the_first_offset_while_the_log_still_has_the_messages);
    tcase_add_test(tc, expiry_leaves_a_topic_the_rest_of_its_former_series);
    tcase_add_test(tc, only_a_topics_first_append_says_where_it_begins);
    tcase_add_test(tc, the_objects_of_a_deleted_topic_are_marked);
    tcase_add_test(tc, retention_times_have_units);
    tcase_add_test(tc, a_full_table_of_writers_survives_a_restart);
    return run_suite(suite);
}
