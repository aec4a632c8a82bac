/*
 * test_transactions.c - transaction messages at the leader: what END_TRANSACTION answers, when producers are asked, and
 * what becomes of a message that nobody decides.
 */
#define RIG_MODULES \
    MODULE_deliver, MODULE_send_handlers, MODULE_client_handlers, MODULE_admin_handlers, MODULE_second
#include "broker/messaging/delay/deliver.h"
#include "broker/messaging/transaction/elsewhere.h"
#include "broker/messaging/transaction/hasten.h"
#include "broker/messaging/transaction/questions.h"
#include "broker/messaging/transaction/transactions.h"
#include "broker/pipeline/clients/push.h"
#include "broker/pipeline/message/parking.h"
#include "broker/pipeline/replica/level.h"
#include "broker/process/peer_requests.h"
#include "common/base/log.h"
#include "proto/command.pb-c.h"
#include "tests/unit/broker/process/rig.h"

#define COMMIT   "8"
#define ROLLBACK "12"
#define UNKNOWN  "0"

/* T exists, and nobody is asked before the test wants it. */
static void begin(void)
{
    rig_begin();
    rig.settings.check_first_ms = rig.settings.check_interval_ms = 3600000;
    rig_settle();
    rig_ask(500, SEND_MESSAGE, SEND_FIELDS("T", "0", ""));
    rig_settle();
    rig_expect(500, RC_SUCCESS);
}

struct place {
    char position[24], queue_offset[24];
    uint64_t at;
};

/* An undecided message to queue 2 of T, and how its sender names it. */
static struct place send_half_of(const char *group, int32_t opaque, const char *more)
{
    struct place p;
    char properties[256];
    struct sockaddr_in store;
    snprintf(properties, sizeof properties, "TRAN_MSG\1true\2%s", more);
    rig_again(opaque);
    rig_ask(opaque, SEND_MESSAGE, SEND_FIELDS_OF(group, "T", "2", properties));
    rig_commit(); /* and nothing that follows from it */
    rig_expect(opaque, RC_SUCCESS);
    ck_assert_int_eq(rig_number(opaque, "queueId"), 2);
    ck_assert_int_eq(message_id_parse(remoting_str(rig_answer(opaque), "msgId"), &store, &p.at), 0);
    snprintf(p.position, sizeof p.position, "%llu", (unsigned long long)p.at);
    snprintf(p.queue_offset, sizeof p.queue_offset, "%lld", (long long)rig_number(opaque, "queueOffset"));
    ck_assert_ptr_nonnull(state_half(rig.f.state, p.at));
    return p;
}

static struct place send_half(int32_t opaque, const char *more)
{
    return send_half_of("p", opaque, more);
}

#define END_FIELDS(group, position, queue_offset, decision)                                    \
    "producerGroup", group, "commitLogOffset", position, "tranStateTableOffset", queue_offset, \
        "commitOrRollback", decision

/* Ask without waiting for the entry. */
static void ask_end(int32_t opaque, const struct place *p, const char *decision)
{
    rig_again(opaque);
    rig_ask(opaque, END_TRANSACTION, END_FIELDS("p", p->position, p->queue_offset, decision));
}

static int32_t end(const struct place *p, const char *decision)
{
    ask_end(9, p, decision);
    rig_settle();
    return rig_answer(9)->code;
}

static void newest(const char *topic, uint32_t queue_id, struct message *m)
{
    struct index_row row;
    uint32_t n;
    ck_assert_int_eq(
        state_rows(rig.f.state, str_of(topic), queue_id, rig_end_of(topic, queue_id) - 1, 1, &row, &n), 0);
    ck_assert_int_eq(message_decode(rig.log + row.position, row.size, true, m), 0);
}

/* ---- decisions ---- */

START_TEST(committed_once)
{
    struct message m;
    struct place p = send_half(1, "KEYS\1k\2");
    ck_assert_uint_eq(rig_end_of("T", 2), 0);
    ck_assert_int_eq(end(&p, UNKNOWN), RC_SUCCESS);
    ck_assert_uint_eq(rig_end_of("T", 2), 0);
    ck_assert_int_eq(end(&p, COMMIT), RC_SUCCESS);
    ck_assert_int_eq(end(&p, COMMIT), RC_SUCCESS); /* the answer was lost */
    ck_assert_int_eq(end(&p, ROLLBACK), RC_ILLEGAL_OPERATION);
    ck_assert_uint_eq(rig_end_of("T", 2), 1);
    newest("T", 2, &m);
    ck_assert(str_is(m.topic, "T") && str_is(m.body, "body"));
    ck_assert(str_is(message_property(m.properties, "KEYS"), "k"));
    ck_assert_uint_eq(message_property(m.properties, "REAL_TOPIC").len, 0);
    ck_assert_int_eq(m.sys_flag & 12, 8);
    ck_assert_uint_eq(m.prepared_offset, p.at);
}
END_TEST

/* Consumers read two queues by now, and the message was for the third. */
START_TEST(committed_to_fewer_queues)
{
    struct place p = send_half(1, "");
    rig_ask(2, UPDATE_AND_CREATE_TOPIC, "topic", "T", "readQueueNums", "2", "writeQueueNums", "2", "perm",
            "6");
    rig_settle();
    rig_expect(2, RC_SUCCESS);
    uint64_t before = rig_end_of("T", 0);
    ck_assert_int_eq(end(&p, COMMIT), RC_SUCCESS);
    ck_assert_uint_eq(rig_end_of("T", 0), before + 1);
}
END_TEST

