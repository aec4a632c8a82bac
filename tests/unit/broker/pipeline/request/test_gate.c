/*
 * Where requests are handled: here, relayed, parked, given up; and what proposals come to.
 */
#define RIG_MODULES MODULE_send_handlers, MODULE_consume_handlers
#include "common/protocol/send_header.h"
#include "tests/unit/broker/process/rig.h"

START_TEST(serves_and_answers_after_commit)
{
    rig_ask(1, SEND_MESSAGE, SEND_FIELDS("T", "0", ""));
    ck_assert(!rig_answered(1));
    rig_settle();
    rig_expect(1, RC_SUCCESS);
    ck_assert_int_eq(rig_number(1, "queueOffset"), 0);
    ck_assert_uint_eq(remoting_str(rig_answer(1), "msgId").len, MESSAGE_ID_CHARS);
    ck_assert(remoting_has(rig_answer(1), "MSG_REGION"));
}
END_TEST

START_TEST(unknown_code_is_3)
{
    rig_ask(1, 999, "a", "b");
    rig_expect(1, RC_NOT_SUPPORTED);
    const int32_t explained[] = {301, 354, 902, 200056};
    for (int32_t i = 0; i < 4; i++) {
        rig_ask(2 + i, explained[i], "a", "b");
        rig_expect(2 + i, RC_NOT_SUPPORTED);
        ck_assert_ptr_nonnull(memmem(rig.cmd.remark.p, rig.cmd.remark.len, "there ", 6));
    }
}
END_TEST

START_TEST(parks_without_a_leader_and_goes_on_with_one)
{
    rig_role(false, DL_NOBODY);
    rig_ask(1, SEND_MESSAGE, SEND_FIELDS("T", "0", ""));
    rig_ask(2, GET_MAX_OFFSET, "topic", "T", "queueId", "0");
    ck_assert(!rig_answered(1) && !rig_answered(2));
    ck_assert_uint_eq(gate_unanswered(rig.f.gate), 2);
    rig_role(true, SELF);
    rig_settle();
    rig_expect(1, RC_SUCCESS);
    rig_expect(2, RC_SUCCESS);
    ck_assert_uint_eq(gate_unanswered(rig.f.gate), 0);
}
END_TEST

START_TEST(parks_while_the_lease_is_lost)
{
    rig.lease = false;
    rig_ask(1, GET_MAX_OFFSET, "topic", "T", "queueId", "0");
    loop_turn(rig.f.loop, 0);
    ck_assert(!rig_answered(1));
    rig.lease = true;
    rig_until(rig_answered(1));
    rig_expect(1, RC_SUCCESS);
}
END_TEST

/* The process is stopped for a moment while the handler runs: it starts over, although its frame was never kept. */
START_TEST(the_lease_runs_out_within_a_handler)
{
    rig_ask(500, SEND_MESSAGE, SEND_FIELDS("T", "0", ""));
    rig_settle();
    rig_ask(501, PULL_MESSAGE, PULL_FIELDS("T", "0", "0", "4", "*")); /* makes the group */
    rig_settle();
    rig.lease_looks = 1;
    if (_i == 0)
        rig_ask(1, PULL_MESSAGE, PULL_FIELDS("T", "0", "0", "4", "*"));
    else
        rig_ask(1, VIEW_MESSAGE_BY_ID, "offset", "0");
    ck_assert(!rig.lease && !rig_answered(1));
    ck_assert_uint_eq(gate_unanswered(rig.f.gate), 1);
    rig.lease = true;
    rig_until(rig_answered(1));
    rig_expect(1, _i == 0 ? RC_SUCCESS : RC_SYSTEM_ERROR); /* no message is at position 0 */
}
END_TEST

/* Its successor may have created the topic, or have given it more queues. */
START_TEST(a_leader_without_a_lease_does_not_say_that_something_is_missing)
{
    rig_ask(500, SEND_MESSAGE, SEND_FIELDS("T", "0", ""));
    rig_settle();
    rig.settings.auto_create_topic = false;
    for (int32_t opaque = 1; opaque <= 2; opaque++) {
        rig.lease = opaque == 1;
        rig_ask(opaque, SEND_MESSAGE, SEND_FIELDS(_i == 0 ? "Absent" : "T", "99", ""));
        rig_settle();
    }
    rig_expect(1, _i == 0 ? RC_TOPIC_NOT_EXIST : RC_INVALID_PARAMETER);
    rig_expect(2, RC_SERVICE_NOT_AVAILABLE);
}
END_TEST

START_TEST(writes_wait_for_the_end_of_a_hand_over)
{
    rig.transferring = true;
    rig_ask(1, SEND_MESSAGE, SEND_FIELDS("T", "0", ""));
    rig_settle();
    ck_assert(!rig_answered(1));
    rig.transferring = false;
    rig_until(rig.pending_count > 0);
    rig_settle();
    rig_expect(1, RC_SUCCESS);
}
END_TEST

START_TEST(gives_up_at_the_deadline_with_14)
{
    rig.settings.park_send_ms = 1;
    rig.settings.park_read_ms = 1;
    rig_role(false, DL_NOBODY);
    rig_ask(1, SEND_MESSAGE, SEND_FIELDS("T", "0", ""));
    rig_ask(2, GET_MAX_OFFSET, "topic", "T", "queueId", "0");
    rig_until(rig_answered(1) && rig_answered(2));
    rig_expect(1, RC_SERVICE_NOT_AVAILABLE);
    rig_expect(2, RC_SERVICE_NOT_AVAILABLE);
    /* A new group that cannot begin yet says for whom it waits. */
    gate_set_missing(rig.f.gate, "replicas n3 and n4");
    rig_ask(3, GET_MAX_OFFSET, "topic", "T", "queueId", "0");
    rig_until(rig_answered(3));
    rig_expect(3, RC_SERVICE_NOT_AVAILABLE);
    struct str remark = rig_answer(3)->remark;
    ck_assert(memmem(remark.p, remark.len, "n3 and n4", 9));
}
END_TEST

