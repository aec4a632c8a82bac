/* test_node_limits.c - both sides of the node's limits, in bytes, entries and milliseconds; and what it counts. */
#include "dledger/locate.h"
#include "tests/unit/dledger/scripted.h"

#define MIB (1u << 20)

struct wish {
    struct dl_waiter waiter;
    unsigned calls;
    int rc;
};

static void on_done(struct dl_waiter *w, int rc, const struct dl_entry *e, const void *result)
{
    struct wish *wish = (struct wish *)w;
    (void)e, (void)result;
    wish->calls++;
    wish->rc = rc;
}

static void start_leading(void)
{
    start_joined();
    lead();
}

/* ---- proposals ---- */

START_TEST(an_entry_may_be_as_large_as_a_record)
{
    start_leading();
    for (uint32_t over = 0; over <= 1; over++) {
        struct buf *record = buf_new(DL_RECORD_MAX + over);
        record->len = DL_RECORD_MAX + over;
        ck_assert_int_eq(dl_node_propose(node, KIND, record, NULL), over ? ERR_TOO_LARGE : 0);
    }
}
END_TEST

START_TEST(a_turn_takes_one_submit_of_entries)
{
    start_leading();
    struct buf *record = buf_new(DL_RECORD_HEAD);
    record->len = DL_RECORD_HEAD;
    uint32_t taken = 0;
    while (taken <= DL_SUBMIT_MAX && dl_node_propose(node, KIND, buf_ref(record), NULL) == 0)
        taken++;
    ck_assert_uint_eq(taken, DL_SUBMIT_MAX);
    buf_unref(record);
}
END_TEST

START_TEST(only_the_last_entry_of_a_turn_can_grow)
{
    struct wish first = {.waiter.done = on_done}, last = {.waiter.done = on_done};
    start_leading();
    ck_assert(propose(100, &first.waiter) == 0 && propose(100, &last.waiter) == 0);
    ck_assert(!dl_node_can_amend(node, &first.waiter) && dl_node_can_amend(node, &last.waiter));
    struct buf *longer = buf_new(400);
    memset(longer->data, 0, longer->cap);
    for (longer->len = 200; longer->len < 400; longer->len += 100) {
        dl_node_amend(node, &last.waiter, KIND + 1, longer);
        ck_assert_uint_eq(status().waiting_bytes, 100 + longer->len);
    }
    dl_node_amend(node, &last.waiter, KIND + 1, longer);
    buf_unref(longer);
    dl_node_turn_end(node);
    ck_assert(!dl_node_can_amend(node, &last.waiter) && status().waiting_bytes == 500);
    struct dl_entry e;
    ck_assert_int_eq(dl_store_entry(k.s, last.waiter.index, &e), 0);
    ck_assert(e.kind == KIND + 1 && e.len == 400);
    buf_unref(e.buf);
    commit_all();
    ck_assert(last.calls == 1 && last.rc == 0 && status().waiting_bytes == 0);
}
END_TEST

START_TEST(bytes_wait_until_they_are_both_applied_and_on_disk)
{
    opts.waiting_max_bytes = 1000;
    start_leading();
    ck_assert(status().waiting_bytes == 0 && dl_node_has_room(node, 5000));
    ck_assert(propose(600, NULL) == 0 && status().waiting_bytes == 600);
    dl_node_turn_end(node);
    ck_assert(propose(401, NULL) == ERR_BUSY && propose(400, NULL) == 0 && status().waiting_bytes == 1000);
    if (_i) {
        run_disk();
    } else {
        ack(2, 2);
        ack(3, 2);
        ck_assert_uint_eq(status().applied, 2);
    }
    ck_assert_uint_eq(status().waiting_bytes, 1000);
    ack(2, 2);
    run_disk();
    ck_assert_uint_eq(status().waiting_bytes, 400);
}
END_TEST

START_TEST(a_waiter_may_come_with_any_content_and_learns_its_place)
{
    struct wish wishes[3];
    memset(wishes, 0x55, sizeof wishes);
    start_leading();
    for (int i = 0; i < 3; i++) {
        wishes[i].waiter.done = on_done;
        wishes[i].calls = 0;
        ck_assert_int_eq(propose(100, &wishes[i].waiter), 0);
    }
    const struct dl_waiter *last = &wishes[2].waiter;
    ck_assert(last->index == 0 && last->term == 0 && last->bytes == 100 && status().proposals_waiting == 3);
    dl_node_forget(node, &wishes[0].waiter);
    dl_node_turn_end(node);
    ck_assert(last->index == 4 && last->term == 2 && status().proposals_waiting == 2);
    ck_assert(worker_run_one(k.flush) && k.persisted == 4); /* They are one batch. */
    dl_node_on_persisted(node, 4, 2);
    ack(2, 4);
    dl_node_forget(node, &wishes[2].waiter);
    ck_assert(wishes[0].calls == 0 && wishes[1].calls == 1 && wishes[2].calls == 1 && wishes[2].rc == 0);
    ck_assert_uint_eq(status().proposals_waiting, 0);
}
END_TEST