/* Another replica may lead since a moment ago, and have the half message. */
START_TEST(none_is_unknown_while_the_lease_is_lost)
{
    struct place p = {"7", "99", 7};
    rig.lease = false;
    ask_end(1, &p, _i == 0 ? COMMIT : ROLLBACK);
    loop_turn(rig.f.loop, 0);
    ck_assert(!rig_answered(1));
    rig.lease = true;
    rig_until(rig_answered(1));
    rig_expect(1, RC_SYSTEM_ERROR);
}
END_TEST

START_TEST(rolled_back_for_good)
{
    struct place p = send_half(1, "");
    ck_assert_int_eq(end(&p, ROLLBACK), RC_SUCCESS);
    ck_assert_int_eq(end(&p, ROLLBACK), RC_SUCCESS);
    ck_assert_int_eq(end(&p, COMMIT), RC_ILLEGAL_OPERATION);
    ck_assert_uint_eq(rig_end_of("T", 2), 0);
}
END_TEST

START_TEST(a_delay_begins_with_the_commit)
{
    struct place p = send_half(1, "TIMER_DELAY_SEC\1"
                                  "50\2");
    uint64_t now_ms = clock_wall_ms();
    ck_assert_int_eq(end(&p, COMMIT), RC_SUCCESS);
    struct due row;
    ck_assert_uint_eq(state_agenda(rig.f.state, &row, 1), 1);
    ck_assert_uint_ge(row.due_ms, now_ms + 50000);
    ck_assert_uint_eq(state_half_count(rig.f.state), 0);
    ck_assert_uint_eq(rig_end_of("T", 2), 0);
}
END_TEST

/* Whatever strangers say, the message stays undecided. */
START_TEST(forged_decisions)
{
    struct place p = send_half(1, ""), decided = send_half(2, "");
    char next[24], ordinary[24];
    struct index_row row;
    uint32_t n;
    ck_assert_int_eq(end(&decided, ROLLBACK), RC_SUCCESS);
    ck_assert_int_eq(state_rows(rig.f.state, STR("T"), 0, 0, 1, &row, &n), 0);
    snprintf(next, sizeof next, "%llu", (unsigned long long)p.at + 1);
    snprintf(ordinary, sizeof ordinary, "%llu", (unsigned long long)row.position);
    const struct {
        const char *group, *position, *queue_offset, *decision;
        int32_t code;
    } rows[] = {
        {"q", p.position, p.queue_offset, COMMIT, RC_SYSTEM_ERROR},
        {"", p.position, p.queue_offset, ROLLBACK, RC_SYSTEM_ERROR},
        {"p", next, p.queue_offset, COMMIT, RC_SYSTEM_ERROR},
        {"p", ordinary, p.queue_offset, COMMIT, RC_SYSTEM_ERROR},
        {"p", "9223372036854775807", p.queue_offset, ROLLBACK, RC_SYSTEM_ERROR},
        {"p", p.position, "7", COMMIT, RC_SYSTEM_ERROR},
        {"p", p.position, "9223372036854775807", ROLLBACK, RC_SYSTEM_ERROR},
        {"p", p.position, decided.queue_offset, COMMIT, RC_ILLEGAL_OPERATION},
        {"p", "-1", p.queue_offset, COMMIT, RC_INVALID_PARAMETER},
        {"p", p.position, "-1", COMMIT, RC_INVALID_PARAMETER},
        {"p", "x", p.queue_offset, COMMIT, RC_INVALID_PARAMETER},
        {"p", p.position, "", COMMIT, RC_INVALID_PARAMETER},
        {"p", p.position, p.queue_offset, "4", RC_INVALID_PARAMETER},
        {"p", p.position, p.queue_offset, "-8", RC_INVALID_PARAMETER},
    };
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        rig_again(3);
        rig_ask(3, END_TRANSACTION,
                END_FIELDS(rows[i].group, rows[i].position, rows[i].queue_offset, rows[i].decision));
        rig_settle();
        ck_assert_msg(rig_answer(3)->code == rows[i].code, "row %zu: %d", i, rig_answer(3)->code);
        ck_assert_msg(state_half(rig.f.state, p.at), "row %zu has decided it", i);
    }
    ck_assert_uint_eq(rig_end_of("T", 2), 0);
    ck_assert_int_eq(end(&p, COMMIT), RC_SUCCESS);
}
END_TEST

/* As RocketMQ's clients do it. */
START_TEST(decided_without_an_answer)
{
    struct place p = send_half(1, "");
    rig_ask_oneway(END_TRANSACTION, END_FIELDS("p", p.position, p.queue_offset, COMMIT), NULL);
    rig_settle();
    rig_ask_oneway(END_TRANSACTION, END_FIELDS("p", p.position, p.queue_offset, ROLLBACK), NULL);
    rig_settle();
    ck_assert(!rig_answered(0));
    ck_assert_uint_eq(rig_end_of("T", 2), 1);
}
END_TEST

START_TEST(the_topic_is_gone)
{
    struct place p = send_half(1, "");
    rig_ask(2, DELETE_TOPIC_IN_BROKER, "topic", "T");
    rig_settle();
    rig_expect(2, RC_SUCCESS);
    ck_assert_int_eq(end(&p, COMMIT), RC_TOPIC_NOT_EXIST);
    ck_assert_int_eq(end(&p, ROLLBACK), RC_SUCCESS);
}
END_TEST