START_TEST(parked_bytes_are_bounded)
{
    rig.settings.park_max_bytes = 100;
    rig_role(false, DL_NOBODY);
    rig_ask(1, SEND_MESSAGE, SEND_FIELDS("T", "0", ""));
    rig_expect(1, RC_SYSTEM_BUSY);
}
END_TEST

START_TEST(forwarded_bytes_are_bounded)
{
    rig.settings.waiting_max_bytes = 1;
    rig.other_up = true;
    rig_role(false, OTHER);
    rig_ask(1, SEND_MESSAGE, SEND_FIELDS("T", "0", ""));
    rig_ask(2, SEND_MESSAGE, SEND_FIELDS("T", "0", ""));
    ck_assert_uint_eq(rig.relay_count, 1);
    rig_ask(3, GET_MAX_OFFSET, "topic", "T", "queueId", "0"); /* Reads do not wait. */
    ck_assert_uint_eq(rig.relay_count, 2);
    rig_relay_ends_at(0, 0);
    rig_until(rig.relay_count == 2);
    ck_assert(!rig_answered(2));
}
END_TEST

/* Small requests take more memory than their bytes: their records count as well. */
START_TEST(records_of_small_requests_count)
{
    const size_t most = 100000;
    rig.settings.park_max_bytes = (int64_t)most;
    rig_role(false, DL_NOBODY);
    for (int i = 0; i < 400; i++)
        rig_ask(i, GET_MAX_OFFSET, "topic", "T", "queueId", "0");
    ck_assert_uint_gt(gate_unanswered(rig.f.gate), 0);
    ck_assert_uint_le(gate_unanswered(rig.f.gate) * sizeof(struct pending), most);
}
END_TEST

/* What is on its way into the log, and pulls that are held, leave parkMaxBytes to those that wait. */
START_TEST(only_who_waits_takes_room)
{
    rig_ask(500, SEND_MESSAGE, SEND_FIELDS("T", "0", ""));
    rig_settle();
    rig_ask(501, PULL_MESSAGE, PULL_FIELDS("T", "0", "1", "4", "*")); /* makes the group */
    rig_settle();
    rig.settings.park_max_bytes = 4000;
    for (int i = 0; i < 50; i++) {
        rig_ask(i, PULL_MESSAGE, PULL_FIELDS("T", "0", "1", "6", "*"));
        rig_ask(50 + i, SEND_MESSAGE, SEND_FIELDS("T", "1", ""));
    }
    ck_assert_uint_eq(hold_count(rig.m.hold), 50);
    ck_assert_uint_eq(rig.pending_count, 50);
    int refused = 0;
    for (int i = 100; i < 150; i++) {
        char topic[8];
        snprintf(topic, sizeof topic, "New%d", i);
        rig.conn_id = (uint64_t)i;
        rig_ask(i, SEND_MESSAGE, SEND_FIELDS(topic, "0", "")); /* waits until its topic is made */
        refused += rig_answered(i);
    }
    ck_assert(!rig_answered(100) && refused > 0);
    rig_expect(149, RC_SYSTEM_BUSY);
    rig_settle();
    rig_expect(100, RC_SUCCESS);
    ck_assert(!gate_is_full(rig.f.gate, 4000)); /* all have given it back */
}
END_TEST

/* Many that waited go in pieces, and a request that comes between two of them does not overtake. */
START_TEST(parked_go_in_pieces_and_in_order)
{
    enum { PARKED = 700 };
    rig_ask(1, SEND_MESSAGE, SEND_FIELDS("T", "0", ""));
    rig_settle();
    rig_role(false, DL_NOBODY);
    for (int i = 0; i < PARKED; i++)
        rig_ask_oneway(SEND_MESSAGE, SEND_FIELDS("T", "0", ""), NULL);
    rig_role(true, SELF);
    rig_until(rig.pending_count > 0);
    ck_assert_uint_lt(rig.pending_count, PARKED);
    rig_ask(2, SEND_MESSAGE, SEND_FIELDS("T", "0", ""));
    rig_settle();
    rig_expect(2, RC_SUCCESS);
    ck_assert_int_eq(rig_number(2, "queueOffset"), 1 + PARKED);
}
END_TEST

/* Half of them have been tried in vain when there is a leader again: they do not wait for the next look. */
START_TEST(news_between_two_pieces_are_for_all)
{
    enum { PARKED = 600 };
    rig_role(false, DL_NOBODY);
    for (int i = 0; i < PARKED; i++)
        rig_ask(1, GET_MAX_OFFSET, "topic", "T", "queueId", "0");
    rig_role(false, DL_NOBODY);
    loop_turn(rig.f.loop, 0);
    rig_role(true, SELF);
    for (int turns = 0; turns < 4; turns++)
        loop_turn(rig.f.loop, 0);
    ck_assert_uint_eq(rig.answer_count[1], PARKED);
}
END_TEST

/* Also what comes back while the others are still being sent. */
START_TEST(many_are_relayed_in_pieces)
{
    enum { PARKED = 600 };
    rig_role(false, DL_NOBODY);
    for (int i = 0; i < PARKED; i++)
        rig_ask(1, GET_MAX_OFFSET, "topic", "T", "queueId", "0");
    rig.other_up = true;
    rig_role(false, OTHER);
    rig_until(rig.relay_count > 0);
    ck_assert_uint_lt(rig.relay_count, PARKED);
    rig_relay_ends(ERR_BUSY, NULL, 0);
    rig_until(rig.relay_count == PARKED);
}
END_TEST

