/*
 * test_retention.c - how much of the log the leader wants to forget, and what every replica does about it. In the rig
 * each entry is a segment.
 */
#include <time.h>

#include "broker/front/level.h"
#include "broker/front/retention.h"
#include "proto/command.pb-c.h"
#include "tests/unit/front/rig.h"

#define HOUR_MS 3600000u
#define ALWAYS  "0;1;2;3;4;5;6;7;8;9;10;11;12;13;14;15;16;17;18;19;20;21;22;23"

static uint64_t now_ms;

/* Messages of T that are 200, 100, 50 and 1 hours old. */
static const uint64_t ages[] = {200, 100, 50, 1};
static dl_pos_t places[4];

/* What is needed is known to 64 KiB only (broker/state/needed.c), so messages are longer here. */
static void store(uint64_t age_hours)
{
    static const char body[70000];
    rig_store_body("T", 0, now_ms - age_hours * HOUR_MS, (struct str){body, sizeof body});
}

/* Chooses the time zone in which it is 12:30 now. So no test meets the turn of an hour, or the default deleteWhen. */
static void make_it_half_past_noon(void)
{
    const uint32_t day_s = 24 * 3600, wanted_s = 12 * 3600 + 1800;
    uint32_t east_s = (day_s + wanted_s - (uint32_t)(clock_wall_ms() / 1000 % day_s)) % day_s;
    char zone[32];
    snprintf(zone, sizeof zone, "RIG-%u:%02u:%02u", east_s / 3600, east_s / 60 % 60, east_s % 60);
    ck_assert_int_eq(setenv("TZ", zone, 1), 0);
    tzset();
}

static void begin(void)
{
    make_it_half_past_noon();
    rig_begin();
    rig.members_level = LEVEL_NEWEST;
    level_look(&rig.f);
    rig.members = (struct dl_members){.count = 2, .id = {SELF, OTHER}, .voter = {true, true}};
    rig.match = UINT64_MAX - 1;
    rig.other_up = true;
    rig.settings.reserved_hours = 72;
    rig.settings.disk_clean_percent = rig.settings.disk_force_percent = 100;
    rig.settings.log_max_bytes = 0;
    rig.space = (struct dl_space){.used = 50, .available = 50, .room = true};
    rig_settle();
    rig_ask(500, UPDATE_AND_CREATE_TOPIC, "topic", "T", "readQueueNums", "4", "writeQueueNums", "4", "perm",
            "6");
    rig_settle();
    now_ms = clock_wall_ms();
    for (int i = 0; i < 4; i++) {
        places[i] = rig.log_len;
        store(ages[i]);
    }
    store(0);
}

/* The entry is proposed and applied: from where on the log is kept. */
static dl_pos_t look(void)
{
    retention_now(rig.f.retention);
    rig_settle();
    return state_log_begin(rig.f.state);
}

static bool is_at(dl_pos_t at, int message)
{
    return message < 0 ? at == 0 : at >= places[message] && at < places[message] + DL_RECORD_HEAD + 1;
}

static bool begins_at(int message)
{
    return is_at(look(), message);
}

START_TEST(by_age)
{
    rig.settings.reserved_hours = 300;
    ck_assert(begins_at(-1));
    rig.settings.reserved_hours = 72;
    ck_assert(begins_at(1)); /* the one that is 100 hours old is a mark: what lies before it is older */
    rig.settings.reserved_hours = 49;
    ck_assert(begins_at(2));
    rig.settings.reserved_hours = 300; /* what is gone does not come back */
    ck_assert(begins_at(2));
}
END_TEST

static const struct {
    const char *delete_when;
    uint64_t used_percent;
    bool forgets;
} occasions[] = {
    {"11;13", 70, false}, {"04;12", 70, true}, {"11;13", 74, false}, {"11;13", 75, true}, {"11;13", 78, true},
};