/* While the half message is read from the disk, a second request decides otherwise, the disk fails, or this replica
 * does not lead any more. */
START_TEST(much_happens_while_it_is_read)
{
    struct place p = send_half(1, "");
    rig.cold = true;
    ask_end(2, &p, COMMIT);
    rig_read_done(ERR_IO);
    rig_expect(2, RC_SYSTEM_BUSY);
    ask_end(2, &p, COMMIT);
    rig_role(false, DL_NOBODY);
    rig_read_done(0);
    rig_read_done(0);
    ck_assert(!rig_answered(2));
    ck_assert_uint_eq(rig.pending_count, 0);
    rig_role(true, SELF);
    rig_until(rig.read_done); /* once more */
    rig.conn_id = 5;          /* not in order with the other one */
    ask_end(3, &p, ROLLBACK);
    rig_settle();
    rig_expect(3, RC_SUCCESS);
    rig_read_done(0);
    rig_read_done(0);
    rig_expect(2, RC_ILLEGAL_OPERATION);
    ck_assert_uint_eq(rig_end_of("T", 2), 0);
}
END_TEST

/* The log has no room, and nor has the memory for those that wait for some: the decision is refused, and the writes
 * that follow over its connection go on. */
START_TEST(no_room_for_the_decision)
{
    struct place p = send_half(1, "");
    rig.room_bytes = 1;
    rig.settings.park_max_bytes = 1;
    rig.cold = _i == 2;
    ask_end(2, &p, _i == 0 ? ROLLBACK : COMMIT);
    while (rig.read_done)
        rig_read_done(0);
    rig_expect(2, RC_SYSTEM_BUSY);
    ck_assert_uint_eq(gate_unanswered(rig.f.gate), 0);
    rig.room_bytes = 0;
    ck_assert_int_eq(end(&p, ROLLBACK), RC_SUCCESS);
}
END_TEST

/* Another leader has cut the entry off: it is decided again, and delivered once. */
START_TEST(the_decision_is_lost_on_the_way)
{
    struct place p = send_half(1, "");
    ask_end(2, &p, COMMIT);
    ck_assert_uint_eq(rig.pending_count, 1);
    rig_lose(ERR_LOST);
    rig_settle();
    rig_expect(2, RC_SUCCESS);
    ck_assert_uint_eq(rig_end_of("T", 2), 1);
}
END_TEST

/* The entry stays in the log. A second one would count the check again, although nobody was asked. */
START_TEST(a_check_that_has_timed_out_is_waited_for)
{
    rig.settings.check_first_ms = rig.settings.check_interval_ms = 20;
    (void)send_half(1, "");
    rig_until(rig.pending_count > 0);
    rig_node.term = gate_role(rig.f.gate)->term;
    rig_node.last = state_applied(rig.f.state) + 1;
    rig_lose(ERR_TIMEOUT);
    deliver_look(rig.m.deliver);
    ck_assert_uint_eq(rig.pending_count, 0);
    rig_store_at("T", 0, clock_wall_ms());
    rig_until(rig.pending_count > 0);
}
END_TEST

/* All threads of a Java process share one connection: each of their commits would take a disk's time otherwise. They
 * keep their order all the same, also when another leader has cut them off. */
START_TEST(decisions_do_not_wait_for_each_other)
{
    struct place p[3] = {send_half(1, "KEYS\1a\2"), send_half(2, "KEYS\1b\2"), send_half(3, "KEYS\1c\2")};
    ask_end(4, &p[0], COMMIT);
    ask_end(5, &p[1], ROLLBACK);
    ask_end(6, &p[2], COMMIT);
    rig_ask(7, SEND_MESSAGE, SEND_FIELDS("T", "2", "KEYS\1d\2"));
    ck_assert_uint_eq(rig.pending_count, 4);
    if (_i)
        rig_lose(ERR_LOST);
    rig_settle();
    for (int32_t opaque = 4; opaque <= 7; opaque++)
        rig_expect(opaque, RC_SUCCESS);
    ck_assert_uint_eq(rig_end_of("T", 2), 3);
    ck_assert_int_eq(rig_number(7, "queueOffset"), 2);
    struct message m;
    struct index_row rows[2];
    uint32_t n;
    ck_assert_int_eq(state_rows(rig.f.state, STR("T"), 2, 0, 2, rows, &n), 0);
    for (uint32_t i = 0; i < 2; i++) {
        ck_assert_int_eq(message_decode(rig.log + rows[i].position, rows[i].size, true, &m), 0);
        ck_assert(str_is(message_property(m.properties, "KEYS"), i == 0 ? "a" : "c"));
    }
}
END_TEST