/* The transport takes no more for now: the request waits for room, although it is a write and the leader is known. */
START_TEST(relays_that_are_not_taken_are_tried_again)
{
    rig.other_up = true;
    rig.relay_refuse = ERR_BUSY;
    rig_role(false, OTHER);
    rig_ask(1, SEND_MESSAGE, SEND_FIELDS("T", "0", ""));
    ck_assert(!rig_answered(1));
    ck_assert_uint_eq(gate_unanswered(rig.f.gate), 1);
    rig.relay_refuse = 0;
    rig_until(rig.relay_count == 1);
    rig_relay_ends(ERR_TIMEOUT, NULL, 0);
    rig_expect(1, RC_SERVICE_NOT_AVAILABLE);
    struct str remark = rig_answer(1)->remark;
    ck_assert(memmem(remark.p, remark.len, "the leader is n1", 16)); /* for whom operators look next */
    ck_assert_uint_eq(gate_unanswered(rig.f.gate), 0);
}
END_TEST

START_TEST(relays_to_the_leader_and_back)
{
    struct remoting_out out;
    struct buf *frame;
    rig.other_up = true;
    rig_role(false, OTHER);
    rig_ask(7, SEND_MESSAGE, SEND_FIELDS("T", "0", ""));
    ck_assert_uint_eq(rig.relay_count, 1);
    remoting_request(&out, REMOTING_JSON, RC_SUCCESS, 7, false);
    out.flag = REMOTING_FLAG_RESPONSE;
    ck_assert_int_eq(remoting_encode(&out, NULL, 0, &frame), 0);
    rig_relay_ends(0, (const char *)frame->data, frame->len);
    buf_unref(frame);
    rig_expect(7, RC_SUCCESS);
}
END_TEST

/* A consumer still asks the replica that led before, and that one ends: the pull does not wait for the leader. */
START_TEST(pulls_that_the_leader_holds_end_with_this_process)
{
    rig.other_up = true;
    rig_role(false, OTHER);
    rig_ask(1, PULL_MESSAGE, PULL_FIELDS("T", "0", "0", "4", "*"));
    rig_ask(2, PULL_MESSAGE, PULL_FIELDS("T", "0", "0", "4", "*"));
    rig_ask(3, SEND_MESSAGE, SEND_FIELDS("T", "0", ""));
    rig_ask(4, PULL_MESSAGE, PULL_FIELDS("T", "0", "0", "4", "*"));
    ck_assert_uint_eq(rig.relay_count, 4);
    rig_relay_ends_at(0, ERR_TOO_LARGE);
    rig_expect(1, RC_SYSTEM_ERROR);
    gate_end_pulls(rig.f.gate);
    rig_expect(1, RC_SYSTEM_ERROR); /* not once more */
    rig_expect(2, RC_SERVICE_NOT_AVAILABLE);
    ck_assert(!rig_answered(3));
    rig_relay_ends_at(0, ERR_CLOSED); /* too late: nothing more goes to the client */
    rig_expect(2, RC_SERVICE_NOT_AVAILABLE);
    rig_relay_ends(0, "an answer", 9);
    rig_expect(4, RC_SERVICE_NOT_AVAILABLE);
}
END_TEST

struct ending {
    int err;
    int32_t read_code, write_code; /* -1: waits on */
};
static const struct ending endings[] = {
    {ERR_NOT_LEADER, -1, -1},
    {ERR_BUSY, -1, RC_SERVICE_NOT_AVAILABLE}, /* no room for the answer: it may have been stored */
    {ERR_CLOSED, -1, RC_SERVICE_NOT_AVAILABLE},
    {ERR_TIMEOUT, -1, RC_SERVICE_NOT_AVAILABLE},
    {ERR_TOO_LARGE, RC_SYSTEM_ERROR, RC_SYSTEM_ERROR}, /* the answer is */
};

START_TEST(what_a_failed_relay_means)
{
    const struct ending *e = &endings[_i];
    rig.other_up = true;
    rig_role(false, OTHER);
    rig_ask(1, GET_MAX_OFFSET, "topic", "T", "queueId", "0");
    rig.other_up = false;
    rig_relay_ends(e->err, NULL, 0);
    rig.other_up = true;
    rig_ask(2, SEND_MESSAGE, SEND_FIELDS("T", "0", ""));
    if (rig.relay_count > 1) { /* the parked one went again */
        struct relay r = rig.relays[0];
        buf_unref(r.frame);
        r.fn(r.arg, ERR_CLOSED, NULL, 0);
        rig.relays[0] = rig.relays[--rig.relay_count];
    }
    rig.other_up = false;
    rig_relay_ends(e->err, NULL, 0);
    if (e->read_code < 0)
        ck_assert(!rig_answered(1));
    else
        rig_expect(1, e->read_code);
    if (e->write_code < 0)
        ck_assert(!rig_answered(2));
    else
        rig_expect(2, e->write_code);
}
END_TEST

START_TEST(one_hop_only)
{
    rig.other_up = true;
    rig_role(false, OTHER);
    rig_ask_relayed(3, false, GET_MAX_OFFSET, "topic", "T", "queueId", "0", NULL);
    ck_assert_int_eq(rig.ticket_err[3], ERR_NOT_LEADER);
    ck_assert_uint_eq(rig.ticket_replies[3], 1);
    ck_assert_uint_eq(rig.relay_count, 0);
}
END_TEST