START_TEST(proposals_share_a_push_and_fail_in_a_transfer)
{
    struct wish wish = {.waiter.done = on_done};
    start_leading();
    const struct dl_node_counters *now = dl_node_counters(node);
    ck_assert(propose(100, NULL) == 0 && propose(200, NULL) == 0);
    commit_all();
    dl_node_turn_end(node);
    ck_assert(now->submits == 1 && status().applied == 3);
    ck_assert(now->pushes == 2 && now->cold_loads == 0 && now->tails_in_doubt == 0);

    ck_assert(propose(100, NULL) == 0 && propose(100, &wish.waiter) == 0 && dl_node_transfer(node, 2) == 0);
    dl_node_turn_end(node);
    ck_assert(now->lost == 0 && wish.calls == 1 && wish.rc == ERR_NOT_LEADER);
}
END_TEST

/* ---- pushes ---- */

START_TEST(a_push_has_one_mebibyte_unless_its_one_record_is_larger)
{
    start_leading();
    ck_assert(propose(MIB - 100, NULL) == 0 && propose(100 + (size_t)_i, NULL) == 0);
    dl_node_turn_end(node);
    ck_assert(peers[2].append.first == 2 + (dl_index_t)_i && peers[2].append.last == 3);
    ck_assert(propose(MIB + 1, NULL) == 0);
    dl_node_turn_end(node);
    ck_assert(peers[2].append.first == 4 && peers[2].append.last == 4);
}
END_TEST

START_TEST(a_push_has_a_limited_number_of_entries)
{
    start_leading();
    for (uint32_t i = 0; i <= DL_PUSH_ENTRIES_MAX; i++)
        ENSURE(propose(DL_RECORD_HEAD, NULL) == 0);
    dl_node_turn_end(node);
    ck_assert(peers[2].append.first == DL_PUSH_ENTRIES_MAX + 2 && dl_node_counters(node)->pushes == 3);
}
END_TEST

START_TEST(neighbours_in_one_buffer_are_one_slice)
{
    k.cache_bytes = _i ? 0 : MIB;
    start_joined();
    leader_commit(1, 3);
    leader_commit(1, 2);
    run_disk();
    lead();
    ack(3, 1);
    run_disk();
    ck_assert(peers[3].append.first == 2 && peers[3].append.last == 6);
    ck_assert(peers[3].append_slices == (_i ? 1 : 3) && dl_node_counters(node)->cold_loads == (uint64_t)_i);
}
END_TEST

START_TEST(entries_wait_for_a_peer_that_is_down)
{
    start_leading();
    peers[2].is_down = true;
    ck_assert_int_eq(propose(100, NULL), 0);
    dl_node_turn_end(node);
    ck_assert_uint_eq(peers[2].append.last, 1);
    peers[2].is_down = false;
    dl_node_on_up(node, 2);
    ck_assert_uint_eq(peers[2].append.last, 2);
    struct dl_peer_view view;
    dl_node_on_down(node, 2, false);
    ck_assert(dl_node_peer_view(node, 2, &view) && view.comparing && !view.caught_up);
    ck_assert(!dl_node_peer_view(node, 4, &view) && !dl_node_can_read(node));
}
END_TEST

/* _i: the entries are read for a follower, or to be applied after a start. */
START_TEST(a_failed_load_is_repeated_after_a_second)
{
    k.cache_bytes = 0;
    start_joined();
    leader_commit(1, 3);
    run_disk();
    if (_i) {
        static const uint8_t body[MIB];
        leader_append(1, KIND, body, sizeof body);
        leader_commit(1, 0);
        run_disk();
        /* This saves the commit point, so the start leaves the first segment unread. */
        dl_store_note_begin(k.s);
        run_disk();
        start_joined();
        leader_commit(1, 0);
    } else {
        lead();
        ack(3, 0);
    }
    fakedisk_fail(k.fake, FAKEDISK_READ, 1, ENOMEM, true);
    run_disk();
    fakedisk_fail(k.fake, FAKEDISK_READ, 0, 0, false);
    pass(999);
    ck_assert(dl_node_counters(node)->cold_loads == 1 && times_logged("entries cannot be read") == 1);
    pass(1);
    ck_assert_uint_eq(dl_node_counters(node)->cold_loads, 2);
    run_disk();
    ck_assert_uint_eq(_i ? status().applied : peers[3].append.last, 4);
}
END_TEST