/* Nobody calls retention_now(): old messages go in the hours of deleteWhen, or when the disk is 75 % full. */
START_TEST(by_the_timer)
{
    struct err err;
    uint64_t used = occasions[_i].used_percent;
    ck_assert_int_eq(conf_set(&rig.conf, "test", STR("deleteWhen"), str_of(occasions[_i].delete_when), &err),
                     0);
    rig.settings.disk_clean_percent = 75;
    rig.settings.clean_interval_ms = 100;
    rig.space = (struct dl_space){.used = used, .available = 100 - used, .room = true};
    /* The log is one byte too long. That byte goes at any hour, and shows that the leader has decided. */
    rig.settings.log_max_bytes = (int64_t)rig.log_len - 1;
    rig_settle_until(state_log_begin(rig.f.state) > 0);
    if (occasions[_i].forgets)
        ck_assert(is_at(state_log_begin(rig.f.state), 1));
    else
        ck_assert_uint_lt(state_log_begin(rig.f.state), places[0]);
}
END_TEST

START_TEST(by_size)
{
    rig.settings.reserved_hours = 1000;
    rig.settings.log_max_bytes = (int64_t)(rig.log_len - places[2]);
    dl_pos_t at = look();
    ck_assert_uint_eq(at, places[2]);
    rig.settings.log_max_bytes = (int64_t)rig.log_len;
    ck_assert_uint_eq(look(), at);
}
END_TEST

/* Segment after segment goes, however young: better than to take no messages. */
START_TEST(by_force)
{
    rig.settings.reserved_hours = 1000;
    rig.settings.segment_bytes = 30000;
    rig.settings.disk_force_percent = 85;
    ck_assert_uint_eq(look(), 0);
    rig.space = (struct dl_space){.used = 85, .available = 15, .room = true};
    rig.settings.clean_forcibly = false;
    ck_assert_uint_eq(look(), 0);
    rig.settings.clean_forcibly = true;
    ck_assert_uint_eq(look(), 30000);
    dl_pos_t at = look();
    ck_assert(at >= 60000 && at < 61000);
    /* However fast producers are, the disk does not get fuller. */
    store(0);
    store(0);
    ck_assert_uint_ge(look(), at + 30000 + 2 * 70000);
}
END_TEST

/* The disk is full of something else. The file that is being written would stay, so its messages stay, too. */
START_TEST(force_stops_at_the_newest_segment)
{
    rig.settings.reserved_hours = 1000;
    rig.settings.segment_bytes = 1 << 30;
    rig.settings.disk_force_percent = 85;
    rig.space = (struct dl_space){.used = 99, .available = 1, .room = true};
    dl_pos_t newest = rig.entry_at[rig.index];
    ck_assert_uint_eq(look(), newest);
}
END_TEST

/* Nobody knows yet how much the other replica has; it has not all; it has caught up. */
START_TEST(what_another_replica_needs_stays)
{
    rig.match = 0;
    ck_assert_uint_eq(look(), 0);
    rig.match = 2;
    dl_pos_t at = look();
    ck_assert_uint_eq(at, rig.entry_at[3]);
    rig.match = rig.index;
    ck_assert(begins_at(1));
}
END_TEST

/* The other one's disk is empty. While the log is whole that can be mended; later the log does not wait for it. */
START_TEST(an_empty_replica)
{
    rig.match = 0;
    rig.blank = true;
    rig.trimmed = 1;
    ck_assert_uint_eq(look(), 0);
    rig.trimmed = 2;
    rig.blank = false; /* a leader that has just begun: perhaps it is not empty */
    ck_assert_uint_eq(look(), 0);
    rig.blank = true;
    ck_assert(begins_at(1));
}
END_TEST

/* It will fetch a snapshot. */
START_TEST(a_replica_that_is_away_is_not_waited_for)
{
    rig.other_up = false;
    rig.match = 2;
    ck_assert(begins_at(1));
}
END_TEST