/* The other replica is told at once, and its client need not wait. */
START_TEST(relayed_nonsense_goes_back)
{
    struct dl_relay relay = {.term = gate_role(rig.f.gate)->term, .left_ms = 2500, .frame = STR("nonsense")};
    gate_on_relay(rig.f.gate, OTHER, 3, &relay);
    ck_assert_int_eq(rig.ticket_err[3], ERR_MALFORMED);
    ck_assert_uint_eq(rig.ticket_replies[3], 1);
}
END_TEST

START_TEST(relayed_here_is_answered_once)
{
    rig_ask_relayed(4, false, SEND_MESSAGE, SEND_FIELDS("T", "0", ""), NULL);
    ck_assert_uint_eq(rig.ticket_replies[4], 0);
    rig_settle();
    ck_assert_int_eq(rig.ticket_err[4], 0);
    ck_assert_uint_eq(rig.ticket_replies[4], 1);
    rig_ask_relayed(5, true, SEND_MESSAGE, SEND_FIELDS("T", "0", ""), NULL);
    ck_assert_uint_eq(rig.ticket_replies[5], 0);
    rig_settle();
    /* One-way: its client gets nothing, the replica between us is told. */
    ck_assert_int_eq(rig.ticket_err[5], 0);
    ck_assert_uint_eq(rig.ticket_replies[5], 1);
}
END_TEST

/* What was relayed to us and surely is not stored goes back to the replica that sent it. */
START_TEST(relayed_here_and_lost_goes_back)
{
    bool oneway = _i;
    rig_ask_relayed(4, false, SEND_MESSAGE, SEND_FIELDS("SELF", "0", ""), NULL); /* makes the topic */
    rig_settle();
    rig_ask_relayed(5, oneway, SEND_MESSAGE, SEND_FIELDS("SELF", "0", ""), NULL);
    ck_assert_uint_eq(rig.pending_count, 1);
    rig_role(false, DL_NOBODY);
    rig_lose(ERR_LOST);
    rig_until(rig.ticket_replies[5] == 1);
    ck_assert_int_eq(rig.ticket_err[5], ERR_NOT_LEADER);
    ck_assert_uint_eq(gate_unanswered(rig.f.gate), 0);
}
END_TEST

/* ---- order: pipelined sends of one connection ---- */

/* What the other replica has been sent and not answered, oldest first: opaques as text. */
static const char *relayed(void)
{
    static char text[256];
    size_t len = 0;
    text[0] = '\0';
    for (uint32_t i = 0; i < rig.relay_count; i++) {
        struct remoting_cmd cmd = {0};
        struct err err;
        ck_assert_int_eq(remoting_decode(rig.relays[i].frame->data, rig.relays[i].frame->len, &cmd, &err), 0);
        len += (size_t)snprintf(text + len, sizeof text - len, "%d ", cmd.opaque);
        remoting_release(&cmd);
    }
    return text;
}

/* Queue offsets in the answers to requests from..to ascend by one. */
static void expect_in_order(int32_t from, int32_t to)
{
    for (int32_t i = from; i <= to; i++) {
        rig_expect(i, RC_SUCCESS);
        ck_assert_int_eq(rig_number(i, "queueOffset"), rig_number(from, "queueOffset") + i - from);
    }
}

/* The leader changes between them: the first was proposed here and is lost, the next must not go before it. */
START_TEST(undecided_sends_are_not_overtaken)
{
    rig_ask(1, SEND_MESSAGE, SEND_FIELDS("SELF", "0", ""));
    rig_settle();
    rig.other_up = true;
    rig_ask(2, SEND_MESSAGE, SEND_FIELDS("SELF", "0", ""));
    rig_ask(3, SEND_MESSAGE, SEND_FIELDS("SELF", "0", ""));
    rig_role(false, OTHER);
    rig_ask(4, SEND_MESSAGE, SEND_FIELDS("SELF", "0", ""));
    loop_turn(rig.f.loop, 0);
    ck_assert_str_eq(relayed(), "");
    rig_lose(ERR_LOST);
    rig_until(rig.relay_count == 3);
    ck_assert_str_eq(relayed(), "2 3 4 ");
}
END_TEST

/* The connection to the new leader comes up between them. */
START_TEST(waiting_sends_are_not_overtaken)
{
    rig_role(false, OTHER);
    rig_ask(2, SEND_MESSAGE, SEND_FIELDS("SELF", "0", ""));
    rig.other_up = true;
    rig_ask(3, SEND_MESSAGE, SEND_FIELDS("SELF", "0", ""));
    rig_until(rig.relay_count == 2);
    ck_assert_str_eq(relayed(), "2 3 ");
}
END_TEST

/* The way to the leader is full for a moment (it does not read: a long turn, a stopped process). */
START_TEST(a_full_way_changes_no_order)
{
    rig.other_up = true;
    rig_role(false, OTHER);
    rig_ask(2, SEND_MESSAGE, SEND_FIELDS("SELF", "0", ""));
    rig.relay_refuse = ERR_BUSY;
    rig_ask(3, SEND_MESSAGE, SEND_FIELDS("SELF", "0", ""));
    rig.relay_refuse = 0;
    rig_ask(4, SEND_MESSAGE, SEND_FIELDS("SELF", "0", ""));
    rig_until(rig.relay_count == 3);
    ck_assert_str_eq(relayed(), "2 3 4 ");
}
END_TEST

