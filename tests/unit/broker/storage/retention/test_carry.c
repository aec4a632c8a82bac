/* test_carry.c - the steps by which a deletion keeps what is owed, and what may happen between them. */
#define RIG_MODULES                                                                               \
    MODULE_send_handlers, MODULE_consume_handlers, MODULE_client_handlers, MODULE_admin_handlers, \
        MODULE_retention, MODULE_log_reader
#include "broker/state/archive/archive.h"
#include "broker/state/light/light.h"
#include "broker/storage/retention/claims.h"
#include "broker/storage/retention/disk_space.h"
#include "broker/storage/retention/retention.h"
#include "common/protocol/lite.h"
#include "dledger/archive/object.h"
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

/* Checks that the objects have exactly these offsets of the topic, each with the bytes that were stored first. */
static void expect_carried(const char *topic, const char *offsets)
{
    const struct archive_series *series = state_archive_series(rig.f.state, SERIES_CARRIED);
    struct rows runs = ROWS_OF(struct run_row), messages = ROWS_OF(struct message_row);
    struct err err;
    for (uint32_t i = 0; series && i < series->count; i++) {
        const struct archive_object *o = series->objects[i];
        ck_assert_uint_ge(o->serial, state_log_begin(rig.f.state));
        ck_assert_int_eq(object_decode_carried(o, rig.log + o->serial, rig.log, &runs, &messages, &err), 0);
    }
    rows_sort(&messages);
    char found[256] = "";
    uint64_t count = 0;
    for (uint32_t i = 0; i < messages.count; i++) {
        const struct message_row *m = rows_at(&messages, i);
        if (archive_topic_uid(m->queue) != topic_named(topic)->uid)
            continue;
        ck_assert(memcmp(rig.log + m->at, rig.log + m->position, m->size) == 0);
        size_t len = strlen(found);
        snprintf(found + len, sizeof found - len, "%s%s", count++ > 0 ? " " : "", text(m->offset));
    }
    ck_assert_str_eq(found, offsets);
    ck_assert_uint_eq(carried_count(topic), count);
    rows_release(&runs);
    rows_release(&messages);
}

/* Returns the value of the series, or 0 without one. The broker's own labels are "b". */
static uint64_t metric(const char *series)
{
    struct bld page = bld_of(1 << 20);
    retention_print_metrics(rig.m.retention, "b", &page);
    bld_bytes(&page, "", 1);
    const char *line = strstr((const char *)page.b->data, formatted("\n%s ", series));
    uint64_t value = line ? strtoull(line + strlen(series) + 2, NULL, 10) : 0;
    bld_drop(&page);
    return value;
}

static uint64_t lost(const char *group, const char *topic)
{
    return metric(formatted("ledgermq_unread_deleted_total{b,topic=\"%s\",group=\"%s\"}", topic, group));
}