/* The others have it and this replica's own disk hangs: if it ends now, it will have to catch up as well. */
START_TEST(what_the_leader_itself_needs_stays)
{
    rig.not_on_disk = rig.index - 2;
    ck_assert_uint_eq(look(), rig.entry_at[3]);
    rig.not_on_disk = 0;
    ck_assert(begins_at(1));
}
END_TEST

/* A message waits there for its time: it is moved first, and then the log may go. */
START_TEST(what_waits_is_moved_first)
{
    rig.settings.reserved_hours = 1000;
    rig_ask(1, SEND_MESSAGE,
            SEND_FIELDS("T", "1",
                        "TIMER_DELAY_SEC\1"
                        "1000\2"));
    rig_settle();
    rig_expect(1, RC_SUCCESS);
    for (int i = 0; i < 5; i++)
        store(0);
    dl_pos_t waits = state_needed_from(rig.f.state);
    rig.settings.log_max_bytes = 150000;
    ck_assert_uint_le(look(), waits);
    rig_settle_until(look() > waits);
    ck_assert_uint_eq(state_agenda_count(rig.f.state), 1);
    ck_assert_uint_ge(state_needed_from(rig.f.state), state_log_begin(rig.f.state));
}
END_TEST

/* Files go only when the checkpoint has what was in them: a start would need them. */
START_TEST(segments_go_after_the_checkpoint)
{
    rig.trimmed = 1;
    state_flush(rig.f.state, NULL, NULL);
    rig_settle();
    dl_index_t checkpointed = state_checkpointed(rig.f.state);
    for (int i = 0; i < 5; i++)
        store(0);
    rig.settings.log_max_bytes = 150000;
    dl_index_t wanted = dl_store_first_at(NULL, look());
    ck_assert_uint_lt(checkpointed, wanted);
    rig_settle_until(rig.trimmed == checkpointed); /* dl_node_trim looks */
    state_flush(rig.f.state, NULL, NULL);
    rig_settle_until(rig.trimmed == wanted);
}
END_TEST

START_TEST(hours)
{
    uint32_t bits;
    ck_assert_int_eq(retention_hours_read(STR("04"), &bits), 0);
    ck_assert_uint_eq(bits, 1u << 4);
    ck_assert_int_eq(retention_hours_read(STR("4;16;23"), &bits), 0);
    ck_assert_uint_eq(bits, 1u << 4 | 1u << 16 | 1u << 23);
    ck_assert_int_eq(retention_hours_read(STR(ALWAYS), &bits), 0);
    ck_assert_uint_eq(bits, (1u << 24) - 1);
    static const char *const wrong[] = {"", ";", "24", "-1", "4;x", "4;;5", "04:00"};
    for (size_t i = 0; i < sizeof wrong / sizeof wrong[0]; i++)
        ck_assert_msg(retention_hours_read(str_of(wrong[i]), &bits) == ERR_INVALID, "%s", wrong[i]);
}
END_TEST

int main(void)
{
    Suite *s = suite_create("retention");
    TCase *t = tcase_create("retention");
    tcase_add_checked_fixture(t, begin, rig_end);
    tcase_set_timeout(t, 60);
    tcase_add_test(t, by_age);
    tcase_add_loop_test(t, by_the_timer, 0, sizeof occasions / sizeof occasions[0]);
    tcase_add_test(t, by_size);
    tcase_add_test(t, by_force);
    tcase_add_test(t, force_stops_at_the_newest_segment);
    tcase_add_test(t, what_another_replica_needs_stays);
    tcase_add_test(t, a_replica_that_is_away_is_not_waited_for);
    tcase_add_test(t, an_empty_replica);
    tcase_add_test(t, what_the_leader_itself_needs_stays);
    tcase_add_test(t, what_waits_is_moved_first);
    tcase_add_test(t, segments_go_after_the_checkpoint);
    tcase_add_test(t, hours);
    suite_add_tcase(s, t);
    return rig_main(s);
}