/* The leader gives one back: those behind it come back as well before any of them leaves again. */
START_TEST(given_back_sends_leave_in_order)
{
    rig.other_up = true;
    rig_role(false, OTHER);
    for (int32_t i = 2; i <= 4; i++)
        rig_ask(i, SEND_MESSAGE, SEND_FIELDS("SELF", "0", ""));
    ck_assert_str_eq(relayed(), "2 3 4 ");
    rig_relay_ends_at(0, ERR_NOT_LEADER);
    rig_ask(5, SEND_MESSAGE, SEND_FIELDS("SELF", "0", ""));
    for (int i = 0; i < 5; i++)
        loop_turn(rig.f.loop, 10);
    ck_assert_str_eq(relayed(), "3 4 ");
    rig_relay_ends_at(1, ERR_NOT_LEADER);
    rig_relay_ends_at(0, ERR_NOT_LEADER);
    rig_until(rig.relay_count == 4);
    ck_assert_str_eq(relayed(), "2 3 4 5 ");
}
END_TEST

/* A hand-over that fails: what was relayed to us meanwhile waits here. Given back, it would be overtaken by what comes
 * after the failure. */
START_TEST(a_failed_hand_over_changes_no_order)
{
    bool by_relay = _i;
    rig_ask(1, SEND_MESSAGE, SEND_FIELDS("SELF", "0", ""));
    rig_settle();
    rig.transferring = true;
    if (by_relay)
        rig_ask_relayed(2, false, SEND_MESSAGE, SEND_FIELDS("SELF", "0", ""), NULL);
    else
        rig_ask(2, SEND_MESSAGE, SEND_FIELDS("SELF", "0", ""));
    rig.transferring = false;
    if (by_relay)
        rig_ask_relayed(3, false, SEND_MESSAGE, SEND_FIELDS("SELF", "0", ""), NULL);
    else
        rig_ask(3, SEND_MESSAGE, SEND_FIELDS("SELF", "0", ""));
    rig_until(rig.pending_count == 2);
    rig_settle();
    if (by_relay)
        ck_assert_int_lt(rig_ticket_number(2, "queueOffset"), rig_ticket_number(3, "queueOffset"));
    else
        expect_in_order(2, 3);
}
END_TEST

/* The first has to wait until its topic is made; the topic is there when the second comes. */
START_TEST(a_topic_being_made_changes_no_order)
{
    rig_ask(2, SEND_MESSAGE, SEND_FIELDS("NEW", "0", ""));
    ck_assert_uint_eq(rig.pending_count, 1);
    rig_commit(); /* the topic: 2 starts over in the next turn */
    rig_ask(3, SEND_MESSAGE, SEND_FIELDS("NEW", "0", ""));
    rig_settle();
    expect_in_order(2, 3);
}
END_TEST

/* Another connection does not wait for it. */
START_TEST(connections_do_not_wait_for_each_other)
{
    rig_role(false, OTHER);
    rig.other_up = true;
    rig.relay_refuse = ERR_BUSY;
    rig_ask(2, SEND_MESSAGE, SEND_FIELDS("SELF", "0", ""));
    rig.relay_refuse = 0;
    rig.conn_id = 1;
    rig_ask(3, SEND_MESSAGE, SEND_FIELDS("SELF", "0", ""));
    ck_assert_str_eq(relayed(), "3 ");
}
END_TEST

/* Its client has long been told, or has given up and sent it again: it must not be stored later. */
START_TEST(lost_sends_do_not_outlive_their_deadline)
{
    rig_ask(1, SEND_MESSAGE, SEND_FIELDS("SELF", "0", ""));
    rig_settle();
    rig.settings.park_send_ms = 1;
    rig_ask(2, SEND_MESSAGE, SEND_FIELDS("SELF", "0", ""));
    uint64_t until_ms = loop_now_ms(rig.f.loop) + 2;
    rig_until(loop_now_ms(rig.f.loop) >= until_ms);
    rig.other_up = true;
    rig_role(false, OTHER);
    rig_lose(ERR_LOST);
    rig_expect(2, RC_SERVICE_NOT_AVAILABLE);
    ck_assert_uint_eq(rig.relay_count, 0);
}
END_TEST

/* A client that hears nothing turns to another replica. Its message was not stored here yet: once is enough. Who wants
 * no answer may close at once, and sends nothing again. */
START_TEST(waiting_sends_end_with_their_connection)
{
    rig_ask(1, SEND_MESSAGE, SEND_FIELDS("SELF", "0", ""));
    rig_settle();
    rig_role(false, DL_NOBODY);
    rig.conn_id = 5;
    rig_ask(2, SEND_MESSAGE, SEND_FIELDS("SELF", "0", ""));
    rig_ask_oneway(SEND_MESSAGE, SEND_FIELDS("SELF", "0", ""), NULL);
    front_on_conn_closed(&rig.f, 5);
    rig.conn_id = 6;
    rig_ask(3, SEND_MESSAGE, SEND_FIELDS("SELF", "0", ""));
    rig_role(true, SELF);
    rig_settle();
    ck_assert(!rig_answered(2));
    ck_assert_int_eq(rig_number(3, "queueOffset"), 2);
}
END_TEST

/* How long a client waits does not change with the replica that has its request. */
START_TEST(the_deadline_goes_with_the_request)
{
    rig.settings.park_send_ms = 600000;
    rig_role(false, DL_NOBODY);
    rig_ask(1, SEND_MESSAGE, SEND_FIELDS("T", "0", ""));
    uint64_t until_ms = loop_now_ms(rig.f.loop) + 10;
    rig_until(loop_now_ms(rig.f.loop) >= until_ms);
    rig.other_up = true;
    rig_role(false, OTHER);
    rig_until(rig.relay_count == 1);
    ck_assert_uint_le(rig.relays[0].left_ms, 600000 - 10);
    ck_assert_uint_gt(rig.relays[0].left_ms, 300000);

    rig_role(true, SELF);
    rig.transferring = true;
    rig.left_ms = 1;
    uint32_t before = rig.proposed;
    rig_ask_relayed(1, false, SEND_MESSAGE, SEND_FIELDS("T", "0", ""), NULL);
    rig_until(rig.ticket_replies[1] == 1);
    rig.transferring = false;
    rig_settle();
    ck_assert_uint_eq(rig.ticket_replies[1], 1);
    ck_assert_uint_eq(rig.proposed, before);
}
END_TEST