/* Another replica leads, while one decision is being read and others are in the log that it has cut off. */
START_TEST(the_next_leader_gets_them_in_order)
{
    struct place p[3] = {send_half(1, ""), send_half(2, ""), send_half(3, "")};
    struct remoting_cmd cmd = {0};
    struct err err;
    ask_end(4, &p[0], COMMIT);
    ask_end(5, &p[1], ROLLBACK);
    rig.cold = true;
    ask_end(6, &p[2], COMMIT);
    rig_ask(7, SEND_MESSAGE, SEND_FIELDS("T", "2", ""));
    ck_assert_uint_eq(rig.pending_count, 2);
    rig.other_up = true;
    rig_role(false, OTHER);
    if (_i == 0)
        rig_lose(ERR_LOST);
    while (rig.read_done)
        rig_read_done(0);
    loop_turn(rig.f.loop, 1);
    if (_i == 1) {
        ck_assert_uint_eq(rig.relay_count, 0); /* what becomes of the first two is not known */
        rig_lose(ERR_LOST);
    }
    rig_until(rig.relay_count == 4);
    for (int32_t i = 0; i < 4; i++) {
        const struct buf *frame = rig.relays[i].frame;
        ck_assert_int_eq(remoting_decode(frame->data, frame->len, &cmd, &err), 0);
        ck_assert_int_eq(cmd.opaque, 4 + i);
    }
    remoting_release(&cmd);
}
END_TEST

/* The leader changes while the message of the second decision is being read. The first one comes back, and goes first
 * all the same. */
START_TEST(a_decision_that_was_being_read_does_not_overtake)
{
    struct place first = send_half(1, "KEYS\1a\2"), second = send_half(2, "KEYS\1b\2");
    struct message m;
    ask_end(4, &first, COMMIT);
    ck_assert_uint_eq(rig.pending_count, 1);
    rig.cold = true;
    ask_end(5, &second, COMMIT);
    rig_role(true, SELF);
    rig_lose(ERR_LOST);
    rig_read_done(0);
    rig_read_done(0);
    rig.cold = false;
    rig_settle();
    rig_expect(4, RC_SUCCESS);
    rig_expect(5, RC_SUCCESS);
    ck_assert_uint_eq(rig_end_of("T", 2), 2);
    newest("T", 2, &m);
    ck_assert(str_is(message_property(m.properties, "KEYS"), "b"));
}
END_TEST

/* ---- questions ---- */

static struct listener *listener;
static struct conn *producer;
static uint32_t questions;
static struct remoting_cmd question; /* the first */
static struct buf *question_frame;

static void on_server_open(struct conn *conn)
{
    rig.conn_id = conn_id(conn);
}
static void on_server_frame(struct conn *conn, const uint8_t *frame, size_t len)
{
    (void)conn;
    (void)frame;
    (void)len;
}
static void on_close(struct conn *conn, int why)
{
    (void)why;
    if (conn == producer)
        producer = NULL;
}
static void on_question(struct conn *conn, const uint8_t *frame, size_t len)
{
    struct err err;
    (void)conn;
    struct remoting_cmd cmd = {0};
    ck_assert_int_eq(remoting_decode(frame, len, &cmd, &err), 0);
    ck_assert_int_eq(cmd.code, CHECK_TRANSACTION_STATE);
    remoting_release(&cmd);
    if (questions++ == 0) {
        question_frame = buf_copy(frame, len);
        ck_assert_int_eq(remoting_decode(question_frame->data, len, &question, &err), 0);
    }
}
static const struct conn_ops server_ops = {
    .on_open = on_server_open, .on_frame = on_server_frame, .on_close = on_close};
static const struct conn_ops producer_ops = {.on_frame = on_question, .on_close = on_close};

/* A producer of group p is there, and can be asked. */
static void connect_producer(void)
{
    const struct conn_limits limits = {.frame_max_bytes = REMOTING_FRAME_MAX_BYTES,
                                       .frame_min_bytes = 8,
                                       .out_max_bytes = 1u << 20,
                                       .connect_ms = 5000,
                                       .conns_max = 10};
    struct err err;
    rig.conn_id = questions = 0;
    ck_assert_int_eq(listener_open(rig.f.loop, "127.0.0.1", 0, &server_ops, &limits, NULL, &listener, &err),
                     0);
    producer = conn_connect(rig.f.loop, "127.0.0.1", listener_port(listener), &producer_ops, &limits, NULL);
    rig_until(rig.conn_id != 0);
    rig_ask_body(501, HEART_BEAT, STR("{\"clientID\":\"c\",\"producerDataSet\":[{\"groupName\":\"p\"}]}"),
                 NULL);
    rig_settle();
    rig_expect(501, RC_SUCCESS);
}

static void disconnect_producer(void)
{
    if (listener)
        listener_close(listener);
    if (producer)
        conn_close(producer);
    loop_turn(rig.f.loop, 0);
    listener = NULL;
    remoting_release(&question);
    buf_unref(question_frame);
    question_frame = NULL;
    rig_end();
}