static uint64_t written(void)
{
    return metric("ledgermq_carried_bytes_total{b}");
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

START_TEST(a_copy_has_the_bytes_of_its_original_after_each_rewrite)
{
    store_messages("T", 0, 4, "KEYS\1k\2");
    commit("g", "T", 0, 1);
    turn_log_over();
    expect_carried("T", "1 2 3");
    store_messages("T", 0, 2, "");
    commit("g", "T", 0, 3);
    turn_log_over();
    expect_carried("T", "3 4 5");
    ck_assert_uint_eq(lost("g", "T"), 0);
    ck_assert_uint_eq(metric("ledgermq_carried_bytes{b}"), state_archive(rig.f.state)->carried_bytes);
    ck_assert_uint_gt(metric("ledgermq_owed_bytes{b}"), 0);
}
END_TEST

/* With _i = 1 the object can be read, but is damaged. */
START_TEST(an_unreadable_object_keeps_the_log_only_while_it_is_owed)
{
    commit("g", "T", 0, 0);
    store("T", 2, 100);
    turn_log_over();
    struct archive_object o = *state_first_carried(rig.f.state);
    if (_i == 0)
        rig.unreadable = o.serial;
    else
        memset(rig.log + o.serial, 0xff, o.size);
    commit("g", "T", 0, 1);
    begin_deletion(12);
    finish_deletion();
    ck_assert(state_log_begin(rig.f.state) <= o.serial && object_count() == 1 && first_offset("T") == 1);
    commit("g", "T", 0, 2);
    turn_log_over();
    ck_assert_uint_eq(object_count(), 0);
    expect_durable();
}
END_TEST

/* ---- light queues ---- */

/* The messages of P go in turn to the read queue and to another one, which nobody reads. */
START_TEST(only_the_owed_rows_of_a_light_queue_are_carried)
{
    bool is_lite = _i == 0;
    const char *read = is_lite ? "%LMQ%$P$a" : "%LMQ%a";
    create_topic("P", 1, is_lite ? "+message.type=LITE" : "");
    configure_group("g", is_lite ? "attributes:{\"+lite.bind.topic\":\"P\"}" : "consumeEnable:true");
    for (int i = 0; i < 6; i++) {
        const char *key = is_lite ? PROP_LITE_TOPIC "\1" : PROP_DISPATCH "\1%LMQ%";
        succeeds(call(SEND_MESSAGE, SEND_FIELDS("P", "0", formatted("%s%c\2", key, "ab"[i % 2]))));
    }
    struct light_name name = {is_lite ? topic_named("P")->uid : 0, str_of(is_lite ? "a" : read)};
    static const char *const carried[] = {"0 2 4", "2 4", "4", ""};
    for (int offset = 0; offset < COUNT(carried); offset++) {
        commit("g", read, 0, (uint64_t)offset);
        turn_log_over();
        expect_carried("P", carried[offset]);
        ck_assert_uint_eq(lost("g", is_lite ? "P" : read), 0);
        const struct light_queue *q = light_find(rig.f.state, name);
        ck_assert_uint_eq(q ? light_held_from(q) : LIGHT_NOT_HELD,
                          offset < 3 ? (uint64_t)offset : LIGHT_NOT_HELD);
        expect_durable();
    }
}
END_TEST

/* ---- short disks ---- */

/* From now on the disk has room for carrying only, so each round asks for more. */
static void fill_disk(void)
{
    rig.space.available = disk_space_for_carrying(rig.m.disk_space);
    rig.space.used = rig.space.look.used = rig.log_len;
}

/* The files go as soon as they may. */
static void run_on_full_disk(int rounds)
{
    fill_disk();
    for (int round = 0; round < rounds; round++) {
        retention_now(rig.m.retention);
        for (int quiet = 0; quiet < 4;) {
            rig.space.look.begin_pos = state_log_begin(rig.f.state);
            quiet = turn() || rig_commit() > 0 ? 0 : quiet + 1;
        }
    }
}

START_TEST(a_log_that_is_all_owed_is_copied_only_as_far_as_writes_pay_for_it)
{
    commit("g", "T", 0, 0);
    store("T", 30, 70000);
    uint64_t log_bytes = rig.log_len, object_bytes = SEGMENT_BYTES / 8;
    run_on_full_disk(60);
    uint64_t before = written();
    ck_assert(before >= log_bytes && before <= log_bytes + log_bytes / 4);
    run_on_full_disk(60);
    ck_assert_uint_eq(written(), before);
    if (_i == 0)
        store("Filler", 1, 10000);
    else
        commit("g", "T", 0, 1);
    uint64_t earned = MIN(32 * (_i == 0 ? 10000 : 70000), log_bytes);
    run_on_full_disk(60);
    ck_assert_uint_ge(written() - before, earned - object_bytes);
    ck_assert_uint_le(written() - before, earned + earned / 4 + object_bytes);
    ck_assert_uint_eq(first_offset("T"), (uint64_t)_i);
}
END_TEST

/* With _i = 1 the messages are carried already. */
START_TEST(a_store_without_room_goes_on_when_most_is_read)
{
    commit("g", "T", 0, 0);
    store("T", 50, 20000); /* Each would fit a small object. */
    store("T", 1, 100);
    if (_i == 1)
        run_until_deleted(begin_deletion(30));
    rig.space.room = false;
    dl_pos_t end = begin_deletion(50);
    finish_deletion();
    ck_assert_uint_lt(state_log_begin(rig.f.state), end);
    commit("g", "T", 0, 50);
    rig.settings.log_max_bytes = 1;
    retention_now(rig.m.retention);
    finish_deletion();
    ck_assert_uint_ge(state_log_begin(rig.f.state), end);
    ck_assert(first_offset("T") == 50 && carried_count("T") > 0);
}
END_TEST

START_TEST(a_store_without_room_spends_half_a_segment_for_each_file)
{
    commit("g", "T", 0, 0);
    store("T", 14, 70000);
    dl_pos_t end = begin_deletion(30);
    rig.space.room = false;
    for (uint64_t files = 1; files <= 2; files++) {
        rig.settings.log_max_bytes = 1;
        retention_now(rig.m.retention);
        finish_deletion();
        ck_assert_uint_ge(written(), files * SEGMENT_BYTES / 2);
        ck_assert_uint_le(written(), files * (SEGMENT_BYTES / 2 + SEGMENT_BYTES / 8));
        rig.space.look.begin_pos = state_log_begin(rig.f.state);
    }
    ck_assert(state_log_begin(rig.f.state) < end && first_offset("T") == 0);
}
END_TEST

/* The group is created by its first pull, and has then been absent for readerExpiryMs. */
static void leave_trial_group(const char *group)
{
    rig.settings.reader_expiry_ms = 32 * SECOND_MS;
    pull(group, "T", 0, 0);
    commit(group, "T", 0, 0);
    pass_ms(2 * MINUTE_MS);
    ck_assert_int_eq(claim_of(&rig.f, str_of(group), topic_named("T")), CLAIM_TRIAL);
}

static const char *refusal_of(const char *topic)
{
    return retention_holders(rig.m.retention, str_of(topic), &(union addr){.v4.sin_family = AF_INET}, 100);
}

START_TEST(a_trial_group_loses_its_backlog_only_to_a_full_disk)
{
    leave_trial_group("x");
    store("T", 30, 70000);
    commit("g", "T", 0, 28);
    if (_i == 0)
        turn_log_over();
    else
        run_on_full_disk(5);
    ck_assert(!refusal_of("T"));
    ck_assert(_i == 0 ? carried_count("T") == 30 : first_offset("T") > 0);
    ck_assert_uint_eq(lost("x", "T"), first_offset("T"));
    ck_assert_uint_eq(lost("g", "T"), 0);
}
END_TEST

START_TEST(a_refusal_names_the_command_that_moves_its_holder)
{
    if (_i == 0) {
        commit("g", "T", 0, 0);
    } else {
        pull("g", "T", 0, 0);
        configure_group("g", "consumeEnable:true");
    }
    store("T", 30, 70000);
    fill_disk();
    retention_now(rig.m.retention);
    run_until_proposed(CMD_TOPICS_TRIM);
    const char *refusal = refusal_of("T");
    ck_assert(refusal && strstr(refusal, "group g on topic T"));
    ck_assert_msg(strstr(refusal, _i == 0 ? "group reset" : "release"), "%s", refusal);
    ck_assert(!refusal_of("Filler") && !refusal_of(RETRY_PREFIX "g"));
    finish_deletion();
}
END_TEST

/* ---- other holders ---- */

START_TEST(what_waits_for_an_operator_is_carried_without_a_reader)
{
    const char *topic = _i == 0 ? DLQ_PREFIX "g" : TOPIC_GIVEN_UP;
    if (_i == 0)
        create_topic(topic, 1, "");
    store(topic, 2, 100);
    store("T", 2, 100);
    turn_log_over();
    expect_carried(topic, "0 1");
    expect_carried("T", "");
}
END_TEST

/* The trim of the carried topic must not keep the survey of losses from the others. */
START_TEST(losses_are_counted_in_a_deletion_that_also_carries)
{
    create_topic("Unread", 1, "");
    commit("g", "T", 0, 0);
    store("T", 2, 100);
    store("Unread", 3, 100);
    turn_log_over();
    expect_carried("T", "0 1");
    ck_assert(lost("", "Unread") == 3 && lost("g", "T") == 0);
}
END_TEST

/* ---- the size of a step ---- */

/* Each object lies behind other entries. A cut before each of them would double the entries. */
START_TEST(several_objects_are_rewritten_between_two_cuts)
{
    commit("g", "T", 0, 0);
    store("T", 12, 70000);
    run_until_deleted(begin_deletion(20));
    dl_pos_t end = begin_deletion(20);
    uint32_t objects = object_count(), cuts = 0;
    for (int quiet = 0; quiet < 4;) {
        cuts += rig.pending_count > 0 && rig.pending[0].kind == CMD_LOG_FORGET;
        quiet = rig_commit() > 0 || turn() ? 0 : quiet + 1;
    }
    ck_assert(state_log_begin(rig.f.state) >= end && objects == 12 && carried_count("T") == 12);
    ck_assert_uint_ge(cuts, objects / 4); /* Copies of a quarter of a segment make a cut due. */
    ck_assert_uint_le(cuts, objects / 2);
}
END_TEST

START_TEST(an_index_that_cannot_be_read_keeps_the_log)
{
    store_messages("T", 0, 2 * ROWS_PER_BLOCK, "");
    commit("g", "T", 0, 1);
    evict_index();
    struct checkpoint readable = rig.checkpoint;
    set_index(INDEX_FAILS);
    dl_pos_t end = begin_deletion(12);
    finish_deletion();
    ck_assert(state_log_begin(rig.f.state) < end && first_offset("T") <= 1);
    rig.checkpoint = readable;
    turn_log_over();
    ck_assert_uint_eq(carried_count("T"), 2 * ROWS_PER_BLOCK - 1);
}
END_TEST

static void replay(uint32_t kind, ProtobufCMessage *command)
{
    ck_assert_int_eq(rig_replay(kind, propose_pack(rig.f.proposals, command)), 0);
}

/* The archive takes the log up to its end, with some more messages of T. */
static void extend_archive(void)
{
    Ledgermq__Command__ArchiveProgress progress = LEDGERMQ__COMMAND__ARCHIVE_PROGRESS__INIT;
    Ledgermq__Command__ArchiveChange change = LEDGERMQ__COMMAND__ARCHIVE_CHANGE__INIT;
    Ledgermq__Command__ArchiveAppend append = LEDGERMQ__COMMAND__ARCHIVE_APPEND__INIT;
    store("Filler", 14, 70000);
    progress.origin = change.origin = state_archive(rig.f.state)->head.origin;
    progress.index = change.serial = state_applied(rig.f.state);
    progress.end = change.to = rig.log_len;
    replay(CMD_ARCHIVE_PROGRESS, &progress.base);
    change.from = state_archive(rig.f.state)->head.end;
    change.topics = (uint32_t[]){topic_named("T")->uid};
    change.bytes = (uint64_t[]){100};
    append.series = (uint64_t[]){0};
    change.n_topics = change.n_bytes = append.n_series = 1;
    append.change = &change;
    replay(CMD_ARCHIVE_APPEND, &append.base);
}

/* Half of T is carried, and half is only in the archive. A deletion is due while the entry that gives the
 * archive up waits for its commit. */
START_TEST(a_queue_begins_behind_what_went_with_the_archive)
{
    commit("g", "T", 0, 0);
    store("T", 6, 100);
    turn_log_over();
    Ledgermq__Command__ArchiveBegin first = LEDGERMQ__COMMAND__ARCHIVE_BEGIN__INIT;
    first.origin = 1;
    replay(CMD_ARCHIVE_BEGIN, &first.base);
    store("T", 6, 100);
    extend_archive();
    begin_deletion(0);
    finish_deletion();
    extend_archive();
    ck_assert(state_is_carried(topic_named("T")) && first_offset("T") == 0);

    commit("g", "T", 0, 3);
    rig.settings.archive.abandons = true;
    rig.settings.log_max_bytes = rig.settings.clean_interval_ms = 1;
    move_clock(SECOND_MS);
    for (int turns = 0; turns < 1000; turns++)
        turn();
    finish_deletion();
    ck_assert_uint_eq(state_archive(rig.f.state)->head.origin, 0);
    ck_assert_uint_eq(first_offset("T"), 12);
}
END_TEST

static bool reports_owed_bytes(void)
{
    struct bld body = bld_of(65536);
    struct jw w = jw_of(&body);
    jw_object(&w);
    retention_put_info(rig.m.retention, &w);
    static const char none[] = "\"owedBytes\":\"0\"";
    bool has_some = !memmem(body.b->data, body.b->len, none, sizeof none - 1);
    bld_drop(&body);
    return has_some;
}

START_TEST(an_operators_request_is_served_right_after_a_slow_survey)
{
    retention_now(rig.m.retention);
    move_clock(100);
    finish_deletion();
    ck_assert(!reports_owed_bytes());
    commit("g", "T", 0, 0);
    store("T", 3, 70000);
    retention_now(rig.m.retention);
    finish_deletion();
    ck_assert(reports_owed_bytes());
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
    tcase_add_test(tc, a_copy_has_the_bytes_of_its_original_after_each_rewrite);
    tcase_add_loop_test(tc, an_unreadable_object_keeps_the_log_only_while_it_is_owed, 0, 2);
    tcase_add_loop_test(tc, only_the_owed_rows_of_a_light_queue_are_carried, 0, 2);
    tcase_add_loop_test(tc, a_log_that_is_all_owed_is_copied_only_as_far_as_writes_pay_for_it, 0, 2);
    tcase_add_loop_test(tc, a_store_without_room_goes_on_when_most_is_read, 0, 2);
    tcase_add_test(tc, a_store_without_room_spends_half_a_segment_for_each_file);
    tcase_add_loop_test(tc, a_trial_group_loses_its_backlog_only_to_a_full_disk, 0, 2);
    tcase_add_loop_test(tc, a_refusal_names_the_command_that_moves_its_holder, 0, 2);
    tcase_add_loop_test(tc, what_waits_for_an_operator_is_carried_without_a_reader, 0, 2);
    tcase_add_test(tc, losses_are_counted_in_a_deletion_that_also_carries);
    tcase_add_test(tc, several_objects_are_rewritten_between_two_cuts);
    tcase_add_test(tc, an_index_that_cannot_be_read_keeps_the_log);
    tcase_add_test(tc, a_queue_begins_behind_what_went_with_the_archive);
    tcase_add_test(tc, an_operators_request_is_served_right_after_a_slow_survey);
    return run_suite(suite);
}