START_TEST(lost_proposals_start_over)
{
    rig_ask(1, SEND_MESSAGE, SEND_FIELDS("SELF", "0", ""));
    rig_settle();
    rig_ask(2, SEND_MESSAGE, SEND_FIELDS("SELF", "0", ""));
    rig_lose(ERR_LOST);
    rig_settle();
    rig_expect(2, RC_SUCCESS);
    ck_assert_int_eq(rig_number(2, "queueOffset"), 1);
}
END_TEST

/* The second time its properties have grown by what the broker added. That makes it no less good. */
START_TEST(lost_sends_with_many_properties_start_over)
{
    static char properties[NEW_PROPERTIES_MAX + 1];
    memset(properties, 'x', sizeof properties - 1);
    properties[1] = 1;
    properties[sizeof properties - 2] = 2;
    rig_ask(1, SEND_MESSAGE, SEND_FIELDS("SELF", "0", ""));
    rig_settle();
    rig_ask(2, SEND_MESSAGE, SEND_FIELDS("SELF", "0", properties));
    rig_lose(ERR_LOST);
    rig_settle();
    rig_expect(2, RC_SUCCESS);
}
END_TEST

START_TEST(refused_proposals_are_answered_later)
{
    rig_ask(1, SEND_MESSAGE, SEND_FIELDS("T", "0", ""));
    rig_settle();
    rig.refuse = ERR_TOO_LARGE;
    rig_ask(2, SEND_MESSAGE, SEND_FIELDS("T", "0", ""));
    ck_assert(!rig_answered(2));
    rig_until(rig_answered(2));
    rig_expect(2, err_rmq_code(ERR_TOO_LARGE));
}
END_TEST

/* proposalsMaxBytes is reached for a moment. There would be room for the second message, which is shorter. */
START_TEST(a_full_log_changes_no_order)
{
    static char body[2000];
    memset(body, 'x', sizeof body);
    rig_ask(1, SEND_MESSAGE, SEND_FIELDS("T", "0", ""));
    rig_settle();
    rig.room_bytes = PROPOSALS_RESERVE_BYTES + 1000;
    rig_ask_body(2, SEND_MESSAGE, (struct str){body, sizeof body}, SEND_FIELDS("T", "0", ""), NULL);
    rig_ask(3, SEND_MESSAGE, SEND_FIELDS("T", "0", ""));
    rig_settle();
    ck_assert(!rig_answered(2) && !rig_answered(3));
    rig_expect_sleep(); /* nobody asks again and again */
    rig.room_bytes = 0;
    modules_on_applied(&rig.m);
    ck_assert_uint_eq(rig.pending_count, 0);
    loop_turn(rig.f.loop, 0);
    ck_assert_uint_eq(rig.pending_count, 2);
    rig_settle();
    expect_in_order(2, 3);
}
END_TEST

/* ---- chains: nothing is taken behind a refused send until its client has begun anew ---- */

static void send_to_t(int32_t opaque)
{
    rig_ask(opaque, SEND_MESSAGE, SEND_FIELDS("T", "0", ""));
}

START_TEST(nothing_is_taken_behind_a_refused_send)
{
    send_to_t(1);
    rig_settle();
    rig.chain = 7;
    rig.room_bytes = 1;
    rig.settings.park_max_bytes = 1;
    send_to_t(2);
    rig_expect(2, RC_SYSTEM_BUSY);
    rig.room_bytes = 0;
    send_to_t(3);
    rig_expect(3, RC_SYSTEM_BUSY);
    rig.chain = 0; /* not one of our clients */
    send_to_t(4);
    rig.chain = 7;
    rig.conn_id = 1; /* not this client */
    send_to_t(5);
    rig.conn_id = 0;
    rig.chain = 8;
    send_to_t(6);
    send_to_t(7);
    rig_settle();
    expect_in_order(4, 7);
}
END_TEST

/* Another send makes the topic after all, but must not be stored before the first one is sent again. */
START_TEST(nothing_is_taken_behind_a_send_whose_topic_could_not_be_made)
{
    rig.chain = 7;
    send_to_t(1);
    rig_lose(ERR_BUSY);
    ck_assert(rig_answered(1));
    send_to_t(2);
    rig_settle();
    rig_expect(2, RC_SYSTEM_BUSY);
}
END_TEST

/* The first has waited too long. The second came later, and could wait on. */
START_TEST(who_waits_behind_a_refused_send_is_refused)
{
    rig.chain = 7;
    rig_role(false, DL_NOBODY);
    rig.settings.park_send_ms = 1;
    send_to_t(1);
    rig.settings.park_send_ms = 60000;
    send_to_t(2);
    rig_until(rig_answered(1) && rig_answered(2));
    rig_expect(1, RC_SERVICE_NOT_AVAILABLE);
    rig_expect(2, RC_SYSTEM_BUSY);
}
END_TEST