START_TEST(asked_until_it_is_given_up)
{
    connect_producer();
    rig.settings.check_first_ms = 60;
    rig.settings.check_interval_ms = 40;
    rig.settings.check_max = 3;
    uint64_t begun_ms = clock_wall_ms();
    struct place p = send_half(1, "KEYS\1k\2");
    rig_settle_until(questions > 0);
    ck_assert_uint_ge(clock_wall_ms(), begun_ms + 60);
    struct message m;
    ck_assert_int_eq(message_decode((const uint8_t *)question.body.p, question.body.len, true, &m), 0);
    ck_assert(str_is(m.topic, "T") && str_is(m.body, "body"));
    ck_assert_int_eq(m.queue_id, 2);
    ck_assert(str_is(message_property(m.properties, "PGROUP"), "p"));
    ck_assert(str_is(message_property(m.properties, "TRANSACTION_CHECK_TIMES"), "1"));
    struct str name = message_property(m.properties, "UNIQ_KEY");
    ck_assert_uint_gt(name.len, 0);
    ck_assert(str_eq(message_property(m.properties, "__transactionId__"), name));
    ck_assert(str_eq(remoting_str(&question, "transactionId"), name));
    ck_assert(str_is(remoting_str(&question, "commitLogOffset"), p.position));
    ck_assert(str_is(remoting_str(&question, "tranStateTableOffset"), p.queue_offset));
    ck_assert_uint_eq(m.position, p.at);

    rig_settle_until(rig_end_of(TOPIC_GIVEN_UP, 0) == 1);
    ck_assert_uint_ge(clock_wall_ms(), begun_ms + 60 + 3 * 40);
    ck_assert_uint_eq(questions, 3);
    newest(TOPIC_GIVEN_UP, 0, &m);
    ck_assert(str_is(m.body, "body"));
    ck_assert(str_is(message_property(m.properties, "TRANSACTION_CHECK_TIMES"), "3"));
    ck_assert(str_is(message_property(m.properties, "TRANSACTION_GIVEN_UP"), "asked 3 times, never decided"));
    ck_assert(str_is(message_property(m.properties, "TRANSACTION_LAST_ANSWER"), "none"));
    ck_assert(str_is(message_property(m.properties, "REAL_TOPIC"), "T"));
    ck_assert_uint_eq(state_agenda_count(rig.f.state), 0);
    ck_assert_int_eq(end(&p, COMMIT), RC_ILLEGAL_OPERATION);
}
END_TEST

/* Until one of the group comes. A new leader looks for them every 5 s, however long the interval is. */
START_TEST(nobody_is_there_to_be_asked)
{
    rig.settings.check_first_ms = 1;
    rig.settings.check_interval_ms = 5;
    struct place p = send_half(1, "");
    uint64_t first_ms = state_half(rig.f.state, p.at)->due_ms;
    rig_settle_until(state_half(rig.f.state, p.at)->due_ms > first_ms + 50);
    ck_assert_uint_eq(state_half(rig.f.state, p.at)->checks, 0);
    connect_producer();
    rig_settle_until(questions > 0);
    ck_assert_uint_gt(state_half(rig.f.state, p.at)->checks, 0);
}
END_TEST

/* A producer that is there, but has too much to answer, is not away: if it were taken to be, its next question would
 * come up to 10 minutes later after a short absence. */
START_TEST(busy_is_not_absent)
{
    connect_producer();
    for (uint32_t i = 0; i < QUESTIONS_MAX; i++)
        ck_assert(questions_ask(rig.m.questions, rig.conn_id, i, loop_now_ms(rig.f.loop)));
    rig.settings.check_first_ms = 1;
    struct place p = send_half(1, "");
    uint64_t first_ms = state_half(rig.f.state, p.at)->due_ms;
    rig_settle_until(state_half(rig.f.state, p.at)->due_ms > first_ms);
    ck_assert_uint_eq(state_half(rig.f.state, p.at)->checks, 0);
    ck_assert_uint_eq(state_half(rig.f.state, p.at)->missed_ms, 0);
}
END_TEST

/* The leader has looked at it; whether somebody was asked, and after how long it looks again. */
static void look(const struct place *p, bool asked, uint64_t again_ms)
{
    Ledgermq__Command__HalvesCheck all = LEDGERMQ__COMMAND__HALVES_CHECK__INIT;
    Ledgermq__Command__HalfCheck one = LEDGERMQ__COMMAND__HALF_CHECK__INIT, *list[] = {&one};
    one.position = p->at;
    one.asked = asked;
    one.next_ms = clock_wall_ms() + again_ms;
    all.halves = list;
    all.n_halves = 1;
    propose_command(rig.f.proposals, CMD_HALVES_CHECK, &all.base, rig_stored, NULL);
    rig_settle();
}

/* A group that was away for long is back. It has more than are looked at in one piece, and some come in vain: somebody
 * was asked about them, or is asked soon, or the group is another one. */
START_TEST(asked_as_soon_as_they_are_back)
{
    enum { MANY = HALVES_AT_ONCE + 10 };
    static struct place awaited[MANY];
    struct place asked = send_half(1, ""), soon = send_half(1, ""), foreign = send_half_of("q", 1, "");
    look(&asked, true, 600000);
    look(&soon, false, 4000);
    look(&foreign, false, 600000);
    for (uint32_t i = 0; i < MANY; i++) {
        awaited[i] = send_half(1, "");
        look(&awaited[i], false, 600000);
    }
    connect_producer();
    rig_settle_until(questions == MANY);
    for (uint32_t i = 0; i < MANY; i++)
        ck_assert_uint_eq(state_half(rig.f.state, awaited[i].at)->checks, 1);
    ck_assert_uint_eq(state_half(rig.f.state, asked.at)->checks, 1);
    ck_assert_uint_eq(state_half(rig.f.state, soon.at)->checks, 0);
    ck_assert_uint_gt(state_half(rig.f.state, foreign.at)->due_ms, clock_wall_ms() + 500000);
}
END_TEST

/* The leader before had no connection to them; and the entry is lost at first. */
START_TEST(asked_by_a_new_leader)
{
    connect_producer();
    struct place p = send_half(1, "");
    look(&p, false, 600000);
    rig_role(false, DL_NOBODY);
    rig_role(true, SELF);
    rig_until(rig.pending_count > 0);
    rig_lose(ERR_LOST);
    rig_settle_until(questions == 1);
}
END_TEST