/* Lets time pass, with a commit every 50 ms if the group moves. Returns how many loads have begun. */
static uint64_t loads_after(unsigned ms, bool group_moves)
{
    for (; ms > 0; ms--) {
        now_ms++;
        if (group_moves && now_ms % 50 == 0) {
            ENSURE(propose(DL_RECORD_HEAD, NULL) == 0);
            commit_all();
        }
        tick();
    }
    run_disk();
    return dl_node_counters(node)->cold_loads;
}

START_TEST(a_follower_gets_its_rate_while_the_group_moves)
{
    k.cache_bytes = 0;
    opts.catch_up_bytes_per_s = 1000000;
    start_leading();
    for (int i = 0; i < 4; i++)
        ck_assert_int_eq(propose(600000, NULL), 0); /* Each fills a segment, and so a load. */
    commit_all();
    ack(3, 1);
    ck_assert_uint_eq(loads_after(0, true), 1);
    ck_assert_uint_eq(loads_after(590, true), 1);
    ck_assert_uint_eq(loads_after(10, true), 2);
    ck_assert_int_eq(propose(DL_RECORD_HEAD, NULL), 0);
    commit_all();
    ck_assert_uint_eq(loads_after(100, false), 2);
    ck_assert_uint_ge(loads_after(2, false), 4);
}
END_TEST

/* ---- applying ---- */

START_TEST(a_turn_applies_four_mebibytes_and_asks_for_the_next)
{
    static const uint8_t body[MIB];
    start_joined();
    for (uint32_t i = 0; i < 4; i++)
        leader_append(1, KIND, body, MIB - DL_RECORD_HEAD - (i == 0 && _i));
    leader_commit(1, 3);
    ck_assert(status().applied == 4 + (dl_index_t)_i && status().replaying && wake_ms == now_ms);
    dl_node_turn_end(node);
    tick();
    ck_assert(status().applied == 7 && !status().replaying && wake_ms > now_ms);
}
END_TEST

static uint64_t entry_ms;

static void take_time(const struct dl_entry *)
{
    now_ms += entry_ms;
}

START_TEST(a_turn_applies_for_ten_milliseconds_and_asks_for_the_next)
{
    static const struct {
        uint64_t entry_ms;
        dl_index_t in_a_turn;
    } cases[] = {{3, 4}, {5, 2}, {9, 2}, {10, 1}, {500, 1}};
    start_joined();
    on_apply = take_time;
    entry_ms = cases[_i].entry_ms;
    leader_commit(1, 8);
    for (dl_index_t applied = cases[_i].in_a_turn; applied < 8; applied += cases[_i].in_a_turn) {
        ck_assert_uint_eq(status().applied, applied);
        ck_assert_uint_le(wake_ms, now_ms);
        dl_node_turn_end(node);
        tick();
    }
    ck_assert(status().applied == 8 && !status().replaying);
}
END_TEST

static void push_from_the_hook(const struct dl_entry *e)
{
    if (e->index == 1 || e->index == 3) {
        leader_commit(1, 1);
        leader_commit(1, 1);
        ck_assert_uint_eq(status().core.last, e->index);
    }
}

START_TEST(pushes_that_arrive_within_a_hook_are_taken_after_it_in_order)
{
    start_joined();
    on_apply = push_from_the_hook;
    leader_commit(1, 1);
    ck_assert(status().applied == 5 && dl_node_counters(node)->records_refused == 0);
}
END_TEST

/* ---- having caught up ---- */

START_TEST(a_follower_catches_up_with_a_round_of_two_seconds)
{
    start_joined();
    leader_commit(1, 2);
    pass(2000 + (uint64_t)_i);
    ck_assert(!status().caught_up);
    run_disk();
    ck_assert(status().caught_up == !_i);
}
END_TEST

START_TEST(a_follower_stays_caught_up_for_ten_seconds)
{
    start_joined();
    leader_commit(1, 2);
    run_disk();
    pass(1000);
    leader_commit(1, 1);
    pass(9000 + (uint64_t)_i);
    ck_assert(status().caught_up == !_i);
    run_disk(); /* The round has taken long, but what it brought is one second newer. */
    pass(1000 - (uint64_t)_i);
    ck_assert(status().caught_up == !_i);
    pass(1);
    ck_assert(!status().caught_up);
}
END_TEST

START_TEST(a_round_that_never_ends_is_replaced_after_ten_seconds)
{
    start_joined();
    leader_append(1, KIND, "", 0);
    leader_push(1, 100);
    run_disk();
    pass(10000);
    leader_push(1, 1);
    ck_assert(!status().caught_up);
    pass(1);
    ck_assert(status().caught_up);
}
END_TEST

START_TEST(only_a_leader_with_an_entry_of_its_term_sets_the_mark)
{
    start_joined();
    leader_append(1, KIND, "", 0);
    leader_push(2, 1);
    run_disk();
    ck_assert(!status().caught_up);
    leader_commit(2, 1);
    run_disk();
    ck_assert(status().caught_up);
    pass(10001);
    hear((struct dl_msg){DL_MSG_PUSH_REQ, 3, .term = 1, .push_req.push = DL_PUSH_COMMIT});
    ck_assert(!status().caught_up);
}
END_TEST