/* The log was full, and thousands of producers were refused one message each before the first one's next is read. */
START_TEST(the_chains_of_all_clients_are_remembered)
{
    enum { CLIENTS = 5000 };
    int64_t park_max_bytes = rig.settings.park_max_bytes;
    send_to_t(1);
    rig_settle();
    rig.chain = 7;
    rig.room_bytes = 1;
    rig.settings.park_max_bytes = 1;
    for (int i = 0; i < CLIENTS; i++) {
        rig.conn_id = 100 + (uint64_t)i;
        rig_again(2);
        send_to_t(2);
    }
    rig.room_bytes = 0;
    rig.settings.park_max_bytes = park_max_bytes;
    rig.conn_id = 100;
    send_to_t(3);
    rig_expect(3, RC_SYSTEM_BUSY);
}
END_TEST

static int32_t ticket_code(uint64_t ticket)
{
    const struct buf *answer = rig.ticket_answer[ticket];
    ck_assert_int_eq(remoting_decode(answer->data, answer->len, &rig.cmd, NULL), 0);
    return rig.cmd.code;
}

/* The leader has nothing else of that connection any more, and remembers it. Another replica has relayed them. */
START_TEST(the_leader_remembers_for_relayed_sends)
{
    send_to_t(1);
    rig_settle();
    rig.chain = 7;
    rig.room_bytes = 1;
    rig.settings.park_max_bytes = 1;
    rig_ask_relayed(2, false, SEND_MESSAGE, SEND_FIELDS("T", "0", ""), NULL);
    ck_assert_uint_eq(rig.ticket_replies[2], 1);
    rig.room_bytes = 0;
    rig_ask_relayed(3, false, SEND_MESSAGE, SEND_FIELDS("T", "0", ""), NULL);
    ck_assert_uint_eq(rig.ticket_replies[3], 1);
    ck_assert_int_eq(ticket_code(3), RC_SYSTEM_BUSY);
    rig.chain = 8;
    rig_ask_relayed(4, false, SEND_MESSAGE, SEND_FIELDS("T", "0", ""), NULL);
    rig_settle();
    ck_assert_int_eq(ticket_code(4), RC_SUCCESS);
}
END_TEST

/* The leader refuses, and another one leads before the next send comes. */
START_TEST(who_relays_remembers_as_well)
{
    struct remoting_out out;
    struct buf *frame;
    rig.chain = 7;
    rig.other_up = true;
    rig_role(false, OTHER);
    send_to_t(1);
    ck_assert_uint_eq(rig.relay_count, 1);
    remoting_request(&out, REMOTING_BINARY, RC_SERVICE_NOT_AVAILABLE, 1, false);
    out.flag = REMOTING_FLAG_RESPONSE;
    ck_assert_int_eq(remoting_encode(&out, NULL, 0, &frame), 0);
    rig_relay_ends(0, (const char *)frame->data, frame->len);
    buf_unref(frame);
    rig_role(true, SELF);
    send_to_t(2);
    rig_expect(2, RC_SYSTEM_BUSY);
}
END_TEST

/* Also when it is made anew from its log entry. */
START_TEST(a_lost_send_stays_in_its_chain)
{
    send_to_t(1);
    rig_settle();
    rig.chain = 7;
    send_to_t(2);
    rig.other_up = true;
    rig_role(false, OTHER);
    rig_lose(ERR_LOST);
    rig_until(rig.relay_count == 1);
    struct remoting_cmd cmd = {0};
    ck_assert_int_eq(remoting_decode(rig.relays[0].frame->data, rig.relays[0].frame->len, &cmd, NULL), 0);
    ck_assert_int_eq(cmd.flag, 7 << REMOTING_CHAIN_SHIFT);
    remoting_release(&cmd);
}
END_TEST

/* Who waits for room does so within parkMaxBytes, and as long as its client. */
START_TEST(a_log_that_stays_full_is_told)
{
    rig_ask(1, SEND_MESSAGE, SEND_FIELDS("T", "0", ""));
    rig_settle();
    rig.room_bytes = 1;
    rig.settings.park_max_bytes = 100;
    rig_ask(2, SEND_MESSAGE, SEND_FIELDS("T", "0", ""));
    rig_expect(2, RC_SYSTEM_BUSY);
    rig.settings.park_max_bytes = 1000;
    rig.settings.park_send_ms = 1;
    rig_ask(3, SEND_MESSAGE, SEND_FIELDS("T", "0", ""));
    ck_assert(!rig_answered(3));
    rig_until(rig_answered(3));
    rig_expect(3, RC_SERVICE_NOT_AVAILABLE);
    struct str remark = rig_answer(3)->remark;
    ck_assert(memmem(remark.p, remark.len, "proposalsMaxBytes", 17));
    ck_assert_uint_eq(gate_unanswered(rig.f.gate), 0);
}
END_TEST

START_TEST(closed_means_unknown)
{
    rig_ask(1, SEND_MESSAGE, SEND_FIELDS("T", "0", ""));
    rig_settle();
    rig_ask(2, SEND_MESSAGE, SEND_FIELDS("T", "0", ""));
    rig_lose(ERR_CLOSED);
    rig_expect(2, RC_SERVICE_NOT_AVAILABLE);
}
END_TEST

/* One is under way into the log and comes back while the node is freed, one waits for a leader. */
START_TEST(who_still_waits_is_told_at_the_end)
{
    rig_ask(1, SEND_MESSAGE, SEND_FIELDS("T", "0", ""));
    rig_settle();
    rig_ask(2, SEND_MESSAGE, SEND_FIELDS("T", "0", ""));
    ck_assert_uint_eq(rig.pending_count, 1);
    rig_role(false, DL_NOBODY);
    rig_ask(3, SEND_MESSAGE, SEND_FIELDS("T", "0", ""));
    modules_stop(&rig.m);
    rig_expect(3, RC_SERVICE_NOT_AVAILABLE);
    rig_lose(ERR_NOT_LEADER);
    rig_expect(2, RC_SERVICE_NOT_AVAILABLE);
}
END_TEST