/* Another replica sends a request of its own, which is answered. */
static void replica_sends(dl_peer_t from, int32_t code, const char *group, struct str body)
{
    struct remoting_out out;
    struct buf *frame;
    remoting_request(&out, REMOTING_JSON, code, 0, true);
    remoting_put_str(&out, "producerGroup", str_of(group));
    ck_assert_int_eq(remoting_encode(&out, body.p, body.len, &frame), 0);
    const struct dl_relay r = {.frame = {(const char *)frame->data, frame->len}};
    uint32_t replies = rig.ticket_replies[7];
    peer_request_serve(&rig.m, from, 7, &r);
    ck_assert_uint_eq(rig.ticket_replies[7], replies + 1);
    ck_assert_int_eq(rig.ticket_err[7], 0);
    buf_unref(frame);
}

static void other_sends(int32_t code, const char *group, struct str body)
{
    replica_sends(OTHER, code, group, body);
}

/* What this replica has sent to the other one last. */
static void read_relay(struct remoting_cmd *cmd)
{
    struct err err;
    ck_assert_uint_gt(rig.relay_count, 0);
    const struct buf *frame = rig.relays[rig.relay_count - 1].frame;
    ck_assert_int_eq(remoting_decode(frame->data, frame->len, cmd, &err), 0);
}

/* All producers of the group are still connected to the leader before. */
START_TEST(asked_through_another_replica)
{
    struct remoting_cmd cmd = {0};
    struct place p = send_half(1, ""), foreign = send_half_of("q", 1, "");
    look(&p, false, 600000);
    look(&foreign, false, 600000);
    other_sends(PRODUCERS_HERE, "", STR("x\np\n")); /* but it cannot be reached */
    rig_settle();
    ck_assert_uint_eq(elsewhere_find(rig.m.elsewhere, STR("p")), 0);
    rig.other_up = true;
    ck_assert_uint_eq(state_half(rig.f.state, p.at)->checks, 0);
    rig_role(false, DL_NOBODY);
    rig_role(true, SELF); /* A new leader looks at once. */
    rig_settle_until(rig.relay_count > 0);
    read_relay(&cmd);
    ck_assert_int_eq(cmd.code, CHECK_TRANSACTION_STATE);
    ck_assert(str_is(remoting_str(&cmd, "producerGroup"), "p"));
    ck_assert(str_is(remoting_str(&cmd, "commitLogOffset"), p.position));
    ck_assert_uint_eq(state_half(rig.f.state, p.at)->checks, 1);
    ck_assert_uint_eq(state_half(rig.f.state, foreign.at)->checks, 0);
    other_sends(PRODUCERS_HERE, "", STR("q\n")); /* one comes there: at once */
    rig_settle_until(rig.relay_count == 2);
    ck_assert_uint_eq(state_half(rig.f.state, foreign.at)->checks, 1);
    rig_settle_until(!elsewhere_find(rig.m.elsewhere, STR("q"))); /* it is not named again */
    remoting_release(&cmd);
}
END_TEST

/* A producer has left a replica that died, and is connected to the other one. */
START_TEST(asked_where_it_is_now)
{
    rig.other_up = true;
    replica_sends(OTHER + 1, PRODUCERS_HERE, "", STR("p\n"));
    ck_assert_uint_eq(elsewhere_find(rig.m.elsewhere, STR("p")), 0);
    other_sends(PRODUCERS_HERE, "", STR("p\n"));
    ck_assert_uint_ne(elsewhere_find(rig.m.elsewhere, STR("p")), 0);
}
END_TEST

/* This replica follows. It names the groups that have something to decide, and hands the leader's question on. */
START_TEST(asked_for_another_replica)
{
    struct remoting_cmd cmd = {0};
    connect_producer();
    rig_ask_body(502, HEART_BEAT, STR("{\"clientID\":\"c\",\"producerDataSet\":[{\"groupName\":\"idle\"}]}"),
                 NULL);
    (void)send_half(1, "");
    rig.other_up = true;
    rig_role(false, OTHER);
    rig_until(rig.relay_count > 0);
    read_relay(&cmd);
    ck_assert_int_eq(cmd.code, PRODUCERS_HERE);
    ck_assert(str_starts(cmd.body, "p\n ") && !memmem(cmd.body.p, cmd.body.len, "idle", 4));
    other_sends(CHECK_TRANSACTION_STATE, "q", STR("for nobody"));
    other_sends(CHECK_TRANSACTION_STATE, "p", STR("half"));
    rig_until(questions > 0);
    ck_assert_uint_eq(questions, 1);
    ck_assert(str_is(question.body, "half"));
    remoting_release(&cmd);
}
END_TEST

/* The entry that counts the question is behind the one that decides; or it is lost, and another leader asks. */
START_TEST(not_asked_in_vain)
{
    connect_producer();
    rig.settings.check_first_ms = 1;
    struct place p = send_half(1, "");
    while (rig.pending_count == 0)
        loop_turn(rig.f.loop, 1); /* the question is proposed */
    rig_lose(ERR_LOST);
    ask_end(2, &p, ROLLBACK);
    while (rig.pending_count < 2)
        loop_turn(rig.f.loop, 1); /* it is again */
    rig_settle();
    rig_expect(2, RC_SUCCESS);
    for (int i = 0; i < 10; i++)
        loop_turn(rig.f.loop, 1);
    ck_assert_uint_eq(questions, 0);
}
END_TEST