static bool has_caught_up(dl_peer_t peer)
{
    struct dl_peer_view view;
    return dl_node_peer_view(node, peer, &view) && view.caught_up;
}

START_TEST(a_leader_allows_its_followers_between_half_a_second_and_a_second)
{
    start_leading();
    ack(3, 0);
    ck_assert(status().caught_up && has_caught_up(2) && !has_caught_up(3));
    for (dl_index_t last = 1; last < 10; last++) {
        ack(3, last);
        pass(130);
        ck_assert_int_eq(propose(100, NULL), 0);
        commit_all();
        pass(499);
        ck_assert(has_caught_up(3));
        pass(601);
        ck_assert(!has_caught_up(3) && has_caught_up(2));
    }
    peers[2].answers = false;
    pass(10000);
    ck_assert(!status().serving && status().caught_up);
    pass(2500);
    ck_assert(!status().caught_up);
}
END_TEST

/* ---- finding an entry by its position ---- */

static void on_located(void *arg, const struct record_head *head)
{
    *(dl_index_t *)arg = head ? head->index : 0;
}

/* Returns 0 for none. */
static dl_index_t locate(dl_pos_t pos, dl_index_t last)
{
    dl_index_t found = DL_INDEX_UNKNOWN;
    dl_locate(k.s, pos, last, on_located, &found);
    unsigned loads = 0;
    while (worker_run_one(k.read))
        loads++;
    ck_assert_uint_le(loads, 6);
    return found;
}

START_TEST(each_position_leads_to_its_entry)
{
    k.cache_bytes = 0;
    k.segment_bytes = 64 * 1024;
    start_leading();
    for (int i = 0; i < 40; i++)
        ck_assert_int_eq(propose(5000, NULL), 0);
    commit_all();
    for (dl_index_t index = 2; index <= 41; index++) {
        dl_pos_t pos = DL_RECORD_HEAD + (index - 2) * 5000;
        ck_assert(locate(pos - 1, 41) == index - 1 && locate(pos, 41) == index &&
                  locate(pos, index - 1) == 0);
    }
    ck_assert(locate(1000000, 41) == 0 && locate(1000000, 50) == 0);
    fakedisk_fail(k.fake, FAKEDISK_READ, 1, ENOMEM, false);
    ck_assert_uint_eq(locate(0, 41), 0);
    dl_node_trim(node, 20);
    run_disk();
    ck_assert(locate(0, 41) == 0 && status().core.begin == 14);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("node limits");
    TCase *t = add_case(suite, "limits", scripted_setup, scripted_teardown);
    tcase_add_test(t, an_entry_may_be_as_large_as_a_record);
    tcase_add_test(t, a_turn_takes_one_submit_of_entries);
    tcase_add_test(t, only_the_last_entry_of_a_turn_can_grow);
    tcase_add_loop_test(t, bytes_wait_until_they_are_both_applied_and_on_disk, 0, 2);
    tcase_add_test(t, a_waiter_may_come_with_any_content_and_learns_its_place);
    tcase_add_test(t, proposals_share_a_push_and_fail_in_a_transfer);
    tcase_add_loop_test(t, a_push_has_one_mebibyte_unless_its_one_record_is_larger, 0, 2);
    tcase_add_test(t, a_push_has_a_limited_number_of_entries);
    tcase_add_loop_test(t, neighbours_in_one_buffer_are_one_slice, 0, 2);
    tcase_add_test(t, entries_wait_for_a_peer_that_is_down);
    tcase_add_loop_test(t, a_failed_load_is_repeated_after_a_second, 0, 2);
    tcase_add_test(t, a_follower_gets_its_rate_while_the_group_moves);
    tcase_add_loop_test(t, a_turn_applies_four_mebibytes_and_asks_for_the_next, 0, 2);
    tcase_add_loop_test(t, a_turn_applies_for_ten_milliseconds_and_asks_for_the_next, 0, 5);
    tcase_add_test(t, pushes_that_arrive_within_a_hook_are_taken_after_it_in_order);
    tcase_add_loop_test(t, a_follower_catches_up_with_a_round_of_two_seconds, 0, 2);
    tcase_add_loop_test(t, a_follower_stays_caught_up_for_ten_seconds, 0, 2);
    tcase_add_test(t, a_round_that_never_ends_is_replaced_after_ten_seconds);
    tcase_add_test(t, only_a_leader_with_an_entry_of_its_term_sets_the_mark);
    tcase_add_test(t, a_leader_allows_its_followers_between_half_a_second_and_a_second);
    tcase_add_test(t, each_position_leads_to_its_entry);
    return run_suite(suite);
}