/* Requests whose time is up and all that happens every second: broker.c turns the loop a few times more. */
START_TEST(nothing_asks_for_the_node_after_the_stop)
{
    rig.settings.park_send_ms = 1;
    rig_role(false, DL_NOBODY);
    rig_ask(1, SEND_MESSAGE, SEND_FIELDS("T", "0", ""));
    modules_stop(&rig.m);
    rig.gone = true;
    for (uint64_t end_ms = loop_now_ms(rig.f.loop) + 1100; loop_now_ms(rig.f.loop) < end_ms;)
        loop_turn(rig.f.loop, 10);
}
END_TEST

/* The leader may still read, but the group that the pull needs cannot be created. */
START_TEST(a_pull_does_not_spin_during_a_hand_over)
{
    rig_ask(1, SEND_MESSAGE, SEND_FIELDS("T", "0", ""));
    rig_settle();
    rig.transferring = true;
    rig_ask(2, PULL_MESSAGE, "consumerGroup", "fresh", "topic", "T", "queueId", "0", "queueOffset", "0",
            "maxMsgNums", "1", "sysFlag", "4", "subscription", "*");
    uint64_t turns = 0;
    for (uint64_t until_ms = clock_mono_ms() + 50; clock_mono_ms() < until_ms; turns++)
        loop_turn(rig.f.loop, 5);
    ck_assert_uint_lt(turns, 100); /* A busy machine only makes them fewer. */
    ck_assert(!rig_answered(2));
    rig.transferring = false;
    rig_settle_until(rig_answered(2));
    rig_expect(2, RC_SUCCESS);
}
END_TEST

/* Only our own client numbers its sends, and gets every refusal as it is (common/protocol/refusal.h). */
static void begin(void)
{
    rig_begin();
    rig.language = LANG_OTHER;
}

int main(void)
{
    Suite *s = suite_create("gate");
    TCase *t = add_case(s, "gate", begin, rig_end);
    tcase_add_test(t, a_pull_does_not_spin_during_a_hand_over);
    tcase_add_test(t, serves_and_answers_after_commit);
    tcase_add_test(t, unknown_code_is_3);
    tcase_add_test(t, parks_without_a_leader_and_goes_on_with_one);
    tcase_add_test(t, parks_while_the_lease_is_lost);
    tcase_add_loop_test(t, the_lease_runs_out_within_a_handler, 0, 2);
    tcase_add_loop_test(t, a_leader_without_a_lease_does_not_say_that_something_is_missing, 0, 2);
    tcase_add_test(t, writes_wait_for_the_end_of_a_hand_over);
    tcase_add_test(t, gives_up_at_the_deadline_with_14);
    tcase_add_test(t, parked_bytes_are_bounded);
    tcase_add_test(t, forwarded_bytes_are_bounded);
    tcase_add_test(t, records_of_small_requests_count);
    tcase_add_test(t, only_who_waits_takes_room);
    tcase_add_test(t, parked_go_in_pieces_and_in_order);
    tcase_add_test(t, news_between_two_pieces_are_for_all);
    tcase_add_test(t, many_are_relayed_in_pieces);
    tcase_add_test(t, relays_that_are_not_taken_are_tried_again);
    tcase_add_test(t, relays_to_the_leader_and_back);
    tcase_add_test(t, pulls_that_the_leader_holds_end_with_this_process);
    tcase_add_loop_test(t, what_a_failed_relay_means, 0, sizeof endings / sizeof endings[0]);
    tcase_add_test(t, one_hop_only);
    tcase_add_test(t, relayed_nonsense_goes_back);
    tcase_add_test(t, relayed_here_is_answered_once);
    tcase_add_loop_test(t, relayed_here_and_lost_goes_back, 0, 2);
    tcase_add_test(t, undecided_sends_are_not_overtaken);
    tcase_add_test(t, waiting_sends_are_not_overtaken);
    tcase_add_test(t, a_full_way_changes_no_order);
    tcase_add_test(t, given_back_sends_leave_in_order);
    tcase_add_loop_test(t, a_failed_hand_over_changes_no_order, 0, 2);
    tcase_add_test(t, a_topic_being_made_changes_no_order);
    tcase_add_test(t, connections_do_not_wait_for_each_other);
    tcase_add_test(t, lost_sends_do_not_outlive_their_deadline);
    tcase_add_test(t, waiting_sends_end_with_their_connection);
    tcase_add_test(t, the_deadline_goes_with_the_request);
    tcase_add_test(t, lost_proposals_start_over);
    tcase_add_test(t, lost_sends_with_many_properties_start_over);
    tcase_add_test(t, refused_proposals_are_answered_later);
    tcase_add_test(t, a_full_log_changes_no_order);
    tcase_add_test(t, nothing_is_taken_behind_a_refused_send);
    tcase_add_test(t, who_waits_behind_a_refused_send_is_refused);
    tcase_add_test(t, nothing_is_taken_behind_a_send_whose_topic_could_not_be_made);
    tcase_add_test(t, the_chains_of_all_clients_are_remembered);
    tcase_add_test(t, the_leader_remembers_for_relayed_sends);
    tcase_add_test(t, who_relays_remembers_as_well);
    tcase_add_test(t, a_lost_send_stays_in_its_chain);
    tcase_add_test(t, a_log_that_stays_full_is_told);
    tcase_add_test(t, closed_means_unknown);
    tcase_add_test(t, who_still_waits_is_told_at_the_end);
    tcase_add_test(t, nothing_asks_for_the_node_after_the_stop);
    return run_suite(s);
}