static void count_error(void *arg, enum log_level level, const char *line)
{
    (void)line;
    *(uint32_t *)arg += level == LOG_LEVEL_ERROR;
}

/* The last chance was taken: the commit is in the log before it. */
START_TEST(committed_while_it_is_given_up)
{
    uint32_t errors = 0;
    log_set_sink(count_error, &errors);
    rig.settings.check_first_ms = 300;
    rig.settings.check_max = GIVE_UP_UNASKED;
    struct place p = send_half(1, "");
    ask_end(2, &p, COMMIT);
    rig_until(rig.pending_count == 2);
    rig_settle();
    log_set_sink(NULL, NULL);
    rig_expect(2, RC_SUCCESS);
    ck_assert_uint_eq(rig_end_of("T", 2), 1);
    ck_assert_uint_eq(rig_end_of(TOPIC_GIVEN_UP, 0), 0);
    ck_assert_uint_eq(errors, 0);
}
END_TEST

/* Its time has come, and it is not asked for any more. */
static void give_up(const struct place *p)
{
    rig.settings.check_max = GIVE_UP_UNASKED;
    look(p, false, 0);
    ck_assert_ptr_null(state_half(rig.f.state, p->at));
}

/* For the people who look at it then. */
START_TEST(why_it_is_given_up)
{
    static const struct {
        const char *group, *decision, *reason, *answer;
    } rows[] = {{"p", UNKNOWN, "asked 0 times, never decided", "unknown"},
                {"p", COMMIT, "committed, but its topic is gone", "commit"},
                {"stranger", UNKNOWN, "asked 0 times, never decided", "none"}};
    struct place p = send_half(1, "TRANSACTION_GIVEN_UP\1by its sender\2");
    struct message m;
    rig_ask(2, DELETE_TOPIC_IN_BROKER, "topic", "T");
    rig_settle();
    rig_ask(3, END_TRANSACTION, END_FIELDS(rows[_i].group, p.position, p.queue_offset, rows[_i].decision));
    rig_settle();
    give_up(&p);
    newest(TOPIC_GIVEN_UP, 0, &m);
    struct str reason = message_property(m.properties, "TRANSACTION_GIVEN_UP");
    ck_assert_msg(str_is(reason, rows[_i].reason), "%.*s", (int)reason.len, reason.p);
    ck_assert(str_is(message_property(m.properties, "TRANSACTION_LAST_ANSWER"), rows[_i].answer));
}
END_TEST

START_TEST(no_place_for_what_is_given_up)
{
    rig.settings.check_first_ms = 1;
    rig.settings.check_max = GIVE_UP_UNASKED;
    Ledgermq__Command__TopicDelete gone = LEDGERMQ__COMMAND__TOPIC_DELETE__INIT;
    gone.name = (char *)TOPIC_GIVEN_UP;
    propose_command(rig.f.proposals, CMD_TOPIC_DELETE, &gone.base, rig_stored, NULL);
    rig_settle();
    struct place p = send_half(1, "");
    rig_settle_until(state_half(rig.f.state, p.at)->due_ms > clock_wall_ms() + 1000); /* not again at once */
    ck_assert_uint_eq(state_half(rig.f.state, p.at)->checks, 0);
}
END_TEST

/* ---- times ---- */

START_TEST(the_first_question)
{
    static const struct {
        const char *properties;
        uint64_t after_ms;
    } rows[] = {
        {"", 6000},
        {"CHECK_IMMUNITY_TIME_IN_SECONDS\1"
         "600\2",
         600000},
        {"CHECK_IMMUNITY_TIME_IN_SECONDS\1"
         "0\2",
         0},
        {"CHECK_IMMUNITY_TIME_IN_SECONDS\1-1\2", 6000},
        {"CHECK_IMMUNITY_TIME_IN_SECONDS\1soon\2", 6000},
        {"CHECK_IMMUNITY_TIME_IN_SECONDS\1"
         "9223372036854775807\2",
         365ull * 86400000},
    };
    rig.settings.check_first_ms = 6000;
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++)
        ck_assert_uint_eq(check_first_ms(&rig.f, str_of(rows[i].properties), 1000), 1000 + rows[i].after_ms);
}
END_TEST

static uint64_t missed_ms;

static uint64_t next_after(struct checks *c, uint32_t checks, bool asked)
{
    const struct half h = {.group = asked ? "p" : "nobody", .checks = checks, .missed_ms = missed_ms};
    c->count = 0;
    checks_add(c, &h, (const uint8_t *)"", 1000000);
    ck_assert_int_eq(c->items[0].is_asked, asked);
    return c->items[0].next_ms - 1000000;
}

START_TEST(the_next_question)
{
    static struct checks c;
    connect_producer();
    c.f = &rig.f;
    c.transactions = rig.m.transactions;
    checks_follow_term(&c, 7, 0);
    checks_follow_term(&c, 7, 999999); /* still the same */
    ck_assert_uint_eq(next_after(&c, 0, true), 3600000);
    ck_assert_uint_eq(next_after(&c, 0, false), 3600000);
    checks_follow_term(&c, 8, 999999);
    ck_assert_uint_eq(next_after(&c, 0, true), 3600000);
    ck_assert_uint_eq(next_after(&c, 0, false), 5000);
    ck_assert_int_eq(delay_levels_read("1s 2m", rig.m.check_pauses, NULL), 0);
    ck_assert_uint_eq(next_after(&c, 0, true), 1000);
    ck_assert_uint_eq(next_after(&c, 0, false), 1000);
    ck_assert_uint_eq(next_after(&c, 1, true), 120000);
    ck_assert_uint_eq(next_after(&c, 14, true), 120000);
    ck_assert_uint_eq(next_after(&c, 15, true), 240000);
    ck_assert_uint_eq(next_after(&c, 449, true), 600000);
    ck_assert_uint_eq(next_after(&c, 450, true), 3600000);
    rig.settings.check_max = 1000;
    ck_assert_uint_eq(next_after(&c, 900, true), 120000);
    /* Whoever is away for long is looked for less often, but not in a leader's first minute. */
    missed_ms = 900000;
    ck_assert_uint_eq(next_after(&c, 0, true), 1000);
    ck_assert_uint_eq(next_after(&c, 0, false), 5000);
    c.term_began_ms = 0;
    ck_assert_uint_eq(next_after(&c, 0, false), 50000);
    ck_assert_uint_eq(next_after(&c, 1, false), 120000);
    missed_ms = 1000001; /* by another leader's clock */
    ck_assert_uint_eq(next_after(&c, 0, false), 1000);
    missed_ms = 1;
    ck_assert_uint_eq(next_after(&c, 0, false), 499999);
}
END_TEST

/* For so many ms: the member that is there is not asked now. */
static uint64_t put_off(struct checks *c)
{
    c->count = 0;
    checks_add(c, &(struct half){.group = "p"}, (const uint8_t *)"", 1000000);
    ck_assert(!c->items[0].is_asked);
    return c->items[0].next_ms - 1000000;
}

/* Questions that he has not read yet are more than half of what may wait for him. */
START_TEST(a_slow_producer_is_spared)
{
    static struct checks c = {.term_began_ms = 0};
    static const char body[600];
    struct remoting_out out;
    connect_producer();
    c.f = &rig.f;
    c.transactions = rig.m.transactions;
    rig.settings.conn_out_max_bytes = 1000;
    ck_assert_uint_eq(next_after(&c, 0, true), 3600000);
    remoting_request(&out, REMOTING_JSON, CHECK_TRANSACTION_STATE, 0, true);
    struct client_handle to = client_handle_of_conn(rig.f.loop, rig.conn_id);
    push_oneway(rig.m.pushes, &to, &out, (struct str){body, sizeof body});
    ck_assert_uint_le(put_off(&c), 250);
    rig_until(questions == 1);
    ck_assert_uint_eq(next_after(&c, 0, true), 3600000);
    /* He reads them, but has not answered so many. An answer makes room for one. */
    for (uint32_t i = 2; i < QUESTIONS_MAX; i++)
        ck_assert_uint_eq(next_after(&c, 0, true), 3600000);
    ck_assert_uint_le(put_off(&c), 250);
    if (_i == 0)
        rig_ask(1, END_TRANSACTION, END_FIELDS("p", "0", "1", UNKNOWN), "fromTransactionCheck", "true");
    else /* it comes by the replica that led before */
        rig_ask_relayed(1, false, END_TRANSACTION, END_FIELDS("p", "0", "1", UNKNOWN), "fromTransactionCheck",
                        "true", NULL);
    ck_assert_uint_eq(next_after(&c, 0, true), 3600000);
    ck_assert_uint_le(put_off(&c), 250);
}
END_TEST

int main(void)
{
    Suite *s = suite_create("transactions");
    TCase *t = add_case(s, "transactions", begin, disconnect_producer);
    tcase_add_test(t, committed_once);
    tcase_add_test(t, committed_to_fewer_queues);
    tcase_add_loop_test(t, none_is_unknown_while_the_lease_is_lost, 0, 2);
    tcase_add_test(t, rolled_back_for_good);
    tcase_add_test(t, a_delay_begins_with_the_commit);
    tcase_add_test(t, forged_decisions);
    tcase_add_test(t, decided_without_an_answer);
    tcase_add_test(t, the_topic_is_gone);
    tcase_add_test(t, much_happens_while_it_is_read);
    tcase_add_loop_test(t, no_room_for_the_decision, 0, 3);
    tcase_add_test(t, the_decision_is_lost_on_the_way);
    tcase_add_test(t, a_check_that_has_timed_out_is_waited_for);
    tcase_add_loop_test(t, decisions_do_not_wait_for_each_other, 0, 2);
    tcase_add_loop_test(t, the_next_leader_gets_them_in_order, 0, 2);
    tcase_add_test(t, a_decision_that_was_being_read_does_not_overtake);
    tcase_add_test(t, asked_until_it_is_given_up);
    tcase_add_test(t, nobody_is_there_to_be_asked);
    tcase_add_test(t, busy_is_not_absent);
    tcase_add_test(t, asked_as_soon_as_they_are_back);
    tcase_add_test(t, asked_by_a_new_leader);
    tcase_add_test(t, asked_through_another_replica);
    tcase_add_test(t, asked_where_it_is_now);
    tcase_add_test(t, asked_for_another_replica);
    tcase_add_test(t, not_asked_in_vain);
    tcase_add_test(t, committed_while_it_is_given_up);
    tcase_add_loop_test(t, why_it_is_given_up, 0, 3);
    tcase_add_test(t, no_place_for_what_is_given_up);
    tcase_add_test(t, the_first_question);
    tcase_add_test(t, the_next_question);
    tcase_add_loop_test(t, a_slow_producer_is_spared, 0, 2);
    return run_suite(s);
}
